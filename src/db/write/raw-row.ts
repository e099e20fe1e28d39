/** The form in which rows are read for verification. Every column is converted to text, because its type may have been tampered with. */

/** The tables of signed prices. A second statement from the same proposer for the same pair and round goes into `equivocations`. */
export const ROW_TABLES = ['prices', 'equivocations'] as const

export type RowTable = (typeof ROW_TABLES)[number]

/** Identifies a row in messages. These field names are part of the output of `verify --json`. */
export interface RowLocation {
  readonly table: RowTable
  /** The row's `ctid`, in the form `(block,item)`. Unlike the id, it always exists and is unique. */
  readonly place: string
  readonly id: string | null
}

/** A row as it is stored, without any validation. Every column is a string, and any of them may be null. */
export type RawRow = RowLocation & Readonly<Record<keyof typeof RAW_COLUMNS, string | null>>

// Values are truncated to these lengths. Every valid value is shorter, so this only limits the memory for invalid ones.
const MAX_VALUE_LENGTH = 200
const MAX_SIGN_DATA_LENGTH = 32_768

function sqlText(column: string, maxLength = MAX_VALUE_LENGTH): string {
  return `left(${column}::text, ${maxLength})`
}

/** Converts a timestamp to milliseconds since the Unix epoch. The result may have decimals, or be `Infinity` or `-Infinity`. */
function sqlMilliseconds(column: string): string {
  return `trim_scale(extract(epoch FROM ${column}) * 1000)::text`
}

/** The SQL expression for each field of a {@link RawRow}. */
export const RAW_COLUMNS = {
  id: sqlText('id'),
  price: sqlText('price'),
  firstSigner: sqlText('first_signer'),
  /** The signatures, as JSON. */
  signData: sqlText('sign_data', MAX_SIGN_DATA_LENGTH),
  network: sqlText('network'),
  pair: sqlText('pair'),
  round: sqlText('round'),
  source: sqlText('source'),
  observedMs: sqlMilliseconds('observed_time'),
  signerCount: sqlText('signer_count'),
  lastSignedMs: sqlMilliseconds('lastsigned_time'),
  /** The string `true` if `created_time` is neither null nor infinite. */
  createdFinite: 'isfinite(created_time)::text',
  /** The network's round length from the table `networks`. Null if it has no row there. Duplicate rows are joined with spaces. */
  intervalMs: `(
    SELECT string_agg(trim_scale(interval_seconds * 1000)::text, ' ')
    FROM public.networks
    WHERE networks.network = rows.network
  )`,
}

export function buildSelectRowsSql(table: RowTable): string {
  const columns = Object.entries(RAW_COLUMNS).map(([name, expression]) => `${expression} AS "${name}"`)
  return `SELECT '${table}' AS table, ctid::text AS place, ${columns.join(', ')} FROM public.${table} AS rows`
}

/** Reads the rows of the network $1 in both tables, from round $2 to just before round $3, except for those with the ids $4. */
export const READ_ROWS_OF_ROUNDS_SQL: string = ROW_TABLES.map(
  (table) =>
    `${buildSelectRowsSql(table)} WHERE network = $1 AND round >= $2 AND round < $3 AND id <> ALL ($4::text[])`,
).join(' UNION ALL ')
