import { getOrInsert } from '../../lib/memoize.ts'
import { type Column, type Sheet, requireColumn } from '../files/columns.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import type { TypeMapping } from './mapping.ts'
import { type Cell, formatCell } from '../files/table.ts'
import { type Terms, WORDS, compileTerms, findDirection, normalizeText } from '../cells/vocabulary.ts'

/** The value of an empty cell. */
export const EMPTY_VALUE = 'empty'
/** The value of a row in which a reader finds nothing of note. */
export const OTHER_VALUE = 'other'

/** The part of a row that type readers need. */
interface TypedRow {
  readonly cells: readonly Cell[]
  readonly title: string
  readonly legs: readonly { readonly amount: string; readonly isBase: boolean }[]
}

/** Normalizes a type, status or address. Commas are removed, because they separate the values in `--types`. */
export function normalizeType(cell: Cell | undefined): string {
  const text = formatCell(cell).trim()
  const normalized = text.startsWith('0x') ? text.toLowerCase() : normalizeText(text)
  return normalized.replaceAll(',', '') || EMPTY_VALUE
}

/** What yes and no mean in a column, depending on its header. The first match applies. */
const FLAG_LABELS: readonly { readonly header: Terms; readonly yes: string; readonly no: string }[] = [
  { header: compileTerms('=confirmations'), yes: 'confirmed', no: 'unconfirmed' },
  { header: compileTerms('=txid'), yes: 'final', no: 'preliminary' },
  {
    header: compileTerms('*error*, failed, cancel*, refunded, void*, storniert, deleted, ignored, spam'),
    yes: 'failed',
    no: 'ok',
  },
  {
    header: compileTerms('paid, received, confirmed, success*, settled, captured, completed, bezahlt, erhalten, paye*'),
    yes: 'paid',
    no: 'not paid',
  },
  { header: WORDS.outgoing, yes: 'out', no: 'in' },
]

export function findFlagLabels({
  normalizedName: plain,
}: Column): { readonly yes: string; readonly no: string } | undefined {
  return FLAG_LABELS.find(({ header }) => header.test(plain.replace(/^is |\?$/g, '')))
}

/**
 * Returns each row's value for a type mapping, in the order of the rows.
 *
 * @throws {TableError} if the column doesn't exist
 */
export function readTypeValues(rows: readonly TypedRow[], type: TypeMapping, { columns }: Sheet): readonly string[] {
  if (type.read === 'title')
    return convertDistinct(
      rows.map(({ title }) => title),
      findTitleKeyword,
    )
  const column = requireColumn(columns, type.column ?? '')
  const texts = rows.map(({ cells }) => formatCell(cells[column.index]))
  switch (type.read) {
    case undefined:
      return convertDistinct(texts, normalizeType)
    case 'flag': {
      const { yes = 'yes', no = 'no' } = findFlagLabels(column) ?? {}
      return texts.map((text) => (WORDS.no.test(text.toLowerCase()) ? no : yes))
    }
    case 'keyword':
      return convertDistinct(texts, findRemarkKeyword)
    case 'address':
      return convertDistinct(texts, normalizeType).map((address) =>
        Object.hasOwn(type.values, address) ? address : OTHER_VALUE,
      )
    case 'sign':
      return texts.map((text) => (Number(parseAnyDecimal(text)?.text) < 0 ? 'minus' : OTHER_VALUE))
    case 'balance':
      return readBalanceTrends(rows, column)
  }
}

/** Most texts repeat, so each is converted only once. */
function convertDistinct(texts: readonly string[], convert: (text: string) => string): readonly string[] {
  const converted = new Map<string, string>()
  return texts.map((text) => getOrInsert(converted, text, convert))
}

/** Returns the word that gives a title a direction. If it has words for both directions, the outgoing one is returned. */
function findTitleKeyword(title: string): string {
  const text = normalizeType(title)
  return findOutgoingWord(text) ?? WORDS.incoming.find(text) ?? OTHER_VALUE
}

/** Returns the word in free text that suggests that its row is not a payment, or is outgoing. */
function findRemarkKeyword(remark: string): string {
  const text = normalizeType(remark)
  const word = WORDS.failed.find(text) ?? WORDS.total.find(text) ?? WORDS.doubtfulRemark.find(text)
  // In a longer text, the word may be about another payment.
  if (word !== undefined) return text === word ? text : `with ${word}`
  return (
    findOutgoingWord(text) ?? /^(?:sold|verkauf|(?:paid|payment|zahlung)(?= (?:to|an) ))/.exec(text)?.[0] ?? OTHER_VALUE
  )
}

/** A fee in a remark or title is usually one that the user charged. */
function findOutgoingWord(text: string): string | undefined {
  const word = WORDS.outgoing.find(text)
  const isFee = word?.startsWith('fee') === true || word?.startsWith('gebuhr') === true
  return word !== undefined && !isFee && findDirection(word) === 'out' ? word : undefined
}

/** A row is `falling` if the balance drops by its amount. The newest row can be the first or the last. */
function readBalanceTrends(rows: readonly TypedRow[], column: Column): readonly string[] {
  const baseRows = rows.filter(({ legs }) => legs[0]?.isBase === true)
  const balances = baseRows.map(({ cells }) => Number(parseAnyDecimal(cells[column.index])?.text))
  const falling = baseRows.filter(({ legs }, index) => {
    const neighbors = [balances[index - 1], balances[index + 1]]
    const changes = neighbors.map((neighbor) => (Number(balances[index]) - Number(neighbor)) / Number(legs[0]?.amount))
    const hasChangedBy = (factor: number): boolean => changes.some((change) => Math.abs(change - factor) < 1e-6)
    return hasChangedBy(-1) && !hasChangedBy(1)
  })
  const fallingRows = new Set(falling)
  return rows.map((row) => (fallingRows.has(row) ? 'falling' : OTHER_VALUE))
}
