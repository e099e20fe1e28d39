import { findOtherCurrency, isAsset, isCurrency } from '../cells/assets.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { HEADERS, isFeeHeader } from '../cells/vocabulary.ts'
import type { Column } from '../files/columns.ts'
import { type Cell, formatCell } from '../files/grid.ts'
import type { PaymentSheet } from '../mapping/apply-mapping.ts'
import { findNearestColumn } from '../propose/choose-column.ts'

// Finds the currency of the prices or values that a user's sheet already contains.

const DOLLARS = ['USD', 'CAD', 'AUD', 'NZD', 'SGD', 'HKD', 'TWD']
const PESOS = ['MXN', 'ARS', 'CLP', 'COP']

/** The currencies that a symbol or a word can stand for. */
const CODES_BY_NAME: Readonly<Record<string, readonly string[]>> = {
  $: [...DOLLARS, ...PESOS, 'BRL'],
  DOLLAR: DOLLARS,
  DOLLARS,
  '€': ['EUR'],
  EURO: ['EUR'],
  EUROS: ['EUR'],
  '£': ['GBP'],
  '¥': ['JPY', 'CNY'],
  円: ['JPY'],
}

/**
 * Returns a row's currency in upper case, as a code, a symbol or a word. It is empty if the sheet doesn't state one.
 *
 * @param cellUnit - the unit next to the row's number
 */
type CurrencyReader = (cells: readonly Cell[], cellUnit: string) => string

/** A unit in the cell takes precedence over the header, and the header over a currency column. */
export function createCurrencyReader(column: Column, sheet: PaymentSheet): CurrencyReader {
  const headerCurrency = findOtherCurrency(column.name, sheet.base)
  const currencyColumn = findCurrencyColumn(column, sheet)
  return (cells, cellUnit) => {
    const rowCurrency = formatCell(currencyColumn && cells[currencyColumn.index])
    // Many currencies are written with `$`, so a currency column is more precise than that symbol.
    const isAmbiguousDollar = cellUnit === '$' && rowCurrency !== ''
    const written = isAmbiguousDollar ? rowCurrency : cellUnit || headerCurrency || rowCurrency
    return written.toUpperCase()
  }
}

/** Finds the nearest column that states a currency, other than the asset column of the payments themselves. */
function findCurrencyColumn(priceColumn: Column, { columns, amounts }: PaymentSheet): Column | undefined {
  const candidates = columns.filter((column) => {
    const { normalizedName, cells } = column
    if (!HEADERS.asset.test(normalizedName) || isFeeHeader(normalizedName)) return false
    const isNumeric = parseAnyDecimal(cells[0]?.cell) !== undefined
    const isAssetOfAmounts = amounts.some(({ asset, direction }) => asset === column && direction !== 'opposite')
    return !isNumeric && !isAssetOfAmounts
  })
  return findNearestColumn(candidates, priceColumn)
}

/** Whether the result of a {@link CurrencyReader} is a currency, and can't be the one in which a pair is quoted. */
export function isOtherCurrency(written: string, pair: string): boolean {
  const [base = '', quote = ''] = pair.split('-')
  if (!isCurrency(written) || isAsset(written, base) || isAsset(written, quote)) return false
  const codes = CODES_BY_NAME[written] ?? [written]
  return !codes.map(toLedgerCurrency).includes(toLedgerCurrency(quote))
}

/** Ledgers treat USDC and USDT like dollars. */
export function toLedgerCurrency(code: string): string {
  return code.startsWith('USD') ? 'USD' : code
}
