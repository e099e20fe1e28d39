import { DATE_ORDERS, parseCellTime, parseTimeOfDay } from '../cells/dates.ts'
import { type Decimal, parseCellDecimal } from '../cells/decimals.ts'
import { type Cell, formatCell } from '../files/grid.ts'

/** A spreadsheet keeps about six significant digits of a number in scientific notation, and about ten otherwise. */
const SCIENTIFIC_TOLERANCE = 5e-6
const PLAIN_TOLERANCE = 5e-10

/**
 * Whether a cell still has the meaning of its original text. Spreadsheets save what they display, so a sheet that was only opened
 * and saved may have fewer digits, other number and date formats, and no seconds.
 */
export function isSameCell(cell: Cell | undefined, original: string): boolean {
  // Text that looks like a formula is written to the valued sheet with an apostrophe in front.
  const text = formatCell(cell).replace(/^'(?=[=+@-])/, '')
  return text.toLowerCase() === original.toLowerCase() || isSameNumber(cell, original) || isSameTime(cell, original)
}

function isSameNumber(cell: Cell | undefined, original: string): boolean {
  const isScientific = /\dE[+-]\d/i.test(formatCell(cell))
  function isClose(actual: Decimal, expected: Decimal): boolean {
    const size = Math.abs(Number(expected.text))
    const tolerance = isScientific ? SCIENTIFIC_TOLERANCE * size : PLAIN_TOLERANCE * Math.max(1, size)
    const areUnitsCompatible = expected.unit === actual.unit || expected.unit === '' || actual.unit === ''
    return areUnitsCompatible && Math.abs(Number(actual.text) - Number(expected.text)) <= tolerance
  }

  return listNumberReadings(cell).some((actual) =>
    listNumberReadings(original).some((expected) => isClose(actual, expected)),
  )
}

/** Parses a cell once with a decimal point and once with a decimal comma, since the spreadsheet may have used either. */
function listNumberReadings(cell: Cell | undefined): readonly Decimal[] {
  return [parseCellDecimal(cell, '.'), parseCellDecimal(cell, ',')].filter((number) => number !== undefined)
}

function isSameTime(cell: Cell | undefined, original: string): boolean {
  const actualReadings = listTimeReadings(cell)
  return listTimeReadings(original).some((expected) => {
    const withoutSeconds = `${expected.slice(0, -2)}00`
    return actualReadings.includes(expected) || actualReadings.includes(withoutSeconds)
  })
}

/** Returns the time that a cell stands for in each possible date order, in a form such as `+00:00 2026-01-31 14:05:06`. */
function listTimeReadings(cell: Cell | undefined): readonly string[] {
  const timeOfDay = parseTimeOfDay(cell)
  const readings = timeOfDay
    ? [{ ...timeOfDay, day: '' }]
    : DATE_ORDERS.flatMap((order) => parseCellTime(cell, order) ?? [])
  return readings.map(({ day, time = '00:00:00', offset = '+00:00' }) => `${offset} ${day} ${time.slice(0, 8)}`)
}
