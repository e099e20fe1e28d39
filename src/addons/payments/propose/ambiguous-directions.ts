import { WORDS, findDirection, normalizeText } from '../cells/vocabulary.ts'
import { formatRowNumbers } from '../files/grid.ts'
import { type MappingDraft, type Question, getSheetPrefix } from '../mapping/questions.ts'
import type { Leg, Row } from '../mapping/read-rows.ts'
import { formatRowKey } from '../mapping/row-overrides.ts'
import { type TypeDraft, filterRows, findRows, findRowsTreatedAs, isNegative, nameValue } from './type-draft.ts'

// A word such as "payout" or "buy" can stand for either direction, depending on who is speaking and on what was traded.

/**
 * Returns a question about each ambiguous type that decides the direction of its rows, in a sheet whose amounts have no signs.
 * It marks those types as undecided.
 */
export function questionAmbiguousTypes(
  columns: readonly TypeDraft[],
  amountColumn: string,
  draft: MappingDraft,
): readonly Question[] {
  const questions: Question[] = []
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
      questions.push({ option: 'treat', text, answers })
      column.treatments.set(value, null)
    }
  }
  return questions
}

/** The values of a yes-or-no column get their meaning from its header, such as "Refund?". */
function isAmbiguous(value: string, { column, read }: TypeDraft): boolean {
  return WORDS.ambiguous.test(read === 'flag' && value === 'out' ? normalizeText(column) : value)
}

function findRowsWithClearType(columns: readonly TypeDraft[], direction: 'in' | 'out'): ReadonlySet<Row> {
  const typeColumns = columns.filter(({ role }) => role === 'type')
  return findRows(typeColumns, (value, column) => findDirection(value) === direction && !isAmbiguous(value, column))
}

/** Returns a question about each row whose direction comes from an ambiguous word next to the amount, as in `refund 0.1 ETH`. */
export function questionAmbiguousAmounts(
  columns: readonly TypeDraft[],
  rows: readonly Row[],
  draft: MappingDraft,
): readonly Question[] {
  // The question about a row's type settles its direction too.
  const decidedRows = findRowsTreatedAs(columns, 'skip', 'in', 'out', null)
  const openRows = rows.filter((row) => !decidedRows.has(row) && !isNegative(row) && row.override?.amount === undefined)
  return openRows.flatMap((row) => {
    const leg = row.legs[0] as Leg
    const word = WORDS.ambiguous.find(normalizeText(row.cells[leg.source.column.index]))
    if (word === undefined || leg.source.direction !== undefined) return []

    const text = `"${leg.source.column.name}" says "${word}" in row ${row.index + 1}, which can mean received or sent`
    return { option: 'row', text, answers: createAnswers(formatRowKey(row.index, draft)), isAboutThisFile: true }
  })
}

/** @param key - what the option's entry has before its equals sign */
function createAnswers(key: string): readonly string[] {
  return [`${key}=in`, `${key}=out`]
}
