import { isDate } from '../cells/dates.ts'
import { HEADERS, normalizeText } from '../cells/vocabulary.ts'
import { type Cell, type Grid, formatCell, isFilled } from '../files/grid.ts'
import { MAX_TITLE_ROWS } from '../files/limits.ts'

/** A date must follow within this many non-empty rows of the header. The name of an account can come in between. */
const MAX_ROWS_TO_FIRST_DATE = 3

/**
 * Returns the index of the row that looks most like a sheet's header, or -1 if there is none.
 *
 * Rows are ranked by how many of the three expected headers (time, amount and asset) they contain, and then by their number of
 * filled cells. In a tie, the later row wins unless there is data between the two.
 */
export function findHeaderRow({ rows }: Grid): number {
  const filledRowIndexes = [...rows.keys()].filter((index) => rows[index]?.some(isFilled))
  // Starting with a width of 1 rules out titles, which have a single cell.
  let best = { index: -1, knownHeaderCount: 0, width: 1 }
  let hasDataSinceBest = true

  for (const [position, index] of filledRowIndexes.slice(0, MAX_TITLE_ROWS).entries()) {
    const cells = (rows[index] ?? []).filter(isFilled)
    if (cells.some(isDataCell)) {
      hasDataSinceBest = true
      continue
    }
    const nextRowIndexes = filledRowIndexes.slice(position + 1, position + 1 + MAX_ROWS_TO_FIRST_DATE)
    const isFollowedByDate = nextRowIndexes.some((nextIndex) => rows[nextIndex]?.some(isDate))
    if (!isFollowedByDate) continue

    const candidate = { index, knownHeaderCount: countKnownHeaders(cells), width: cells.length }
    // Positive if the candidate ranks higher. The width only matters if the numbers of known headers are equal.
    const advantage = candidate.knownHeaderCount - best.knownHeaderCount || candidate.width - best.width
    if (advantage > 0 || (advantage === 0 && !hasDataSinceBest)) {
      best = candidate
      hasDataSinceBest = false
    }
  }
  return best.index
}

function isDataCell(cell: Cell): boolean {
  return isDate(cell) || /^-?[\d.,]+$/.test(formatCell(cell))
}

/** Counts which of the three kinds of header a row has: time, amount and asset. */
function countKnownHeaders(cells: readonly Cell[]): number {
  const names = cells.map(normalizeText)
  const kinds = [HEADERS.time, HEADERS.amount, HEADERS.asset]
  return kinds.filter((terms) => names.some((name) => terms.test(name))).length
}
