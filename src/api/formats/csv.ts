import type { JsonObject } from '../../lib/json.ts'
import { dayFields } from '../schemas/price-schemas.ts'

// The columns of CSV files and spreadsheets. Each column is named after the JSON field that it shows.
export const PRICE_COLUMNS = [
  'observedTime',
  'pair',
  'price',
  'round',
  'id',
  'proposer',
  'signerCount',
  'source',
  'network',
  'lastSignedTime',
  'createdTime',
  'disputed',
] as const
export const ROUND_COLUMNS = ['time', 'pair', 'price', 'round', 'id', 'final', 'median'] as const
export const DAY_COLUMNS: readonly string[] = Object.keys(dayFields)

/**
 * Formats rows as comma-separated values. Null and undefined become empty fields.
 *
 * @see https://www.rfc-editor.org/rfc/rfc4180
 */
export function formatCsv(
  columns: readonly string[],
  rows: readonly JsonObject[],
  { hasHeader = true }: { readonly hasHeader?: boolean } = {},
): string {
  const header = hasHeader ? formatCsvLine(columns) : ''
  const lines = rows.map((row) => formatCsvLine(columns.map((column) => row[column])))
  return header + lines.join('')
}

function formatCsvLine(values: readonly unknown[]): string {
  return `${values.map(formatCsvField).join(',')}\r\n`
}

function formatCsvField(value: unknown): string {
  const field = String((value as string | number | boolean | null | undefined) ?? '')
  // A leading apostrophe stops spreadsheets from evaluating a field as a formula. Only a forged row can contain such a field.
  const looksLikeFormula = /^[=+\-@\t\r\n]/.test(field)
  const safeField = looksLikeFormula ? `'${field}` : field

  const needsQuotes = /[",\r\n]/.test(safeField)
  return needsQuotes ? `"${safeField.replaceAll('"', '""')}"` : safeField
}
