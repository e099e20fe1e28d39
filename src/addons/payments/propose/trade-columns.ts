import { isAsset, isQuotedIn, findOtherCurrency, matchAsset } from '../cells/assets.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { isFiatCurrency } from '../cells/currencies.ts'
import { HEADERS, compileTerms } from '../cells/vocabulary.ts'
import { type Column, type Sheet, hasAmounts, mostCellsMatch } from '../files/columns.ts'
import { type CellWithRow, formatCell } from '../files/grid.ts'
import { areAdjacent, isFeeColumn } from './choose-column.ts'

// In a trade such as `LINK, 50, 0.005, ETH`, ETH is only the currency of the price. So a column that contains the base asset, which
// is the asset being valued, is not always the asset column of the amounts.

/** A cell that names another coin, in a row whose amount would otherwise be read as the base asset. */
export interface TradedCoin extends CellWithRow {
  readonly column: Column
}

/** The headers of what is traded. */
const COIN_HEADERS = compileTerms('*asset*, *coin*, *token*, *symbol*, *ticker*, base, crypto*, krypto*, commodity')
/** The headers of the currency of a price or an invoice. */
const QUOTE_HEADERS = compileTerms('quote*, *price*, counter*, invoice*, billing, settle*, total, cost*, value')
/** The headers that may name a coin, a pair, or something else entirely. */
const PRODUCT_HEADERS = compileTerms('market*, instrument*, =product')
/** The headers that say something about an asset other than its name. */
const CATEGORY_HEADERS = compileTerms('type, class, id, standard, category, address, network, chain')
const TOTAL_HEADERS = compileTerms('*total*, cost*, *value*, proceeds, *summe, *wert, gesamt*')
/** Words in such columns that are not the name of a coin. */
const CATEGORIES = compileTerms('spot, margin, future*, otc, crypto*, native, erc*, coin, token, currency')

/** Allows for rounding and fees when a total is compared with a quantity times its price. */
const TOTAL_TOLERANCE = 0.02

/** Looks for signs that the amounts are quantities of another coin, and that `asset` only states the currency of their price. */
export function findTradedCoin(amount: Column, asset: Column, sheet: Sheet): TradedCoin | undefined {
  const { columns, grid, base } = sheet
  if (isPriceOrTotal(amount)) return undefined

  const numeric = columns.filter((column) => column !== amount && isNumeric(column) && !isFeeColumn(column, columns))
  const pricesAndTotals = numeric.filter(
    (column) => isPriceOrTotal(column) && findOtherCurrency(column.name, base) === undefined,
  )
  if (pricesAndTotals.length === 0) return undefined

  const assetRank = rankHeader(asset)
  const isNextToPrice = pricesAndTotals.some((column) => areAdjacent(column, asset))
  // A pair also appears in the rows of a ledger that record its quote currency, so it is only suspicious next to a price.
  const mayBeQuoteOfPair = assetRank === 'quote' || (assetRank === 'neutral' && isNextToPrice)

  for (const column of columns.filter((other) => other !== asset && mayNameCoins(other, columns))) {
    const outranksAsset = isLikelierCoinColumn(column, asset)
    const example = column.cells.find(({ row, cell }) => {
      const text = formatCell(cell)
      const isSuspect = isQuotedIn(text, base) ? mayBeQuoteOfPair : outranksAsset && isOtherCoin(text, column, base)
      const cells = grid.rows[row] ?? []
      if (!isSuspect || !isAsset(formatCell(cells[asset.index]), base)) return false

      const readNumber = ({ index }: Column): number => Math.abs(Number(parseAnyDecimal(cells[index])?.text))
      return !isQuantityTimesPrice(readNumber(amount), numeric, readNumber)
    })
    if (example !== undefined) return { ...example, column }
  }
  return undefined
}

function isPriceOrTotal({ normalizedName }: Column): boolean {
  return HEADERS.price.test(normalizedName) || TOTAL_HEADERS.test(normalizedName)
}

function isNumeric(column: Column): boolean {
  return hasAmounts(column) && mostCellsMatch(column, (cell) => parseAnyDecimal(cell) !== undefined)
}

function mayNameCoins(column: Column, columns: readonly Column[]): boolean {
  const { normalizedName } = column
  const hasAssetHeader = [HEADERS.asset, COIN_HEADERS, PRODUCT_HEADERS].some((terms) => terms.test(normalizedName))
  return hasAssetHeader && !CATEGORY_HEADERS.test(normalizedName) && !isFeeColumn(column, columns)
}

/** From the least to the most likely to be the header of what is traded. */
const RANKS = ['quote', 'neutral', 'coin'] as const

function rankHeader({ normalizedName }: Column): (typeof RANKS)[number] {
  if (QUOTE_HEADERS.test(normalizedName)) return 'quote'
  return COIN_HEADERS.test(normalizedName) ? 'coin' : 'neutral'
}

/** If the headers don't decide it, the order does, because exports list the coin before the currency of its price. */
function isLikelierCoinColumn(column: Column, other: Column): boolean {
  const advantage = RANKS.indexOf(rankHeader(column)) - RANKS.indexOf(rankHeader(other))
  return advantage > 0 || (advantage === 0 && column.index < other.index)
}

function isOtherCoin(text: string, { normalizedName }: Column, base: string): boolean {
  const pattern = PRODUCT_HEADERS.test(normalizedName) ? /^[A-Z][A-Z\d]{1,4}$/ : /^(?=.*\p{L})[\p{L}\d. ()]+$/u
  if (!pattern.test(text) || CATEGORIES.test(text.toLowerCase())) return false
  return !isFiatCurrency(text.toUpperCase()) && matchAsset(text, base) === 'other'
}

/** Whether a row's amount is the trade's total, which really is in the currency of the price. */
function isQuantityTimesPrice(
  amount: number,
  numeric: readonly Column[],
  readNumber: (column: Column) => number,
): boolean {
  const prices = numeric.filter(({ normalizedName }) => HEADERS.price.test(normalizedName))
  const quantities = numeric.filter((column) => !prices.includes(column) && !TOTAL_HEADERS.test(column.normalizedName))
  return prices.some((price) =>
    quantities.some((quantity) => Math.abs((readNumber(quantity) * readNumber(price)) / amount - 1) < TOTAL_TOLERANCE),
  )
}
