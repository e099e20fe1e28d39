import { type Column, type Sheet, requireColumn } from '../files/columns.ts'
import { hasTimeOfDay, parseTimeOfDay, parseCellTime } from '../cells/dates.ts'
import type { Mapping } from './mapping.ts'
import type { Row } from './read-rows.ts'
import { type Cell, formatCell, isFilled } from '../files/table.ts'
import { type WrittenTime, formatLocalDateTime, parseZone, resolveTime } from '../cells/time-zones.ts'

export interface PaymentTime {
  /** Milliseconds since the Unix epoch. For a date without a time, the start of that date in UTC. */
  readonly timeMs: number
  readonly hasTime: boolean
  /** The date in the time zone of the result. */
  readonly day: string
}

export interface TimeProblem {
  readonly problem: string
  /** Whether the time could be read if the mapping had a time zone. */
  readonly needsTimeZone?: boolean
}

export interface TimeColumns {
  readonly time: Column
  readonly clock: Column | undefined
  readonly zone: Column | undefined
}

/** @throws {TableError} if a column doesn't exist */
export function resolveTimeColumns({ columns }: Sheet, mapping: Mapping): TimeColumns {
  const resolve = (name: string | undefined): Column | undefined =>
    name === undefined ? undefined : requireColumn(columns, name)
  return {
    time: requireColumn(columns, mapping.time),
    clock: resolve(mapping.clock),
    zone: resolve(mapping.zoneColumn),
  }
}

/** Returns the time zone in which days begin and times are shown. */
export function getResultTimeZone({ timeZone, fileTimeZone }: Mapping): string {
  return timeZone ?? (fileTimeZone?.includes('/') === true ? fileTimeZone : 'UTC')
}

/** Many programs write a plain date as midnight. `--rule moment` confirms that midnight is a real time. */
function isPlaceholderMidnight(cell: Cell, { rule }: Mapping): boolean {
  return rule !== 'moment' && /[ T]0?0:00(?::00[.0]*Z)?$/.test(formatCell(cell))
}

/** Whether a table has times of day, and not only dates. */
export function hasTimesOfDay({ time, clock }: TimeColumns, mapping: Mapping): boolean {
  const areAllMidnight = time.cells.length > 1 && time.cells.every(({ cell }) => isPlaceholderMidnight(cell, mapping))
  return clock !== undefined || (!areAllMidnight && time.cells.some(({ cell }) => hasTimeOfDay(cell)))
}

export function swapDayAndMonth(day: string): string {
  return `${day.slice(0, 4)}-${day.slice(8)}-${day.slice(5, 7)}`
}

/** Returns a function that reads the time of a row. */
export function createTimeReader(sheet: Sheet, mapping: Mapping): (row: Row) => PaymentTime | TimeProblem {
  const columns = resolveTimeColumns(sheet, mapping)
  const { time, clock, zone } = columns
  const { dates: order = 'day-first', rule = 'moment' } = mapping
  const nowYear = new Date(sheet.nowMs).getUTCFullYear()
  const hasTimes = hasTimesOfDay(columns, mapping)
  const resultZone = getResultTimeZone(mapping)
  const fileZone = mapping.fileTimeZone === undefined ? undefined : parseZone(mapping.fileTimeZone)
  const datesAbove = mapping.fillDates === true ? fillDownDates(sheet, time) : []

  /** The result has no time of day if the row has only a date. */
  function readWrittenTime({ index, cells, override }: Row): WrittenTime | TimeProblem {
    let cell = override?.time ?? cells[time.index] ?? null
    if (!isFilled(cell)) cell = datesAbove[index] ?? null
    const written = parseCellTime(cell, order, nowYear)
    if (written === undefined) return { problem: isFilled(cell) ? `"${formatCell(cell)}" is not a time` : 'no time' }
    if (override?.time !== undefined) return written

    const day = cell instanceof Date && mapping.swapDayAndMonth === true ? swapDayAndMonth(written.day) : written.day
    if (clock !== undefined) return { ...written, time: undefined, ...readClockColumn(cells, clock), day }
    const mayBePlainDate = cell instanceof Date ? mapping.rule !== 'moment' : isPlaceholderMidnight(cell, mapping)
    const isPlainDate = !hasTimes || (mayBePlainDate && !hasTimeOfDay(cell))
    return { ...written, day, time: isPlainDate ? undefined : written.time }
  }

  return (row) => {
    const written = readWrittenTime(row)
    if ('problem' in written) return written
    if (written.time === undefined) {
      if (rule !== 'moment') return { day: written.day, timeMs: Date.parse(written.day), hasTime: false }
      return { problem: 'a date without a time (see --rule)' }
    }
    const zoneText = zone === undefined || fileZone !== undefined ? '' : formatCell(row.cells[zone.index])
    const rowZone = fileZone ?? parseZone(zoneText)
    const isLocal = zoneText === '' || zoneText.toLowerCase().startsWith('local')
    if (rowZone === undefined && !isLocal && written.offset === undefined)
      return { problem: `"${zoneText}" is not a time zone` }

    const timeZone = rowZone?.zone ?? mapping.timeZone
    const timeMs = resolveTime({ ...written, abbreviation: written.abbreviation ?? rowZone?.abbreviation }, timeZone)
    if (typeof timeMs === 'number')
      return { timeMs, hasTime: true, day: formatLocalDateTime(timeMs, resultZone).slice(0, 10) }
    return { problem: timeMs.error, needsTimeZone: timeZone === undefined && written.offset === undefined }
  }
}

/** AM and PM can have a column of their own, next to the time of day. */
function readClockColumn(cells: readonly Cell[], { index }: Column): Omit<WrittenTime, 'day'> | undefined {
  const next = formatCell(cells[index + 1]).toUpperCase()
  if (next !== 'AM' && next !== 'PM') return parseTimeOfDay(cells[index])
  // A workbook stores a time of day as a time on its first date.
  const timeOfDay = formatCell(cells[index]).replace(/^\d{4}\S+ /, '')
  return parseTimeOfDay(`${timeOfDay} ${next}`)
}

/** Returns, for each row, the last date at or above it. */
function fillDownDates({ table }: Sheet, time: Column): readonly Cell[] {
  const dates = new Map(time.cells.map(({ row, cell }) => [row, cell]))
  let last: Cell = null
  return table.rows.map((_, row) => {
    last = dates.get(row) ?? last
    return last
  })
}
