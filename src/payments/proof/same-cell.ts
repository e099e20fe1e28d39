import { DATE_ORDERS, parseTimeOfDay, parseCellTime } from '../cells/dates.ts'
import { parseCellDecimal } from '../cells/decimals.ts'
import { type Cell, formatCell } from '../files/table.ts'

/** Whether a cell still means what it did. Spreadsheets save what they show: fewer digits, other formats, and no seconds. */
export function isSameCell(cell: Cell | undefined, original: string): boolean {
  // A text that looks like a formula is written with an apostrophe in front.
  const text = formatCell(cell).replace(/^'(?=[=+@-])/, '')
  return text.toLowerCase() === original.toLowerCase() || isSameNumber(cell, original) || isSameTime(cell, original)
}

function isSameNumber(cell: Cell | undefined, original: string): boolean {
  const isScientific = /\dE[+-]\d/i.test(formatCell(cell))
  return readBothWays(cell).some((found) =>
    readBothWays(original).some((expected) => {
      const size = Math.abs(Number(expected.text))
      const tolerance = isScientific ? 5e-6 * size : 5e-10 * Math.max(1, size)
      const isSameUnit = expected.unit === found.unit || expected.unit === '' || found.unit === ''
      return isSameUnit && Math.abs(Number(found.text) - Number(expected.text)) <= tolerance
    }),
  )
}

function readBothWays(value: Cell | undefined): readonly { text: string; unit: string }[] {
  return (['.', ','] as const).flatMap((mark) => parseCellDecimal(value, mark) ?? [])
}

function isSameTime(cell: Cell | undefined, original: string): boolean {
  const expected = listTimeReadings(original)
  return listTimeReadings(cell).some((found) =>
    expected.some((time) => time === found || `${time.slice(0, -2)}00` === found),
  )
}

function listTimeReadings(cell: Cell | undefined): readonly string[] {
  const clock = parseTimeOfDay(cell)
  const readings =
    clock === undefined ? DATE_ORDERS.flatMap((order) => parseCellTime(cell, order) ?? []) : [{ ...clock, day: '' }]
  return readings.map(({ day, time = '00:00:00', offset = '+00:00' }) => `${offset} ${day} ${time.slice(0, 8)}`)
}
