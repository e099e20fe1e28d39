import { type Column, mostCellsMatch, getColumnId, requireColumn } from '../files/columns.ts'
import { DATE_ORDERS, type DateOrder, hasTimeOfDay, isDate, parseTimeOfDay, parseCellTime } from '../cells/dates.ts'
import type { Mapping } from '../mapping/mapping.ts'
import { chooseColumn, removeDuplicateColumns } from './propose-columns.ts'
import type { MappingDraft } from '../mapping/questions.ts'
import type { Row } from '../mapping/read-rows.ts'
import { hasTimesOfDay, resolveTimeColumns, swapDayAndMonth } from '../mapping/read-times.ts'
import { type Cell, TableError, describeCell, formatCell, formatRowNumbers } from '../files/table.ts'
import { HEADERS } from '../cells/vocabulary.ts'
import { findZoneInText, parseZone } from '../cells/time-zones.ts'

type TimeSettings = Pick<Mapping, 'time' | 'clock' | 'zoneColumn' | 'fileTimeZone'>

/**
 * Chooses the columns for the date, the time of day and the time zone. `--time` edits the result.
 *
 * @throws {TableError} if no column has dates
 */
export function proposeTimeColumns(draft: MappingDraft, preset: Mapping | undefined): TimeSettings {
  const { columns, answers, table, headerRow } = draft
  const name = answers.time ?? preset?.time
  const time = name === undefined ? findTimeColumn(draft) : requireColumn(columns, name)
  const isPreset = preset !== undefined && requireColumn(columns, preset.time) === time
  if (isPreset && draft.origin === 'mapping file') {
    return {
      time: preset.time,
      clock: preset.clock,
      zoneColumn: preset.zoneColumn,
      fileTimeZone: preset.fileTimeZone ?? findHeaderZone(time),
    }
  }

  const others = columns.filter((column) => column !== time)
  const clock = findClockColumn(others, time)
  const zone = isPreset ? undefined : others.find(isZoneColumn)
  // A title with a date says when the file was made, not which time zone its rows are in.
  const titles = table.rows.slice(0, Math.max(0, headerRow)).flat().map(formatCell)
  const titleZones =
    zone === undefined ? titles.filter((title) => !/\d{4}|\d:\d\d:/.test(title)).map(findZoneInText) : []
  const titleZone = titleZones.find((found) => found?.zone !== undefined)?.zone
  return {
    time: getColumnId(time, columns),
    clock: clock && getColumnId(clock, columns),
    zoneColumn: zone && getColumnId(zone, columns),
    fileTimeZone:
      findHeaderZone(time) ?? findHeaderZone(clock) ?? (isPreset ? preset.fileTimeZone : undefined) ?? titleZone,
  }
}

function findHeaderZone(column: Column | undefined): string | undefined {
  const found = column && findZoneInText(column.name)
  return found?.zone === '+00:00' ? 'UTC' : (found?.zone ?? found?.abbreviation)
}

function findTimeColumn(draft: MappingDraft): Column {
  const dated = draft.columns.filter(({ cells }) => {
    // Labels of totals and names of accounts can stand between the dates.
    const withDigits = cells.filter(({ cell }) => /\d/.test(formatCell(cell)))
    return (
      mostCellsMatch({ cells: withDigits }, isDate) &&
      !withDigits.every(({ cell }) => parseTimeOfDay(cell) !== undefined)
    )
  })
  if (dated.length === 0 && draft.columns.some(({ cells }) => cells.length > 1)) {
    throw new TableError('no column contains dates with a day, month and year, such as 2026-11-05 14:05 or 5 Nov 2026')
  }
  const likely = dated.filter((column) => !HEADERS.dueDate.test(column.normalizedName) && !isNumbering(column))
  const hasUtc = likely.some(({ normalizedName: plain }) => plain.includes('utc'))
  const candidates = likely.filter(({ normalizedName: plain }) => !(hasUtc && plain.includes('local')))
  return chooseColumn(removeDuplicateColumns(candidates.length > 0 ? candidates : dated, normalizeTime), 'time', draft)
}

/** Invoice numbers can look like dates. */
function isNumbering(column: Column): boolean {
  return !HEADERS.time.test(column.normalizedName) && mostCellsMatch(column, (cell) => /^\d+$/.test(formatCell(cell)))
}

function normalizeTime(cell: Cell): string {
  const { day, time = '' } = parseCellTime(cell, 'day-first') ?? {}
  return day === undefined ? formatCell(cell) : `${day} ${time.slice(0, 8)}`
}

/** Finds a column with times of day, if the date column has none. */
function findClockColumn(columns: readonly Column[], time: Column): Column | undefined {
  if (time.cells.some(({ cell }) => hasTimeOfDay(cell))) return undefined
  const clocks = columns.filter((column) => mostCellsMatch(column, (cell) => parseTimeOfDay(cell) !== undefined))
  return clocks.find(({ index }) => index === time.index + 1) ?? clocks[0]
}

function isZoneColumn(column: Column): boolean {
  return HEADERS.zone.test(column.normalizedName) || mostCellsMatch(column, (cell) => isZone(formatCell(cell)))
}

function isZone(text: string): boolean {
  return /^[A-Z]{3}|[:/]/.test(text) && parseZone(text) !== undefined
}

/**
 * Works out how the dates are written, and adds a question for whatever they leave open.
 *
 * @param rows - the rows with an amount of the base asset
 */
export function proposeTimeFormat(draft: MappingDraft, mapping: Mapping, rows: readonly Row[]): Mapping {
  const { questions, notes, answers } = draft
  const columns = resolveTimeColumns(draft, mapping)
  const { time } = columns
  const dates = mapping.dates ?? findDateOrder(time, draft)
  const hasTimes = hasTimesOfDay(columns, mapping)
  if (!hasTimes && (mapping.rule ?? 'moment') === 'moment' && time.cells.some(({ cell }) => isDate(cell))) {
    const text = `"${time.name}" has dates without a time. Choose between each day's last price and its mean`
    questions.push({ option: 'rule', text, answers: ['close', 'mean'] })
  }
  if (mapping.rule === undefined && time.cells.length > 2 && time.cells.every(({ cell }) => isNoon(cell))) {
    const text = `"${time.name}" says 12:00 in every row. Confirm that these are real times, or choose each day's last price or its mean`
    questions.push({ option: 'rule', text, answers: ['moment', 'close', 'mean'] })
  }
  const isZoneEvident = findHeaderZone(time) !== undefined && answers.timezone === undefined
  if (hasTimes && mapping.fileTimeZone !== undefined && !isZoneEvident) {
    notes.push(`the file's times are in ${mapping.fileTimeZone.replace(/^(?=[+-])/, 'UTC')}`)
  }

  const undated = listUndatedRows(time, rows)
  const fillDates = mapping.fillDates ?? (areDatesGrouped(time, undated.length, rows.length) || undefined)
  if (fillDates === true && undated.length > 0)
    notes.push(`the date above also applies to ${formatRowNumbers(undated)}`)
  const swap = mapping.swapDayAndMonth ?? detectSwappedDates(time, dates)
  if (swap === true) notes.push('day and month are swapped back where Excel had swapped them')
  if (swap !== 'unclear') return { ...mapping, dates, fillDates, swapDayAndMonth: swap }

  const unclearRows = rows.flatMap(({ index, cells, override }) => {
    const day = formatCell(cells[time.index]).slice(0, 10)
    const isUnclear = cells[time.index] instanceof Date && day !== swapDayAndMonth(day) && override === undefined
    return isUnclear ? { row: index + 1, treat: null, reason: 'Excel may have swapped its day and month' } : []
  })
  return { ...mapping, dates, fillDates, rows: [...mapping.rows, ...unclearRows] }
}

/** Some programs write a plain date as noon, which is on the same day in most time zones. */
function isNoon(cell: Cell): boolean {
  return /[ T]12:00(?::00[.0]*Z?)?(?: PM)?$/.test(formatCell(cell))
}

/** Returns the order of day and month if the dates reveal it. It adds a question if the order matters and they don't. */
function findDateOrder({ name, cells }: Column, { questions, notes, nowMs }: MappingDraft): DateOrder | undefined {
  const nowYear = new Date(nowMs).getUTCFullYear()
  const readings = cells
    .filter(({ cell }) => typeof cell === 'string' && !/^\d{4}/.test(cell))
    .map((placed) => ({
      placed,
      days: new Map(DATE_ORDERS.map((order) => [order, parseCellTime(placed.cell, order, nowYear)?.day])),
    }))
    .filter(({ days }) => [...days.values()].some((day) => day !== undefined))
  const findCounterexample = (order: DateOrder): (typeof cells)[number] | undefined =>
    readings.find(({ days }) => days.get(order) === undefined)?.placed
  const possible = DATE_ORDERS.filter((order) => findCounterexample(order) === undefined)
  if (possible.length === 0) {
    const examples = [...new Set(DATE_ORDERS.flatMap((order) => findCounterexample(order) ?? []))].slice(0, 2)
    const text = `"${name}" has dates in different orders, such as ${examples.map(describeCell).join(' and ')}`
    questions.push({ option: 'dates', text, answers: ['day-first', 'month-first'] })
    return undefined
  }
  const ambiguous = readings.find(({ days }) => new Set(possible.map((order) => days.get(order))).size > 1)
  if (ambiguous !== undefined) {
    const text = `"${name}" doesn't show which number is the month, for example ${describeCell(ambiguous.placed)}`
    questions.push({ option: 'dates', text, answers: possible })
    return undefined
  }
  const [order] = possible
  const hasMattered = readings.some(
    ({ days }) => new Set([days.get('day-first'), days.get('month-first'), undefined]).size === 3,
  )
  if (hasMattered) notes.push(`dates have the ${order?.replace('-', ' ')}`)
  // If day-first is only one of several equivalent readings, the next file may need another one.
  return possible.length > 1 && order === 'day-first' ? undefined : order
}

function listUndatedRows(time: Column, rows: readonly Row[]): readonly number[] {
  const datedRows = new Set(time.cells.map(({ row }) => row))
  return rows.map(({ index }) => index).filter((index) => !datedRows.has(index))
}

/**
 * Whether a table gives each date only once, for all the rows below it. A few empty cells are dates that someone forgot, and under
 * "Paid on" they are unpaid invoices.
 */
function areDatesGrouped({ cells, normalizedName: plain }: Column, undatedCount: number, rowCount: number): boolean {
  if (undatedCount < Math.max(2, rowCount / 5) || /paid|bezahlt/.test(plain)) return false
  return !cells.some(({ cell }, index) => hasTimeOfDay(cell) || formatCell(cell) === formatCell(cells[index - 1]?.cell))
}

/**
 * When Excel opens dates from another locale, it leaves those that it can't read as text, and swaps day and month in the others.
 * A date that someone typed as text looks the same, so the order of the rows decides.
 */
function detectSwappedDates({ cells }: Column, order: DateOrder = 'day-first'): true | 'unclear' | undefined {
  const daysOfMonth = cells.flatMap(({ cell }) => (cell instanceof Date ? cell.getUTCDate() : []))
  if (daysOfMonth.length === 0 || daysOfMonth.some((day) => day > 12) || !cells.some(({ cell }) => isLeftAsText(cell)))
    return undefined

  const sumJumps = (isSwapped: boolean): number => {
    const times = cells.flatMap(({ cell }) => {
      const day = parseCellTime(cell, order)?.day
      if (day === undefined) return []
      return Date.parse(isSwapped && cell instanceof Date ? swapDayAndMonth(day) : day)
    })
    return times.reduce((sum, time, index) => sum + Math.abs(time - (times[index - 1] ?? time)), 0)
  }
  const unswapped = sumJumps(false)
  const swapped = sumJumps(true)
  if (unswapped * 1.5 < swapped) return undefined
  return swapped < unswapped || 'unclear'
}

function isLeftAsText(cell: Cell): boolean {
  const [, first, second] = /^(\d\d?)[-/.](\d\d?)[-/.]\d/.exec(formatCell(cell)) ?? []
  return Number(first) > 12 || Number(second) > 12
}
