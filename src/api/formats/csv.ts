import type { JsonObject } from '../../lib/json.ts'
import { dayFields } from '../schemas/price-schemas.ts'

/** Columns of prices and of rounds; each is a member of their JSON. */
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

/** Comma-separated values. @see https://www.rfc-editor.org/rfc/rfc4180 */
export function formatCsv(
  columns: readonly string[],
  rows: readonly JsonObject[],
  { hasHeader = true }: { readonly hasHeader?: boolean } = {},
): string {
  // Of null, `join` makes an empty field.
  const lines = rows.map((row) => columns.map((column) => [row[column]].join('')))
  const all = hasHeader ? [columns, ...lines] : lines
  return all.map((fields) => `${fields.map(escapeCsvField).join(',')}\r\n`).join('')
}

/** Spreadsheets evaluate text that begins like a formula, which only a forged row can have: a quote prevents that. */
function escapeCsvField(text: string): string {
  const safe = /^[=+\-@\t\r\n]/.test(text) ? `'${text}` : text
  return /[",\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe
}
