import { type Cell, formatCell } from '../files/grid.ts'
import type { OriginalCell } from './original-cells.ts'
import { isSameCell } from './same-cell.ts'

/** A row as the proof recorded it: its cells, and the reason why it has no value. */
type BoundRow = readonly [cells: readonly OriginalCell[], reason: string]

/** A row as it is in the user's sheet now. */
interface SheetRow {
  /** The cells of the columns that the proof covers. */
  readonly cells: readonly Cell[]
}

interface RowDifferences<Row> {
  /** Each row that differs from a row of the proof in exactly one cell, together with that original row. */
  readonly changed: readonly (readonly [Row, BoundRow])[]
  readonly added: readonly Row[]
  readonly missing: readonly BoundRow[]
}

/**
 * Comparing all unmatched rows of the sheet with all those of the proof takes quadratic time. If there are more pairs than this,
 * the unmatched rows are simply reported as added and missing.
 */
const MAX_PAIRS = 250_000

/**
 * Pairs the rows of a sheet that got no value, such as skipped rows, with the rows that a proof of payments recorded, and returns
 * what doesn't match. Valued rows have a code that identifies them, but these rows don't, so they are matched by their content.
 *
 * @param amountPositions - the positions of the amounts among a row's cells
 */
export function matchUnvaluedRows<Row extends SheetRow>(
  sheetRows: readonly Row[],
  boundRows: readonly BoundRow[],
  amountPositions: readonly number[],
): RowDifferences<Row> {
  const missing = new Set(boundRows)

  const getAmountKey = (cells: readonly Cell[]): string =>
    amountPositions.map((index) => getLeadingDigits(cells[index])).join()

  // Each pass tolerates more reformatting than the one before, and is slower. The first pass pairs rows with identical text, the
  // second those whose amounts start with the same digits, and the third tries all remaining pairs.
  let unmatched = removeMatches(sheetRows, missing, (cells) => cells.map(formatCell).join('\n'))
  unmatched = removeMatches(unmatched, missing, getAmountKey)
  if (unmatched.length * missing.size > MAX_PAIRS) return { changed: [], added: unmatched, missing: [...missing] }
  // With the same key for every row, each row is compared with every missing row.
  unmatched = removeMatches(unmatched, missing, () => '')

  const changed: (readonly [Row, BoundRow])[] = []
  const added: Row[] = []
  for (const row of unmatched) {
    const original = findFirst(missing, (boundRow) => countDifferences(row, boundRow) === 1)
    if (original === undefined) {
      added.push(row)
    } else {
      missing.delete(original)
      changed.push([row, original])
    }
  }
  return { changed, added, missing: [...missing] }
}

/**
 * Looks for each row among the missing rows with the same key, and deletes every match from `missing`.
 *
 * @returns the rows that have no match
 */
function removeMatches<Row extends SheetRow>(
  rows: readonly Row[],
  missing: Set<BoundRow>,
  getKey: (cells: readonly Cell[]) => string,
): readonly Row[] {
  const groups = Map.groupBy(missing, ([cells]) => getKey(cells.map(({ text }) => text)))
  const candidatesByKey = new Map(Array.from(groups, ([key, group]) => [key, new Set(group)]))

  const unmatched: Row[] = []
  for (const row of rows) {
    const candidates = candidatesByKey.get(getKey(row.cells))
    const match = findFirst(candidates ?? [], (boundRow) => isSameRow(row, boundRow))
    if (match === undefined) {
      unmatched.push(row)
    } else {
      candidates?.delete(match)
      missing.delete(match)
    }
  }
  return unmatched
}

function findFirst(rows: Iterable<BoundRow>, test: (row: BoundRow) => boolean): BoundRow | undefined {
  for (const row of rows) {
    if (test(row)) return row
  }
  return undefined
}

function isSameRow({ cells }: SheetRow, [originalCells]: BoundRow): boolean {
  return originalCells.every((original, index) => isSameCell(cells[index], original))
}

function countDifferences({ cells }: SheetRow, [originalCells]: BoundRow): number {
  return originalCells.filter((original, index) => !isSameCell(cells[index], original)).length
}

/** Returns the first three significant digits of an amount, which survive when a spreadsheet saves it in another format. */
function getLeadingDigits(cell: Cell | undefined): string {
  const digits = formatCell(cell).replace(/E[+-]\d+|\D/gi, '')
  return digits.replace(/^0+/, '').padEnd(3, '0').slice(0, 3)
}
