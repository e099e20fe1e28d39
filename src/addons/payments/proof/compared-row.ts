import { parseCellDecimal } from '../cells/decimals.ts'
import { formatGrouped } from '../cells/money.ts'
import { type Cell, formatCell } from '../files/grid.ts'
import type { BoundSheet } from './binding.ts'
import type { Notation } from './cell-readings.ts'
import type { ListedPayment } from './listed-payments.ts'
import type { OriginalCell } from './original-cells.ts'
import { compareCell } from './same-cell.ts'

/** The result for one row, or for something around the rows. The field names and states appear in the JSON output of `verify`. */
export interface ComparedRow {
  readonly state: 'right' | 'unconfirmed' | 'changed' | 'missing' | 'added'
  /** Identifies the row by its file and row number. For a missing row, it is the row's time instead. */
  readonly place: string
  /** Describes the payment, or what is wrong with the row. */
  readonly text: string
  /** The payment that the proof lists for this row, if any. */
  readonly payment?: ListedPayment
}

export type Finding = Pick<ComparedRow, 'state' | 'text'>

/** A row as it is in the user's sheet now. */
export interface SheetRow {
  /** Identifies the row in messages, by its file and row number. */
  readonly place: string
  /** The cells of the columns that the proof covers. */
  readonly cells: readonly Cell[]
  readonly notation: Notation
}

/** Returns undefined if all cells are as expected. */
export function findDifferences(
  { cells, notation }: SheetRow,
  expectedCells: readonly OriginalCell[],
  columns: BoundSheet['read'],
): Finding | undefined {
  const differences: string[] = []
  let isChanged = false
  for (const [index, expected] of expectedCells.entries()) {
    const state = compareCell(cells[index], expected, notation)
    if (state === 'right') continue
    isChanged ||= state === 'changed'
    const actualText = formatCell(cells[index]) || 'empty'
    const link = state === 'changed' ? 'but should be' : 'which may or may not mean'
    differences.push(`"${columns[index]?.name}" is ${actualText}, ${link} ${formatExpectedCell(expected)}`)
  }
  if (differences.length === 0) return undefined
  return { state: isChanged ? 'changed' : 'unconfirmed', text: differences.join('; ') }
}

function formatExpectedCell({ text, mark }: OriginalCell): string {
  const looksLikeFraction = /^-?\d+\.\d+$/.test(text)
  if (!looksLikeFraction) return text || 'empty'
  // A point that separates thousands is removed, because the message could otherwise read "is 1.125, but should be 1.125".
  return mark === ',' ? (parseCellDecimal(text, mark)?.text ?? text) : formatGrouped(text)
}
