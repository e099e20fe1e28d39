import type { BoundLedger } from './binding.ts'
import { isSameCell } from './same-cell.ts'
import { type Cell, formatCell } from '../files/table.ts'

/** Rows without a value have no code, so they are matched with the proof by their content. */

type BoundRow = BoundLedger['rows'][number]

export interface FoundRow {
  /** The cells of the columns that were read. */
  readonly cells: readonly Cell[]
}

export interface MatchedRows<Found> {
  /** Each row that differs from a row in the proof, with that row. */
  readonly changed: readonly (readonly [Found, BoundRow])[]
  readonly added: readonly Found[]
  readonly missing: readonly BoundRow[]
}

/** Comparing every leftover row with every other takes quadratic time. Beyond this many pairs, they are reported as added and missing. */
const MAX_PAIRS = 250_000

function findInSet(rows: Iterable<BoundRow> | undefined, test: (row: BoundRow) => boolean): BoundRow | undefined {
  for (const row of rows ?? []) if (test(row)) return row
  return undefined
}

/** Pairs the rows of a table with those of the proof, in any order, and returns what doesn't match. */
export function matchUnvaluedRows<Found extends FoundRow>(
  foundRows: readonly Found[],
  boundRows: readonly BoundRow[],
  amountColumns: readonly number[],
): MatchedRows<Found> {
  const missing = new Set(boundRows)
  const isSameRow = ({ cells }: Found, [read]: BoundRow): boolean =>
    read.every((text, index) => isSameCell(cells[index], text))
  /** Removes the rows that match a missing row with the same key, and returns the rest. */
  const removeMatches = (rows: readonly Found[], createKey: (cells: readonly Cell[]) => string): readonly Found[] => {
    const groups = Map.groupBy(missing, ([read]) => createKey(read))
    const candidates = new Map(Array.from(groups, ([key, group]) => [key, new Set(group)]))
    return rows.filter((row) => {
      const group = candidates.get(createKey(row.cells))
      const match = findInSet(group, (bound) => isSameRow(row, bound))
      if (match === undefined) return true
      group?.delete(match)
      missing.delete(match)
      return false
    })
  }
  let rest = removeMatches(foundRows, (cells) => cells.map(formatCell).join('\n'))
  rest = removeMatches(rest, (cells) => amountColumns.map((index) => getLeadingDigits(cells[index])).join())
  if (rest.length * missing.size > MAX_PAIRS) return { changed: [], added: rest, missing: [...missing] }
  rest = removeMatches(rest, () => '')

  const changed: (readonly [Found, BoundRow])[] = []
  const added: Found[] = []
  for (const row of rest) {
    const countDifferences = ([read]: BoundRow): number =>
      read.filter((text, index) => !isSameCell(row.cells[index], text)).length
    const original = findInSet(missing, (bound) => countDifferences(bound) === 1)
    if (original === undefined) {
      added.push(row)
    } else {
      missing.delete(original)
      changed.push([row, original])
    }
  }
  return { changed, added, missing: [...missing] }
}

/** The first digits of an amount survive when a spreadsheet saves it in another format. */
function getLeadingDigits(cell: Cell | undefined): string {
  return formatCell(cell)
    .replace(/E[+-]\d+|\D/gi, '')
    .replace(/^0+/, '')
    .padEnd(3, '0')
    .slice(0, 3)
}
