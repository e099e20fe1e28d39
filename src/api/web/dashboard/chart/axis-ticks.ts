/** Chooses the positions of the chart's axis labels, at values that are easy to read. */

import type { TimeWindow } from '../../site/time-ranges.ts'
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from '../../site/ui/time-format.ts'

interface Ticks {
  readonly values: readonly number[]
  /** The distance between two neighboring values. */
  readonly step: number
}

/** A step on the price axis is one of these numbers times a power of ten. */
const PRICE_STEP_FACTORS = [1, 2, 2.5, 5]

/** The possible steps on the time axis, in ascending order. */
const TIME_STEPS_MS = [
  ...[1, 2, 5, 10, 15, 30].map((seconds) => seconds * SECOND_MS),
  ...[1, 2, 5, 10, 15, 30].map((minutes) => minutes * MINUTE_MS),
  ...[1, 2, 4, 6, 8, 12].map((hours) => hours * HOUR_MS),
  // The longest steps are about a month, a quarter, half a year and a year.
  ...[1, 2, 7, 14, 28, 91, 182, 365].map((days) => days * DAY_MS),
]

/** Computes price ticks with the smallest step that divides the range into at most `maxSteps` steps. */
export function computePriceTicks(low: number, high: number, maxSteps: number): Ticks {
  const minStep = (high - low) / Math.max(1, maxSteps)
  const powerOfTen = 10 ** Math.floor(Math.log10(minStep))
  // If no factor is large enough, the step is the next power of ten.
  const factor = PRICE_STEP_FACTORS.find((candidate) => candidate * powerOfTen >= minStep) ?? 10
  const step = factor * powerOfTen
  return { values: listMultiples(step, low, high), step }
}

/** Computes time ticks, in Unix milliseconds, with the smallest step that divides the window into at most `maxSteps` steps. */
export function computeTimeTicks({ fromMs, toMs }: TimeWindow, maxSteps: number): Ticks {
  const minStepMs = (toMs - fromMs) / Math.max(1, maxSteps)
  const step = TIME_STEPS_MS.find((candidate) => candidate >= minStepMs) ?? Math.ceil(minStepMs / DAY_MS) * DAY_MS

  // Align the ticks with the local time zone instead of UTC.
  const offsetMs = new Date(toMs).getTimezoneOffset() * MINUTE_MS
  const localTimes = listMultiples(step, fromMs - offsetMs, toMs - offsetMs)
  return { values: localTimes.map((localMs) => localMs + offsetMs), step }
}

/** Lists the multiples of `step` between `min` and `max`, inclusive. */
function listMultiples(step: number, min: number, max: number): readonly number[] {
  const firstMultiplier = Math.ceil(min / step)
  const count = Math.max(0, Math.floor(max / step) - firstMultiplier + 1)
  return Array.from({ length: count }, (_, index) => (firstMultiplier + index) * step)
}
