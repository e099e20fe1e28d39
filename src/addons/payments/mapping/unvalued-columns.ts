import { formatList } from '../../../lib/text.ts'
import { findOtherCurrency, isAsset, mentionsAsset } from '../cells/assets.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { HEADERS, compileTerms, isFeeHeader } from '../cells/vocabulary.ts'
import { type Column, isNonZero, mostCellsMatch } from '../files/columns.ts'
import { findKnownExport } from '../known-exports/known-exports.ts'
import { getSavedLayout } from './moved-columns.ts'
import type { PaymentSheet } from './apply-mapping.ts'

const INCOME_HEADERS =
  compileTerms(`reward*, interest, tip, tips, bonus*, proceeds, income, earn*, mev, rebate*, royalt*, donation*,
  *zins*, trinkgeld*, *ertrag*`)
/** The headers of numbers that are not amounts, even if they mention an asset or a kind of income. */
const NON_AMOUNT_HEADERS = compileTerms('id, index, number, count, *hash*, *address*, *decimal*, apr, apy, rate')
const FIAT_HEADERS = compileTerms('*fiat*, native, net worth, countervalue, counter value, cost basis')

/**
 * Returns a message that names every other column with amounts, such as fees or tips, or no message if there are none.
 */
export function describeUnvaluedColumns(sheet: PaymentSheet): readonly string[] {
  const columns = findUnvaluedColumns(sheet)
  if (columns.length === 0) return []

  const names = columns.map(({ name }) => `"${name}"`)
  const message = `${formatList(names, Infinity)} ${names.length === 1 ? 'is' : 'are'} neither valued nor deducted`
  if (columns.every(({ normalizedName }) => isFeeHeader(normalizedName))) return [message]
  return [
    `${message}. If a column has separate payments in ${sheet.base}, select it with --amount in another run with only this table`,
  ]
}

function findUnvaluedColumns(sheet: PaymentSheet): readonly Column[] {
  const { columns, time, clock, zone, amounts, others, base, mapping } = sheet
  const known = mapping.export === undefined ? undefined : findKnownExport(getSavedLayout(sheet))?.known
  const valuedAmounts = amounts.filter(({ direction }) => direction !== 'skip')
  const usedColumns = new Set([time, clock, zone, ...valuedAmounts.flatMap(({ column, asset }) => [column, asset])])
  // A row without a main amount may still have income, such as a validator's reward for proposing a block.
  const otherAssetRows = new Set(others.filter(({ kind }) => kind === 'other-asset').map(({ row }) => row))

  return columns.filter((column) => {
    if (usedColumns.has(column)) return false
    if (isFeeHeader(column.normalizedName)) return known?.includesFee !== true && hasAnyAmount(column)
    if (amounts.some((amount) => amount.column === column)) return hasAnyAmount(column)
    // The other numbers in a known export are prices, balances and values.
    if (known !== undefined) return false
    return hasUnvaluedAmounts({ ...column, cells: column.cells.filter(({ row }) => !otherAssetRows.has(row)) }, base)
  })
}

function hasAnyAmount({ cells }: Column): boolean {
  return cells.some(({ cell }) => isNonZero(cell) && parseAnyDecimal(cell) !== undefined)
}

function hasUnvaluedAmounts(column: Column, base: string): boolean {
  const { name, normalizedName } = column
  if (NON_AMOUNT_HEADERS.test(normalizedName)) return false
  const withDigits = { cells: column.cells.filter(({ cell }) => isNonZero(cell)) }
  if (INCOME_HEADERS.test(normalizedName))
    return mostCellsMatch(withDigits, (cell) => parseAnyDecimal(cell) !== undefined)

  if (HEADERS.price.test(normalizedName) || HEADERS.balance.test(normalizedName)) return false
  // Any other column in another currency is the value of the payments.
  if (findOtherCurrency(name, base) !== undefined || FIAT_HEADERS.test(normalizedName)) return false
  const isNamedAsAmount = mentionsAsset(name, base) || HEADERS.amount.test(normalizedName)

  // Under an unknown header, whole numbers are usually ids or counts.
  return withDigits.cells.some(({ cell }) => {
    const number = parseAnyDecimal(cell)
    if (number === undefined) return false
    if (number.unit !== '') return isAsset(number.unit, base)
    return isNamedAsAmount || number.text.includes('.')
  })
}
