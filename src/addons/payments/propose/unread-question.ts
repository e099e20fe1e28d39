// Describes unread text for the user.

import { getOrInsert, memoize } from '../../../lib/memoize.ts'
import { escapeUnprintable } from '../../../lib/text.ts'
import { sumDecimals } from '../cells/money.ts'
import { formatRowNumbers } from '../files/grid.ts'
import type { PaymentSheet } from '../mapping/apply-mapping.ts'
import type { Question, UnreadColumnValues, UnreadValue } from '../mapping/questions.ts'
import { HEADINGS } from '../mapping/read-types.ts'
import { formatRowKey } from '../mapping/row-overrides.ts'
import { qualifyValue } from './type-draft.ts'
import type { UnreadCell } from './unread-cells.ts'
import type { UnreadColumn } from './unread-values.ts'

/** A column with more values is shown as a list of words. */
const MAX_SHOWN_VALUES = 1_000
/** If even those are too many, the list keeps this many of the commonest, because a status can also be frequent. */
const COMMON_WORD_COUNT = 50
const MAX_LISTED_ROWS = 3
/** Matches a word, or a symbol such as `*`. */
const WORD = /[\p{L}\p{M}]+|[^\p{L}\p{M}\d\s.,]/gu

export function createUnreadQuestion(columns: readonly UnreadColumn[], earlierAnswer: string | undefined): Question {
  const names = columns.map(({ name }) => escapeUnprintable(name).replaceAll(',', ''))
  return {
    option: 'ignore',
    text: 'this text is not read, but may mark rows that were sent or are not payments',
    answers: [[earlierAnswer ?? [], names].flat().join()],
    // A column with few values is the most likely to be a status.
    unreadColumns: columns.toSorted((a, b) => a.cellsByShape.size - b.cellsByShape.size).map(describeColumn),
  }
}

export function describeColumn(column: UnreadColumn): UnreadColumnValues {
  const { name, cellsByShape } = column
  if (cellsByShape.size > MAX_SHOWN_VALUES) return { name, option: 'row', ...selectWords(column) }

  // `--treat` can't refer to any other text, so the user has to list its rows.
  const option = column.column !== undefined || name === HEADINGS ? 'treat' : 'row'
  // Among equally rare values, the short ones are the most likely to be a status.
  const groups = [...cellsByShape].toSorted(
    ([shapeA, a], [shapeB, b]) => a.length - b.length || shapeA.length - shapeB.length,
  )
  const values = groups.map(([shape, cells]) => {
    const { text } = cells[0] as UnreadCell
    const quoted = text === '' ? 'empty' : `"${text}"`
    const label = cells.some((cell) => cell.text !== text) ? `like ${quoted}` : quoted
    // A direction from `--row` takes precedence over `--treat`, so only `--row` can change it.
    const canTreat = option === 'treat' && !cells.some(isInDecidedRow)
    return describeValue(label, cells, canTreat ? qualifyValue(shape, { column: name }) : undefined)
  })
  return { name, option, values }
}

function isInDecidedRow({ sheet, row = -1 }: UnreadCell): boolean {
  return listDecidedRows(sheet).has(row)
}

/** Returns the indexes of the rows to which the user has given a direction with `--row`. */
const listDecidedRows = memoize(({ mapping }: PaymentSheet): ReadonlySet<number> => {
  const decided = mapping.rows.filter(({ treat }) => treat === 'in' || treat === 'out' || treat === 'as signed')
  return new Set(decided.map(({ row }) => row - 1))
})

/** Returns a column's words, starting with those that occur in the fewest values. */
function selectWords({ cellsByShape }: UnreadColumn): Pick<UnreadColumnValues, 'values' | 'omitted'> {
  const values = [...cellsByShape.values()].map((cells) => {
    const { text } = cells[0] as UnreadCell
    return { cells, text, pattern: getPattern(text) }
  })
  const valuesByPattern = Map.groupBy(values, ({ pattern }) => pattern)
  const countAlike = ({ pattern }: (typeof values)[number]): number => valuesByPattern.get(pattern)?.length ?? 0

  // Thousands of names are equally rare, so the values that look unlike the others go first.
  const valuesByWord = new Map<string, (readonly UnreadCell[])[]>()
  for (const { cells, text } of values.toSorted((a, b) => countAlike(a) - countAlike(b))) {
    for (const word of new Set(text.match(WORD))) getOrInsert(valuesByWord, word, () => []).push(cells)
  }

  const words = [...valuesByWord].toSorted(([, a], [, b]) => a.length - b.length)
  const omittedWordCount = Math.max(0, words.length - MAX_SHOWN_VALUES)
  const shown = words.toSpliced(MAX_SHOWN_VALUES - COMMON_WORD_COUNT, omittedWordCount)
  return {
    values: shown.map(([word, groups]) => describeValue(`"${word}"`, groups.flat())),
    omitted: { values: values.length, words: omittedWordCount },
  }
}

/** Returns for example `Aa B` for `Dupont ANNULATION`. */
function getPattern(text: string): string {
  return text
    .replace(/\p{Lu}{2,}/gu, 'B')
    .replace(/\p{Lu}(?=\p{Ll})/gu, 'A')
    .replace(/[\p{Ll}\p{Lo}]+/gu, 'a')
    .replace(/\d+/g, '#')
}

/** @param treatKey - how `--treat` refers to the value, if it can */
function describeValue(label: string, cells: readonly UnreadCell[], treatKey?: string): UnreadValue {
  const { sheet } = cells[0] as UnreadCell
  const rows = cells.flatMap(({ row }) => row ?? [])
  const canListRows = rows.length <= MAX_LISTED_ROWS && cells.every((cell) => cell.sheet === sheet)
  const listedRows = `${sheet.name} ${rows.length === 0 ? '' : formatRowNumbers(rows.slice(0, MAX_LISTED_ROWS))}`.trim()
  const place = canListRows || rows.length === 0 ? listedRows : `${rows.length.toLocaleString('en')} rows`

  const amounts = cells.flatMap(({ payment }) => payment?.amount ?? [])
  const details = amounts.length === 0 ? place : `${place}: ${sumDecimals(amounts)} ${sheet.base}`
  const rowKeys = cells.flatMap((cell) =>
    cell.payment === undefined ? [] : formatRowKey(cell.payment.row, cell.sheet),
  )
  return {
    label,
    description: details === '' ? label : `${label} (${details})`,
    option: treatKey === undefined ? 'row' : 'treat',
    keys: treatKey === undefined || rowKeys.length === 0 ? rowKeys : [treatKey],
    rowKeys,
  }
}
