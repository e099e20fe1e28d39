import { WORDS, findDirection, normalizeText } from '../cells/vocabulary.ts'
import { formatRowNumbers } from '../files/grid.ts'
import { type Guess, type MappingDraft, getSheetPrefix } from '../mapping/questions.ts'
import type { Leg, Row } from '../mapping/read-rows.ts'
import { formatRowKey } from '../mapping/row-overrides.ts'
import { type TypeDraft, filterRows, findRows, findRowsTreatedAs, isNegative, nameValue } from './type-draft.ts'

// A word such as "payout" or "buy" can stand for either direction. Scripts rely on the direction that release 1.0 assumed for it,
// so that is still the default, but the user is told about it.

/** Lists the ambiguous types that decide the direction of their rows, in a sheet whose amounts have no signs. */
export function listGuessedTypes(
  columns: readonly TypeDraft[],
  amountColumn: string,
  draft: MappingDraft,
): readonly Guess[] {
  const guesses: Guess[] = []
  for (const column of columns.filter(({ isPreset, role }) => !isPreset && (role === 'type' || role === 'status'))) {
    const otherColumns = columns.filter((other) => other !== column)
    const decidedRows = findRowsTreatedAs(otherColumns, 'skip', 'in', 'out')
    for (const [value, rows] of filterRows(column, (row) => !decidedRows.has(row))) {
      if (!isAmbiguous(value, column) || column.userValues.has(value)) continue
      // Any other treatment means that the value is skipped, or that the user has been asked about it.
      const direction = column.treatments.get(value) ?? 'in'
      if (direction !== 'in' && direction !== 'out') continue
      const confirmedRows = findRowsWithClearType(otherColumns, direction)
      if (rows.every((row) => confirmedRows.has(row))) continue

      const indexes = rows.map(({ index }) => index)
      const finding = `"${column.column}" says "${value}" in ${formatRowNumbers(indexes)}`
      const text = `${finding}, which can mean that "${amountColumn}" was received or sent`
      const answers = createAnswers(getSheetPrefix(draft) + nameValue(value, column, columns))
      guesses.push({ option: 'treat', text, answers, direction, rows: indexes, isTrade: WORDS.trade.test(value) })
    }
  }
  return guesses
}

/** The values of a yes-or-no column get their meaning from its header, such as "Refund?". */
function isAmbiguous(value: string, { column, read }: TypeDraft): boolean {
  return WORDS.ambiguous.test(read === 'flag' && value === 'out' ? normalizeText(column) : value)
}

function findRowsWithClearType(columns: readonly TypeDraft[], direction: Guess['direction']): ReadonlySet<Row> {
  const typeColumns = columns.filter(({ role }) => role === 'type')
  return findRows(typeColumns, (value, column) => findDirection(value) === direction && !isAmbiguous(value, column))
}

/** Lists the rows whose direction comes from an ambiguous word next to the amount, as in `refund 0.1 ETH`. */
export function listGuessedAmounts(
  columns: readonly TypeDraft[],
  rows: readonly Row[],
  draft: MappingDraft,
): readonly Guess[] {
  const decidedRows = findRowsTreatedAs(columns, 'skip', 'in', 'out')
  const openRows = rows.filter((row) => !decidedRows.has(row) && !isNegative(row) && row.override?.amount === undefined)
  return openRows.flatMap((row) => {
    const leg = row.legs[0] as Leg
    const word = WORDS.ambiguous.find(normalizeText(row.cells[leg.source.column.index]))
    if (word === undefined || leg.source.direction !== undefined) return []

    const text = `"${leg.source.column.name}" says "${word}" in row ${row.index + 1}, which can mean received or sent`
    const answers = createAnswers(formatRowKey(row.index, draft))
    const direction = leg.isOutgoing ? 'out' : 'in'
    return { option: 'row', text, answers, direction, rows: [row.index], isTrade: WORDS.trade.test(word) }
  })
}

/** @param key - what the option's entry has before its equals sign */
function createAnswers(key: string): readonly string[] {
  return [`${key}=in`, `${key}=out`]
}
