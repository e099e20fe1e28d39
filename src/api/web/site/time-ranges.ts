import { DAY_MS, HOUR_MS } from './ui/time-format.ts'

/** The time ranges that the user can select. `label` is the button's text, and `name` its long form. A null `spanMs` is unlimited. */
export const TIME_RANGES = [
  { id: '1h', label: '1 h', name: '1 hour', spanMs: HOUR_MS },
  { id: '6h', label: '6 h', name: '6 hours', spanMs: 6 * HOUR_MS },
  { id: '24h', label: '24 h', name: '24 hours', spanMs: DAY_MS },
  { id: '7d', label: '7 d', name: '7 days', spanMs: 7 * DAY_MS },
  { id: 'all', label: 'All', name: 'all prices', spanMs: null },
] as const

/** The last 24 hours. */
const DEFAULT_TIME_RANGE = TIME_RANGES[2]

export type RangeId = (typeof TIME_RANGES)[number]['id']

/** Returns the range with this id, or the default range if the id is missing or unknown. */
export function getTimeRange(id: string | null): (typeof TIME_RANGES)[number] {
  return TIME_RANGES.find((range) => range.id === id) ?? DEFAULT_TIME_RANGE
}

export interface TimeWindow {
  readonly fromMs: number
  readonly toMs: number
}
