import { DECIMAL_MARKS, type DecimalMark, parseCellDecimal } from '../cells/decimals.ts'
import { getDecimalMark } from '../mapping/mapping.ts'
import type { BoundUnvaluedRows } from './binding.ts'

// A proof stores cells as text, in which `1.125` can be a fraction or a thousand times as much. This module recovers which of the
// two `gossip-price value` has read.

/** A cell as a proof recorded it. */
export interface OriginalCell {
  readonly text: string
  /** The decimal mark with which it was read or written, if that is known. */
  readonly mark?: DecimalMark | undefined
  /** Set if the cell is known to have been text, and not a workbook's number. */
  readonly wasText?: boolean
}

/** Describes a cell that the program has computed. The proof has it with a decimal point, whatever the sheet uses. */
export function toComputedCell(text: string): OriginalCell {
  return { text, mark: '.' }
}

/**
 * Describes a row's cells in the input columns.
 *
 * @param sheet - the sheet's entry in the proof's `ledger` field. Proofs from before release 1.0 have none.
 * @param amount - the payment's amount, if the row got a value
 */
export function toInputCells(
  texts: readonly string[],
  sheet: BoundUnvaluedRows | undefined,
  amount?: string,
): readonly OriginalCell[] {
  if (sheet === undefined) return texts.map((text) => ({ text, mark: findMarkByAmount(text, amount) }))

  const mark = getDecimalMark(sheet.mapping) ?? '.'
  const isCsv = sheet.mapping.sheet === undefined
  return texts.map((text, position) => {
    if (!sheet.amountColumns.includes(position)) return { text }
    // The mapping's mark only applies to text. A workbook's numbers are always recorded with a point.
    const mayHaveOtherMark = !isCsv && mark === ',' && !text.includes(',')
    return { text, mark: mayHaveOtherMark ? findMarkByAmount(text, amount) : mark, wasText: isCsv }
  })
}

/** Returns the decimal mark with which a cell yields a payment's amount, apart from its sign. */
function findMarkByAmount(text: string, amount: string | undefined): DecimalMark | undefined {
  if (amount === undefined) return undefined
  return DECIMAL_MARKS.find((mark) => parseCellDecimal(text, mark)?.text.replace('-', '') === amount.replace('-', ''))
}
