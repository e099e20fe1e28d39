import { isFeeHeader } from '../cells/vocabulary.ts'
import { type Column, formatColumnList, hasAmounts } from '../files/columns.ts'
import { type Cell, SpreadsheetError, formatCell } from '../files/grid.ts'
import { type MappingDraft, createColumnQuestion } from '../mapping/questions.ts'

// Helpers for choosing among the columns of a sheet whose layout is unknown. A draft collects the questions for the user that
// come up while the layout is being worked out.

/**
 * Returns the first candidate for a sheet's time, amount or asset column. If there are several, it also adds a question to the
 * draft, so the choice is only provisional.
 *
 * @throws {SpreadsheetError} if there is no candidate
 */
export function chooseColumn(
  candidates: readonly Column[],
  option: 'time' | 'amount' | 'asset',
  draft: MappingDraft,
): Column {
  const { columns, questions } = draft
  const [column] = candidates
  if (column === undefined) {
    const message = `cannot find the column with the ${option}s. Specify it with --${option}`
    throw new SpreadsheetError(
      columns.length === 0 ? message : `${message}. The columns are ${formatColumnList(columns)}`,
    )
  }
  if (candidates.length > 1) {
    questions.push(
      createColumnQuestion({ option, text: `several columns could contain the ${option}s` }, candidates, draft),
    )
  }
  return column
}

/** Whether a sheet that a mapping has recognized has yet to be filled in. It has no payments, whichever columns are read. */
export function isEmptyPeriod({ origin, columns }: MappingDraft): boolean {
  return origin === 'mapping file' && !columns.some(hasAmounts)
}

/**
 * Removes every column whose cells are the same as those of an earlier column. Several programs export the same data twice.
 *
 * @param normalize - converts a cell to the form in which it is compared
 */
export function removeDuplicateColumns(
  columns: readonly Column[],
  normalize: (cell: Cell) => string = formatCell,
): readonly Column[] {
  if (columns.length < 2) return columns
  const columnsByContent = Map.groupBy(columns, ({ cells }) =>
    cells.map(({ row, cell }) => `${row} ${normalize(cell)}`).join('\n'),
  )
  return Array.from(columnsByContent.values(), ([first]) => first as Column)
}

/** Whether a column contains fees or their currency, including the second `Currency` in `Amount, Currency, Fee, Currency`. */
export function isFeeColumn({ index, normalizedName }: Column, columns: readonly Column[]): boolean {
  if (isFeeHeader(normalizedName)) return true

  const isNameRepeated = columns.filter((other) => other.normalizedName === normalizedName).length > 1
  const leftNeighbor = columns.find((other) => other.index === index - 1)
  return isNameRepeated && leftNeighbor !== undefined && isFeeHeader(leftNeighbor.normalizedName)
}

export function areAdjacent(a: Column, b: Column): boolean {
  return Math.abs(a.index - b.index) === 1
}

/** Returns the candidate that is closest to `target`. Of two equally close candidates, it returns the first. */
export function findNearestColumn(candidates: readonly Column[], target: Column): Column | undefined {
  const getDistance = ({ index }: Column): number => Math.abs(index - target.index)
  return candidates.toSorted((a, b) => getDistance(a) - getDistance(b))[0]
}
