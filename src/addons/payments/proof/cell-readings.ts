import { DATE_ORDERS, type DateOrder, isDate, parseCellTime, parseTimeOfDay } from '../cells/dates.ts'
import { DECIMAL_MARKS, type Decimal, type DecimalMark, parseAnyDecimal, parseCellDecimal } from '../cells/decimals.ts'
import { type Cell, cleanText, formatCell } from '../files/grid.ts'
import type { OriginalCell } from './original-cells.ts'

// Nothing records the locale in which a copy was saved, so `1,125` and `01/02/2027` have two readings each. This module lists the
// readings of a cell, and finds out which of them the rest of its sheet rules out.

/** The ways of reading that fit all of a sheet's payments. A list is empty if the payments contradict each other. */
export interface Notation {
  readonly marks: readonly DecimalMark[]
  readonly orders: readonly DateOrder[]
  /** Set if every payment is still as it was written. It is the decimal mark of the added numbers. */
  readonly untouchedMark?: DecimalMark
}

export interface TimeReading {
  /** The offset or the abbreviation of a time zone that the cell states, if any. */
  readonly zone: string | undefined
  readonly offset: string
  readonly hasDate: boolean
  /** The local time since 1970, or since midnight if there is no date. */
  readonly timeMs: number
}

/** A cell of the user's sheet, and what the proof has recorded for it. */
export type CellPair = readonly [cell: Cell, original: OriginalCell]

/** Matches a date whose meaning can depend on the date order. */
const DATE_WITHOUT_LEADING_YEAR = /\b\d\d?[-/] ?\d\d?[-/] ?\d/

/**
 * Infers the notation as a reader would: `3014.49` rules out decimal commas, and `13/01/2027` rules out that months come first.
 *
 * @param writtenMarks - the decimal marks with which `gossip-price value` may have written its numbers
 */
export function findNotation(pairs: readonly CellPair[], writtenMarks: readonly DecimalMark[]): Notation {
  const untouchedMark = writtenMarks.find((mark) =>
    pairs.every(([cell, original]) => isAsWritten(cell, original, mark)),
  )
  if (untouchedMark !== undefined) return { marks: [untouchedMark], orders: DATE_ORDERS, untouchedMark }

  const numbers = pairs.filter(
    ([cell, { text, mark }]) => mark && parseCellDecimal(text, mark) && parseAnyDecimal(cell),
  )
  const dates = pairs.filter(
    ([cell, { text }]) => DATE_WITHOUT_LEADING_YEAR.test(formatCell(cell)) && isDate(text) && isDate(cell),
  )
  return {
    marks: DECIMAL_MARKS.filter((mark) => numbers.every(([cell]) => parseCellDecimal(cell, mark))),
    orders: DATE_ORDERS.filter((order) => dates.every(([cell]) => parseCellTime(cell, order))),
  }
}

/** Whether a cell has the text with which it was written, if the added numbers have this decimal mark. */
export function isAsWritten(cell: Cell | undefined, original: OriginalCell, mark: DecimalMark): boolean {
  const isAddedNumber = original.isComputed === true && original.mark !== undefined
  return isAddedNumber ? cell === original.text.replace('.', mark) : isSameText(cell, original)
}

export function isSameText(cell: Cell | undefined, { text, wasText, isComputed }: OriginalCell): boolean {
  // With decimal commas, the text `1.125` means 1125, so it differs from a number that looks the same.
  if (typeof cell === 'number' && wasText === true) return false
  // An added text, such as the name of a file of rates, is cleaned when it is read, and a code page may have no room for it.
  const spellings = isComputed === true ? [cleanText(text), text.replace(/[^\0-\x7f]+/g, '?')] : [text]
  const actual = formatUnescaped(cell).toLowerCase()
  return spellings.some((spelling) => [actual, formatCell(cell).toLowerCase()].includes(spelling.toLowerCase()))
}

/** Text that looks like a formula is written to the valued sheet with an apostrophe in front. */
export function formatUnescaped(cell: Cell | undefined): string {
  return formatCell(cell).replace(/^'(?=[=+@-])/, '')
}

/** Returns the numbers that a cell stands for with these decimal marks, or with any mark if none of them fits. */
export function listNumberReadings(cell: Cell | undefined, marks: readonly DecimalMark[] = []): readonly Decimal[] {
  const read = (mark: DecimalMark): Decimal | [] => parseCellDecimal(cell, mark) ?? []
  const readings = marks.flatMap(read)
  return readings.length > 0 ? readings : DECIMAL_MARKS.flatMap(read)
}

/** Returns the times that a cell stands for in these date orders, or in any order if none of them fits. */
export function listTimeReadings(cell: Cell | undefined, orders: readonly DateOrder[] = []): readonly TimeReading[] {
  const timeOfDay = parseTimeOfDay(cell)
  const fitting = orders.some((order) => parseCellTime(cell, order)) ? orders : DATE_ORDERS
  const readings = timeOfDay
    ? [{ ...timeOfDay, day: '1970-01-01' }]
    : fitting.flatMap((order) => parseCellTime(cell, order) ?? [])
  return readings.map(({ day, time = '00:00:00', offset, abbreviation }) => ({
    zone: offset ?? abbreviation,
    offset: offset ?? '+00:00',
    hasDate: timeOfDay === undefined,
    timeMs: Date.parse(`${day}T${time}Z`),
  }))
}
