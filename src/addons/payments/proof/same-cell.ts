import { DAY_MS, MINUTE_MS } from '../../../lib/time.ts'
import { DATE_ORDERS, parseCellTime, parseTimeOfDay } from '../cells/dates.ts'
import { DECIMAL_MARKS, type Decimal, parseCellDecimal } from '../cells/decimals.ts'
import { type Cell, formatCell } from '../files/grid.ts'
import type { OriginalCell } from './original-cells.ts'

/** A spreadsheet keeps about six significant digits of a number in scientific notation, and about ten otherwise. */
const SCIENTIFIC_TOLERANCE = 5e-6
const PLAIN_TOLERANCE = 5e-10

/**
 * Whether a cell still has the meaning of its original text. Spreadsheets save what they display, so a sheet that was only opened
 * and saved may have fewer digits, other number and date formats, and no seconds.
 */
export function isSameCell(cell: Cell | undefined, original: OriginalCell): boolean {
  return isSameText(cell, original) || isSameNumber(cell, original) || isSameTime(cell, original)
}

function isSameText(cell: Cell | undefined, original: OriginalCell): boolean {
  // With decimal commas, the text `1.125` means 1125, so it differs from a number that looks the same.
  if (typeof cell === 'number' && original.wasText === true) return false
  // Text that looks like a formula is written to the valued sheet with an apostrophe in front.
  const text = formatCell(cell).replace(/^'(?=[=+@-])/, '')
  return text.toLowerCase() === original.text.toLowerCase()
}

function isSameNumber(cell: Cell | undefined, { text, mark }: OriginalCell): boolean {
  const isScientific = /\dE[+-]\d/i.test(formatCell(cell))
  function isClose(actual: Decimal, expected: Decimal): boolean {
    const size = Math.abs(Number(expected.text))
    const tolerance = isScientific ? SCIENTIFIC_TOLERANCE * size : PLAIN_TOLERANCE * Math.max(1, size)
    const areUnitsCompatible = expected.unit === actual.unit || expected.unit === '' || actual.unit === ''
    return areUnitsCompatible && Math.abs(Number(actual.text) - Number(expected.text)) <= tolerance
  }

  // A row without a value may have a number that is only valid with the other mark.
  const usedReading = mark === undefined ? undefined : parseCellDecimal(text, mark)
  const expectedReadings = usedReading === undefined ? listNumberReadings(text) : [usedReading]
  return listNumberReadings(cell).some((actual) => expectedReadings.some((expected) => isClose(actual, expected)))
}

/** Parses a cell once with a decimal point and once with a decimal comma, since the spreadsheet may have used either. */
function listNumberReadings(cell: Cell | undefined): readonly Decimal[] {
  return DECIMAL_MARKS.flatMap((mark) => parseCellDecimal(cell, mark) ?? [])
}

interface TimeReading {
  readonly offset: string
  readonly hasDate: boolean
  /** The local time since 1970, or since midnight if there is no date. */
  readonly timeMs: number
}

function isSameTime(cell: Cell | undefined, { text, unroundedTime }: OriginalCell): boolean {
  const actualReadings = listTimeReadings(cell)
  const expectedReadings = [text, unroundedTime].flatMap(listTimeSpellings).flatMap(listTimeReadings)
  return expectedReadings.some((expected) => actualReadings.some((actual) => isSavedTime(actual, expected)))
}

/** A workbook's time of day is recorded with the date from which the workbook counts its days, and midnight as only that date. */
const TIME_ON_PLACEHOLDER_DATE = /^(?:1899-12|1900-01|1904-01)-\d\d(?: (?<time>[\d:]+))?$/

/** A placeholder date may also be meant as a date: some databases export a missing one as 1900-01-01. */
function listTimeSpellings(text = ''): readonly string[] {
  const groups = TIME_ON_PLACEHOLDER_DATE.exec(text)?.groups
  return groups === undefined ? [text] : [text, groups['time'] ?? '00:00:00']
}

/** A spreadsheet may drop the fraction of a second, or the seconds too. A workbook's times are rounded when they are read. */
function isSavedTime(actual: TimeReading, expected: TimeReading): boolean {
  if (actual.offset !== expected.offset || actual.hasDate !== expected.hasDate) return false
  const actualSecondMs = roundDown(actual.timeMs, 1_000)
  return (
    actualSecondMs === roundDown(expected.timeMs, 1_000) ||
    actualSecondMs === roundDown(expected.timeMs, MINUTE_MS) ||
    actual.timeMs === roundLikeWorkbook(expected) ||
    roundLikeWorkbook(actual) === expected.timeMs
  )
}

function roundLikeWorkbook({ timeMs, hasDate }: TimeReading): number {
  // The fraction `.4996` is parsed as 499 ms, but a workbook's reader rounds it to 500 ms, and then up to the next second.
  const roundedMs = roundDown(timeMs + 501, 1_000)
  return hasDate ? roundedMs : roundedMs % DAY_MS
}

function roundDown(timeMs: number, unitMs: number): number {
  return Math.floor(timeMs / unitMs) * unitMs
}

/** Returns the time that a cell stands for in each possible date order. */
function listTimeReadings(cell: Cell | undefined): readonly TimeReading[] {
  const timeOfDay = parseTimeOfDay(cell)
  const readings = timeOfDay
    ? [{ ...timeOfDay, day: '1970-01-01' }]
    : DATE_ORDERS.flatMap((order) => parseCellTime(cell, order) ?? [])
  return readings.map(({ day, time = '00:00:00', offset = '+00:00' }) => ({
    offset,
    hasDate: timeOfDay === undefined,
    timeMs: Date.parse(`${day}T${time}Z`),
  }))
}
