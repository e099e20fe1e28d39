import {
  findUnit,
  isAsset,
  isCurrency,
  isTradingPair,
  matchAsset,
  mentionsAsset,
  mentionsMillisatoshis,
} from '../cells/assets.ts'
import { isFiatCurrency } from '../cells/currencies.ts'
import { isDate } from '../cells/dates.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { computeMedian } from '../cells/money.ts'
import { parseZone } from '../cells/time-zones.ts'
import { HEADERS, compileTerms } from '../cells/vocabulary.ts'
import { type Column, getColumnId, mostCellsMatch } from '../files/columns.ts'
import { type CellWithRow, describeCell, formatCell, formatRowNumbers } from '../files/grid.ts'
import type { Mapping } from '../mapping/mapping.ts'
import { type MappingDraft, type Question, createColumnQuestion, getSheetPrefix } from '../mapping/questions.ts'
import { type AmountColumn, type Row, isMainAmount, resolveAmountColumns } from '../mapping/read-rows.ts'
import { formatRowKey } from '../mapping/row-overrides.ts'
import { isFeeColumn } from './choose-column.ts'
import { canBeAmount } from './propose-amounts.ts'

/**
 * Adds a question to the draft for each amount column that may not be in the base asset, which is the asset being valued. Valuing
 * dollars or wei as if they were ether would give a wildly wrong result without any error.
 *
 * @param rows - the rows whose amount was read as the base asset
 */
export function askAboutUnits(draft: MappingDraft, mapping: Mapping, rows: readonly Row[]): void {
  if (mapping.export !== undefined) return

  const amounts = resolveAmountColumns(draft, mapping)
  for (const amount of amounts.filter(isMainAmount)) {
    if (amount.unit !== undefined) {
      noteContradictedUnit(draft, amount.column, amount.unit)
      continue
    }
    const isAssumed = rows.some(({ legs }) => legs.some((leg) => leg.source.column === amount.column && leg.isAssumed))
    if (isAssumed) noteUnreadMillisatoshis(draft, amounts, amount.column)
    const assetQuestion = isAssumed ? checkForOtherAssets(draft, mapping, amount.column) : undefined
    const question = assetQuestion ?? checkAmountSizes(draft, amount, rows)
    if (question !== undefined) draft.questions.push(question)
  }
}

/** Adds a note if the chosen unit differs from a smaller unit in the column's header, as satoshi does from `amount_msat`. */
function noteContradictedUnit({ base, cautions }: MappingDraft, { name }: Column, unit: string): void {
  const headerUnit = findUnit(name, base)
  if (headerUnit === undefined) return
  const exponent = matchAsset(headerUnit, base)
  if (typeof exponent !== 'number' || exponent === 0 || exponent === matchAsset(unit, base)) return
  cautions.push(`"${name}" seems to be in ${headerUnit}, but the chosen unit is ${unit} (see --unit)`)
}

/** Adds a note if the real amounts may be in a column of millisatoshis, and not in the chosen column, which states no unit. */
function noteUnreadMillisatoshis(draft: MappingDraft, amounts: readonly AmountColumn[], amountColumn: Column): void {
  const { base, columns, answers, cautions } = draft
  if (base !== 'BTC' || answers.amount !== undefined) return
  const readColumns = new Set(amounts.map(({ column }) => column))
  const unread = columns.find(
    (column) => mentionsMillisatoshis(column.name) && !readColumns.has(column) && canBeAmount(column, base),
  )
  if (unread === undefined) return
  cautions.push(`"${amountColumn.name}" was taken as BTC, and "${unread.name}" was not read (see --amount)`)
}

/** Under these headers, short upper-case words are initials, country codes or references, and not tickers. */
const CODE_HEADERS = compileTerms(
  '*name*, customer*, client*, kunde*, country, land, code, ref*, by, initials, dep*, project*',
)

/** Upper-case words that are not tickers. */
const COMMON_WORDS: ReadonlySet<string> = new Set(['YES', 'TRUE', 'FALSE', 'NONE', 'NULL', 'NET', 'GROSS', 'TOTAL'])

/**
 * Looks for signs of other assets in a sheet whose amounts have no stated asset. If the user chose the amount column, it only adds
 * a note to the draft instead of returning a question.
 */
function checkForOtherAssets(draft: MappingDraft, mapping: Mapping, amountColumn: Column): Question | undefined {
  const { columns, base, answers, cautions } = draft
  const { headerTicker } = /\((?<headerTicker>[A-Z][A-Z\d]{2,5})\)/.exec(amountColumn.name)?.groups ?? {}
  if (headerTicker !== undefined && mayBeOtherTicker(headerTicker, base) && answers.amount === undefined) {
    const text = `"${amountColumn.name}" may not be in ${base}. Choose its unit`
    return { option: 'unit', text, answers: [base, headerTicker], alternatives: offerOtherColumns(draft, amountColumn) }
  }

  for (const column of columns) {
    if (column === amountColumn || isFeeColumn(column, columns) || /fiat|native/.test(column.normalizedName)) continue
    const example = findKnownOtherAsset(column, amountColumn, base) ?? findUnknownTicker(column, draft, mapping)
    if (example === undefined) continue

    const finding = `"${column.name}" seems to name other assets, for example ${describeCell(example)}`
    if (answers.amount !== undefined) {
      cautions.push(`${finding}, but all amounts were taken as ${base} (see --asset)`)
      return undefined
    }
    const text = `${finding}. Choose the column with the assets, or the unit if all amounts are in ${base} anyway`
    const question = createColumnQuestion({ option: 'asset', text }, [column], draft)
    return { ...question, alternatives: [{ option: 'unit', answer: getSheetPrefix(draft) + base }] }
  }
  return undefined
}

/** Offers the other columns with numbers, in case the amounts are being read from the wrong one. */
function offerOtherColumns(draft: MappingDraft, amountColumn: Column): Question['alternatives'] {
  const { columns } = draft
  const numeric = columns.filter((column) => mostCellsMatch(column, (cell) => parseAnyDecimal(cell) !== undefined))
  const others = numeric.filter((column) => column !== amountColumn && !mostCellsMatch(column, isDate))
  return others.map((column) => ({ option: 'amount', answer: getSheetPrefix(draft) + getColumnId(column, columns) }))
}

/**
 * Finds a cell that mentions a well-known asset other than the base asset, such as `SOL`, `SOL_USDT` or `3.5 SOL`. A label such as
 * `SOL wallet` is only accepted if most rows have such a label.
 */
function findKnownOtherAsset(column: Column, amountColumn: Column, base: string): CellWithRow | undefined {
  function isOtherAsset(text: string): boolean {
    const isKnownTicker = /^[A-Z\d/_-]{3,}$/.test(text) && (isCurrency(text) || isTradingPair(text))
    return isKnownTicker && matchAsset(text, base) === 'other'
  }

  function isTwoWordsWithCoin(text: string): boolean {
    const words = text.split(' ')
    return words.length === 2 && words.some((word) => isOtherAsset(word) && !isFiatCurrency(word))
  }

  const isMostlyFilled = column.cells.length > amountColumn.cells.length / 2
  const hasCoinLabels = isMostlyFilled && mostCellsMatch(column, (cell) => isTwoWordsWithCoin(formatCell(cell)))
  return column.cells.find(({ cell }) => {
    const text = formatCell(cell)
    if (isOtherAsset(text)) return true
    return isTwoWordsWithCoin(text) && (hasCoinLabels || parseAnyDecimal(text) !== undefined)
  })
}

/** Returns a column's first cell if most of its cells look like tickers, unless it is a column of types, codes or time zones. */
function findUnknownTicker(
  column: Column,
  { columns, base }: MappingDraft,
  { types }: Mapping,
): CellWithRow | undefined {
  const { normalizedName, cells } = column
  const isTypeColumn = types.some((type) => type.column === getColumnId(column, columns))
  if (isTypeColumn || CODE_HEADERS.test(normalizedName) || HEADERS.zone.test(normalizedName)) return undefined
  return mostCellsMatch(column, (cell) => mayBeOtherTicker(formatCell(cell), base)) ? cells[0] : undefined
}

function mayBeOtherTicker(text: string, base: string): boolean {
  return /^[A-Z]{3,5}$/.test(text) && !COMMON_WORDS.has(text) && !isAsset(text, base) && parseZone(text) === undefined
}

/** An amount of this size is probably in a smaller unit, such as wei or satoshi. */
const IMPLAUSIBLE_AMOUNT = 1e6

/**
 * Amounts with at most two decimals are suspected to be fiat money, such as dollars, if their median reaches one of these limits.
 * The stronger the evidence for the base asset, the higher the limit.
 */
const MIN_MONEY_MEDIAN = {
  /** Applies if an asset column states that the amounts are in the base asset. */
  statedAsset: 100,
  /** Applies if nothing states the asset, and most amounts have exactly two decimals. */
  centsWithoutAsset: 2,
  default: 15,
}

/**
 * A single amount is suspected to be fiat money if it is at least `minSize`, and more than `factor` times the median amount. If
 * the sheet states the asset, `factorWithStatedAsset` applies instead.
 */
const OUTLIER = { minSize: 50, factor: 50, factorWithStatedAsset: 500 }

interface AmountSize {
  readonly rowIndex: number
  /** The cell's original text. */
  readonly written: string
  /** The absolute value. */
  readonly size: number
  /** Whether the amount is only assumed to be in the base asset, because nothing states its asset. */
  readonly isAssumed: boolean
}

/**
 * Returns a question about the unit if the amounts are large enough to be wei, or if some or all of them look like dollars. If the
 * evidence is weak, it only adds a note to the draft.
 */
function checkAmountSizes(draft: MappingDraft, source: AmountColumn, rows: readonly Row[]): Question | undefined {
  const { base, cautions } = draft
  const { column } = source
  const question = { option: 'unit', answers: [base], alternatives: offerOtherColumns(draft, column) } as const

  const amounts = listAmountSizes(column, rows)
  const implausible = amounts.find(({ size }) => size >= IMPLAUSIBLE_AMOUNT)
  if (implausible !== undefined) {
    const smallerUnits = base === 'BTC' ? ['satoshi', 'msat'] : ['wei', 'gwei']
    const text = `"${column.name}" has numbers that are too large for ${base}, such as ${implausible.written}. Choose their unit`
    return { ...question, text, answers: [...smallerUnits, base] }
  }

  // An amount can only be fiat money if its cell has no unit, and if it has no fractions of a cent.
  const withoutUnit = amounts.filter(({ written }) => !/[\p{L}₿]/u.test(written))
  const moneyLike = withoutUnit.filter(({ written }) => !hasManyDecimals(written))
  const isStated = isAssetStated(source, draft)
  const isBaseInHeader = mentionsAsset(column.name, base)
  const minMedian = isStated ? MIN_MONEY_MEDIAN.statedAsset : getMinMedianWithoutAssetColumn(column, withoutUnit)
  const areAllMoneyLike = moneyLike.length === withoutUnit.length
  if (!isBaseInHeader && areAllMoneyLike && computeMedian(withoutUnit.map(({ size }) => size)) >= minMedian) {
    const finding = `"${column.name}" has numbers that look like money, such as ${withoutUnit[0]?.written}`
    return { ...question, text: `${finding}. Confirm that they are ${base}, or choose another column` }
  }

  // `computeMedian` returns the higher of two middle numbers. Negating its input and its result gives the lower one, so that in a
  // sheet with two amounts, the smaller amount is treated as the usual size.
  const usualSize = -computeMedian(amounts.map(({ size }) => -size))
  const factor = isStated || isBaseInHeader ? OUTLIER.factorWithStatedAsset : OUTLIER.factor
  const outliers = moneyLike.filter(({ size }) => size >= OUTLIER.minSize && size > usualSize * factor)
  if (outliers.length === 0) return undefined

  const outlierRows = formatRowNumbers(outliers.map(({ rowIndex }) => rowIndex))
  // If the header mentions the base asset, only an amount with cents is suspicious enough for a question.
  const doubtful = outliers.find(({ written }) => !isBaseInHeader || hasCents(written))
  if (doubtful === undefined) {
    cautions.push(`much larger than the others, but taken as ${base}: ${outlierRows}`)
    return undefined
  }
  const finding = `"${column.name}" has much larger amounts in ${outlierRows}, such as ${doubtful.written}`
  const text = `${finding}. Confirm that they are ${base}, or skip or correct that row with --row`
  const skipRow = `${formatRowKey(doubtful.rowIndex, draft)}=skip`
  return { ...question, text, alternatives: [{ option: 'row', answer: skipRow }] }
}

/** Lists a column's amounts of the base asset, except for those that the user has overridden. */
function listAmountSizes(column: Column, rows: readonly Row[]): readonly AmountSize[] {
  const sizes: AmountSize[] = []
  for (const { index, cells, legs, override } of rows) {
    const leg = legs.find(({ source, isBase, amount }) => source.column === column && isBase && amount !== '')
    if (leg === undefined || override?.amount !== undefined) continue
    const written = formatCell(cells[column.index])
    sizes.push({ rowIndex: index, written, size: Math.abs(Number(leg.amount)), isAssumed: leg.isAssumed })
  }
  return sizes
}

/** Returns the limit from {@link MIN_MONEY_MEDIAN} that applies when no asset column states the asset. */
function getMinMedianWithoutAssetColumn(column: Column, amounts: readonly AmountSize[]): number {
  const areAllAssumed = amounts.every(({ isAssumed }) => isAssumed)
  const lookLikeCents = areAllAssumed && mostCellsMatch(column, (cell) => hasCents(formatCell(cell)))
  return lookLikeCents ? MIN_MONEY_MEDIAN.centsWithoutAsset : MIN_MONEY_MEDIAN.default
}

/** Whether a number has exactly two decimals. */
function hasCents(written: string): boolean {
  return /[.,]\d\d\D*$/.test(written)
}

/** Whether a number has three or more decimals. It returns false for `1,250`, whose comma may be a thousands separator. */
function hasManyDecimals(written: string): boolean {
  const mayBeThousands = /^\D*\d{1,3}[.,]\d{3}\D*$/.test(written)
  return /[.,]\d{3,}\D*$/.test(written) && !mayBeThousands
}

/** Whether an amount column has an asset column that really refers to these amounts, and not to something else in the row. */
function isAssetStated({ column, asset }: AmountColumn, { columns }: MappingDraft): boolean {
  if (asset === undefined) return false

  // The asset column may instead specify how someone paid a total that is in another currency.
  const isPaymentMethod = HEADERS.method.test(asset.normalizedName) && !HEADERS.method.test(column.normalizedName)
  // The total of a trade is in the pair's quote currency.
  const isTradeTotal = /pair|market/.test(asset.normalizedName) && /total|value|cost|funds/.test(column.normalizedName)
  const rightNeighbor = columns.find(({ index }) => index === column.index + 1)
  const isFollowedByOtherCurrency = rightNeighbor !== asset && isCurrency(formatCell(rightNeighbor?.cells[0]?.cell))
  return !isPaymentMethod && !isTradeTotal && !isFollowedByOtherCurrency
}
