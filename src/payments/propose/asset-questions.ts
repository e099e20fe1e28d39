import { formatList } from '../../lib/text.ts'
import {
  isAsset,
  isCurrency,
  isFiatCurrency,
  isQuotedIn,
  isTradingPair,
  matchAsset,
  mentionsAsset,
} from '../cells/assets.ts'
import { type Column, mostCellsMatch, hasAmounts, getColumnId, requireColumn } from '../files/columns.ts'
import { hasTimeOfDay } from '../cells/dates.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import type { Mapping } from '../mapping/mapping.ts'
import { computeMedian } from '../cells/money.ts'
import type { PaymentTable } from '../mapping/apply-mapping.ts'
import { isFeeColumn } from './propose-columns.ts'
import { type MappingDraft, createColumnQuestion } from '../mapping/questions.ts'
import {
  type AmountColumn,
  type Row,
  findAmountInText,
  isMainAmount,
  resolveAmountColumns,
} from '../mapping/read-rows.ts'
import { type CellWithRow, describeCell, formatCell, formatRowNumbers } from '../files/table.ts'
import { HEADERS, compileTerms } from '../cells/vocabulary.ts'
import { parseZone } from '../cells/time-zones.ts'

/** Asks questions wherever a table's content casts doubt on which asset its amounts are in. */

/** Adds a question for each amount column that may not be in the base asset. */
export function askAboutUnits(draft: MappingDraft, mapping: Mapping, rows: readonly Row[]): void {
  const isAmountOpen = draft.questions.some(({ option }) => option === 'amount')
  for (const amount of resolveAmountColumns(draft, mapping).filter(isMainAmount)) {
    if (amount.unit !== undefined || mapping.export !== undefined) continue
    const isAssumed = rows.some(({ legs }) => legs.some((leg) => leg.source.column === amount.column && leg.isAssumed))
    const hasAsked = isAssumed && askAboutTickers(draft, mapping, amount.column)
    if (!hasAsked && !isAmountOpen) askAboutAmountSize(draft, amount, rows)
  }
}

/** Columns whose short upper-case codes are not tickers. */
const CODE_HEADERS = compileTerms(
  '*name*, customer*, client*, kunde*, country, land, code, ref*, by, initials, dep*, project*',
)

const COMMON_WORDS: ReadonlySet<string> = new Set(['YES', 'TRUE', 'FALSE', 'NONE', 'NULL', 'NET', 'GROSS', 'TOTAL'])

/** Returns whether it asked. */
function askAboutTickers(draft: MappingDraft, { types }: Mapping, amount: Column): boolean {
  const { columns, base, answers, questions, notes } = draft
  const [, headerTicker] = /\(([A-Z][A-Z\d]{2,5})\)/.exec(amount.name) ?? []
  if (headerTicker !== undefined && isTicker(headerTicker, base) && answers.amount === undefined) {
    questions.push({
      option: 'unit',
      text: `"${amount.name}" may not be in ${base}. Choose its unit`,
      answers: [base, headerTicker],
    })
    return true
  }

  const isOtherAsset = (text: string): boolean =>
    /^[A-Z\d/_-]{3,}$/.test(text) && (isCurrency(text) || isTradingPair(text)) && matchAsset(text, base) === 'other'
  const isOtherCoin = (word: string): boolean => isOtherAsset(word) && !isFiatCurrency(word)
  const isLabel = (text: string): boolean => text.split(' ').length === 2 && text.split(' ').some(isOtherCoin)
  /** Finds a cell such as `SOL`, `SOL_USDT` or `3.5 SOL`. A label such as `SOL wallet` counts only if most rows have one. */
  function findOtherAsset(column: Column): CellWithRow | undefined {
    const isMostlyFilled = 2 * column.cells.length > amount.cells.length
    const hasLabels = isMostlyFilled && mostCellsMatch(column, (cell) => isLabel(formatCell(cell)))
    return column.cells.find(({ cell }) => {
      const text = formatCell(cell)
      return isOtherAsset(text) || (isLabel(text) && (hasLabels || parseAnyDecimal(text) !== undefined))
    })
  }
  const hasUnknownTickers = (column: Column): boolean => {
    const isTypeColumn = types.some((type) => type.column === getColumnId(column, columns))
    const isExplained =
      isTypeColumn || CODE_HEADERS.test(column.normalizedName) || HEADERS.zone.test(column.normalizedName)
    return !isExplained && mostCellsMatch(column, (cell) => isTicker(formatCell(cell), base))
  }
  for (const column of columns.filter((each) => each !== amount && !isFeeColumn(each, columns))) {
    if (/fiat|native/.test(column.normalizedName)) continue
    const example = findOtherAsset(column) ?? (hasUnknownTickers(column) ? column.cells[0] : undefined)
    if (example === undefined) continue
    const doubt = `"${column.name}" seems to name other assets, for example ${describeCell(example)}`
    if (answers.amount !== undefined) {
      notes.push(`${doubt}, but all amounts were taken as ${base} (see --asset)`)
      return false
    }
    const text = `${doubt}. If all amounts are in ${base} anyway, pass --unit ${base}. Otherwise, choose the column with the assets`
    questions.push(createColumnQuestion('asset', text, [column]))
    return true
  }
  return false
}

function isTicker(text: string, base: string): boolean {
  return /^[A-Z]{3,5}$/.test(text) && !COMMON_WORDS.has(text) && !isAsset(text, base) && parseZone(text) === undefined
}

/**
 * Amounts without fractions of a cent look like money if their median is at least this large. The threshold depends on how firmly the
 * table states their asset.
 */
const MONEY_THRESHOLDS = { unnamed: 2, implied: 15, stated: 100 }

function hasCents(written: string): boolean {
  return /[.,]\d\d\D*$/.test(written)
}

/** Asks for the unit if the amounts are large enough to be wei, or if some or all of them look like dollars. */
function askAboutAmountSize(draft: MappingDraft, source: AmountColumn, rows: readonly Row[]): void {
  const { base, questions, notes } = draft
  const { column } = source
  const addQuestion = (text: string, units: readonly string[] = []): void => {
    questions.push({ option: 'unit', text: `"${column.name}" has ${text}`, answers: [...units, base] })
  }
  const amounts = rows.flatMap(({ index, cells, legs, override }) => {
    const leg = legs.find((each) => each.source.column === column && each.isBase && each.amount !== '')
    if (leg === undefined || override?.amount !== undefined) return []
    return {
      index,
      written: formatCell(cells[column.index]),
      size: Math.abs(Number(leg.amount)),
      isAssumed: leg.isAssumed,
    }
  })
  const huge = amounts.find(({ size }) => size >= 1e6)
  if (huge !== undefined) {
    const units = base === 'BTC' ? ['satoshi'] : ['wei', 'gwei']
    return addQuestion(`numbers that are too large for ${base}, such as ${huge.written}. Choose their unit`, units)
  }

  const plain = amounts.filter(({ written }) => !/[\p{L}₿]/u.test(written))
  const moneyLike = plain.filter(({ written }) => !hasManyDecimals(written))
  const isStated = isAssetStated(source, draft)
  const isInHeader = mentionsAsset(column.name, base)
  let threshold = MONEY_THRESHOLDS.implied
  if (isStated) threshold = MONEY_THRESHOLDS.stated
  else if (plain.every(({ isAssumed }) => isAssumed) && mostCellsMatch(column, (cell) => hasCents(formatCell(cell))))
    threshold = MONEY_THRESHOLDS.unnamed
  if (!isInHeader && moneyLike.length === plain.length && computeMedian(plain.map(({ size }) => size)) >= threshold) {
    return addQuestion(
      `numbers that look like money, such as ${plain[0]?.written}. If so, choose another column with --amount. If they are ${base}`,
    )
  }

  // Negating twice gives the lower median, so that the smaller of two amounts counts as the usual one.
  const usualSize = -computeMedian(amounts.map(({ size }) => -size))
  const outliers = moneyLike.filter(({ size }) => size >= 50 && size > usualSize * (isStated || isInHeader ? 500 : 50))
  if (outliers.length === 0) return
  const outlierRows = formatRowNumbers(outliers.map(({ index }) => index))
  const doubtful = outliers.find(({ written }) => !isInHeader || hasCents(written))
  if (doubtful === undefined) notes.push(`much larger than the others, but taken as ${base}: ${outlierRows}`)
  else
    addQuestion(
      `much larger amounts in ${outlierRows}, such as ${doubtful.written}. If that is money, skip or correct it with --row. If it is ${base}`,
    )
}

function hasManyDecimals(written: string): boolean {
  return /[.,]\d{3,}\D*$/.test(written) && !/^\D*\d{1,3}[.,]\d{3}\D*$/.test(written)
}

/** An asset column may instead say how someone paid a total in another currency, or what was traded for it. */
function isAssetStated({ column, asset }: AmountColumn, { columns }: MappingDraft): boolean {
  if (asset === undefined) return false
  const next = columns.find(({ index }) => index === column.index + 1)
  const isPaymentMethod = HEADERS.method.test(asset.normalizedName) && !HEADERS.method.test(column.normalizedName)
  const isTradeTotal = /pair|market/.test(asset.normalizedName) && /total|value|cost|funds/.test(column.normalizedName)
  const hasOwnCurrency = next !== asset && isCurrency(formatCell(next?.cells[0]?.cell))
  return !isPaymentMethod && !isTradeTotal && !hasOwnCurrency
}

/** Asks about the rows that have no amount of the base asset, but mention it as the other side of a trade or in a note. */
export function askAboutOtherSide(draft: MappingDraft, result: PaymentTable): void {
  const { columns, base, table, answers, questions } = draft
  const { mapping, amounts, time, payments, others } = result
  if (mapping.ignoreOtherSide === true || questions.some(({ option }) => option === 'amount')) return
  const readCell = (row: number, column: Column): string => formatCell(table.rows[row]?.[column.index])
  const mainAssets = amounts.filter(isMainAmount).flatMap(({ asset }) => asset ?? [])
  const unread = columns.filter((column) => {
    const isRead = amounts.some(
      (amount) => amount.asset === column || (amount.column === column && amount.onlyTypes === undefined),
    )
    const isPriceOrBalance = HEADERS.price.test(column.normalizedName) || HEADERS.balance.test(column.normalizedName)
    return !isRead && !isPriceOrBalance && !isFeeColumn(column, columns) && !HEADERS.account.test(column.normalizedName)
  })
  const paymentsByTime = Map.groupBy(payments, ({ row }) => readCell(row, time))
  // Many exports give each side of a trade its own row.
  const hasOwnRow = (row: number): boolean =>
    (paymentsByTime.get(readCell(row, time)) ?? []).some(
      (payment) => hasTimeOfDay(readCell(row, time)) || Math.abs(payment.row - row) === 1,
    )
  const hasAmountInText = (text: string): boolean =>
    findAmountInText(text, (name) => name.toUpperCase() === base) !== undefined
  const isSettled = answers.amount !== undefined || answers.asset !== undefined
  function mentionsBase(text: string, column: Column, hasAmount: boolean): boolean {
    if (hasAmountInText(text)) return true
    if (mapping.export !== undefined) return false
    if (isQuotedIn(text, base)) return true
    if (HEADERS.asset.test(column.normalizedName)) return isAsset(text, base)
    // Under any other header, a bare ticker may just as well be the network.
    return text === base && hasAmount && !isSettled
  }

  const overridden = new Set(mapping.rows.map(({ row }) => row - 1))
  const mentions = others.flatMap(({ row, kind, asset }) => {
    const isCandidate =
      kind !== 'no-payment' && asset !== base && !overridden.has(row) && /\d/.test(readCell(row, time))
    if (!isCandidate) return []
    const pairColumn = mainAssets.find((column) => isQuotedIn(readCell(row, column), base))
    if (pairColumn !== undefined) return { row, column: pairColumn }
    if (kind === 'refused' || hasOwnRow(row)) return []
    const column = unread.find((each) => mentionsBase(readCell(row, each), each, kind !== 'no-amount'))
    return column === undefined ? [] : { row, column }
  })
  const [first] = mentions
  if (first === undefined) return

  const isInText = hasAmountInText(readCell(first.row, first.column))
  const numeric = unread.filter(
    (column) => hasAmounts(column) && column !== time && parseAnyDecimal(table.rows[first.row]?.[column.index]),
  )
  const names = formatList([...new Set(mentions.map(({ column }) => `"${column.name}"`))])
  const example = describeCell({ row: first.row, cell: readCell(first.row, first.column) })
  const text = [
    `${base} appears in ${names} but not as the amount of ${formatRowNumbers(mentions.map(({ row }) => row))}, for example ${example}.`,
    'If it is the other side of a trade, choose the column with its amount.',
    `If the amount is already in ${base}, use --alias, and to decide single rows, use --row`,
  ].join(' ')
  const question = createColumnQuestion('otherSide', text, isInText ? [first.column] : numeric)
  questions.push({ ...question, answers: [...question.answers, 'none'] })
}

/**
 * Applies `--other-side` to a mapping.
 *
 * @throws {TableError} if there is no such column
 */
export function addOtherSide(mapping: Mapping, { columns, base, answers: { otherSide } }: MappingDraft): Mapping {
  if (otherSide === undefined) return mapping
  if (otherSide === 'none') {
    const assetColumns = mapping.amounts.flatMap(({ asset }) =>
      asset === undefined ? [] : requireColumn(columns, asset),
    )
    const pairs = assetColumns
      .flatMap(({ cells }) => cells.map(({ cell }) => formatCell(cell)))
      .filter((text) => isQuotedIn(text, base))
    const aliases = Object.fromEntries(pairs.map((pair) => [pair, 'other']))
    const amounts = mapping.amounts.filter(({ direction }) => direction !== 'opposite')
    return { ...mapping, amounts, ignoreOtherSide: true, aliases: { ...aliases, ...mapping.aliases } }
  }

  const column = requireColumn(columns, otherSide)
  const mainAssets = new Set(mapping.amounts.map(({ asset }) => asset))
  const pairColumn = columns.find((each) => hasCell(each, (text) => isQuotedIn(text, base)))
  const [nearestTickerColumn] = columns
    .filter((each) => each !== column && !mainAssets.has(getColumnId(each, columns)) && !isFeeColumn(each, columns))
    .filter((each) => !HEADERS.account.test(each.normalizedName) && hasCell(each, (text) => isAsset(text, base)))
    .toSorted((a, b) => Math.abs(a.index - column.index) - Math.abs(b.index - column.index))
  const hasPlainNumbers = mostCellsMatch(column, (cell) => parseAnyDecimal(cell)?.unit === '')
  const asset = hasPlainNumbers ? (pairColumn ?? nearestTickerColumn) : undefined
  const added = {
    column: getColumnId(column, columns),
    asset: asset && getColumnId(asset, columns),
    direction: 'opposite',
  } as const
  return {
    ...mapping,
    amounts: [...mapping.amounts.filter((amount) => isMainAmount(amount) || amount.column !== added.column), added],
  }
}

function hasCell({ cells }: Column, test: (text: string) => boolean): boolean {
  return cells.some(({ cell }) => test(formatCell(cell)))
}
