import type { DateOrder } from '../cells/dates.ts'

/**
 * A mapping says how to read one table, and is the only input to its valuation besides the table. It is plain data: `--save-mapping`
 * writes these fields as they are, so their names are part of a file format. docs/payments.md describes it for users.
 *
 * Columns are identified by their header, or as `column C` if the header is missing or not unique.
 */
export interface Mapping {
  /** The name of the known export that the mapping started from. */
  readonly export?: string | undefined
  /** The file and sheet for which the mapping was made. They only choose between mappings with the same header. */
  readonly file?: string | undefined
  readonly sheet?: string | undefined
  /** The number of the header row, starting at 1, or 0 if there is none. */
  readonly headerRow: number
  /** The cells of the header row. A saved mapping applies to tables that have this row, wherever it is. */
  readonly header?: readonly string[] | undefined
  readonly time: string
  /** A separate column with the time of day. */
  readonly clock?: string | undefined
  /** A separate column with each row's time zone. */
  readonly zoneColumn?: string | undefined
  /** The time zone that the file states, for example in a header. It takes precedence over `timeZone` for reading. */
  readonly fileTimeZone?: string | undefined
  /** The time zone of times that state none, and of the result. */
  readonly timeZone?: string | undefined
  readonly dates?: DateOrder | undefined
  /** Whether a row without a date has the date of the row above it. */
  readonly fillDates?: boolean | undefined
  /** Whether Excel swapped day and month in the cells that it recognized as dates. */
  readonly swapDayAndMonth?: boolean | undefined
  readonly rule?: ValuationRule | undefined
  readonly decimal?: 'point' | 'comma' | undefined
  readonly amounts: readonly AmountMapping[]
  /** Whether the user confirmed that the asset doesn't count where a row only mentions it. */
  readonly ignoreOtherSide?: boolean | undefined
  /** Maps the file's name for an asset to the usual one, for example `ETH2` to `ETH`. */
  readonly aliases: Readonly<Record<string, string>>
  readonly types: readonly TypeMapping[]
  readonly rows: readonly RowOverride[]
}

/** Which price a payment gets: the last one before its time, or its day's close or mean. */
export const VALUATION_RULES = ['moment', 'close', 'mean'] as const
export type ValuationRule = (typeof VALUATION_RULES)[number]

export const TREATMENTS = ['in', 'out', 'as signed', 'skip'] as const
export type Treatment = (typeof TREATMENTS)[number]

/**
 * - `as signed`: the signs can be trusted, even if no amount is negative.
 * - `out`: every amount is outgoing, with or without a minus sign.
 * - `reversed`: amounts are outgoing, and a negative one came back.
 * - `opposite`: the other side of a trade, which goes in the opposite direction to the first column.
 * - `skip`: the amounts are listed, but not valued.
 */
export const COLUMN_DIRECTIONS = ['as signed', 'out', 'reversed', 'opposite', 'skip'] as const

export interface AmountMapping {
  readonly column: string
  /** The column with each amount's asset or trading pair. */
  readonly asset?: string | undefined
  /** Whether the pairs in that column start with the currency of the price, as in `USD-ETH`. */
  readonly quoteFirst?: boolean | undefined
  /** The unit of plain numbers, such as `ETH` or `wei`. By default it comes from the header or a title. */
  readonly unit?: string | undefined
  readonly direction?: (typeof COLUMN_DIRECTIONS)[number] | undefined
  /** Restricts the column to rows with one of these values in the first type column. */
  readonly onlyTypes?: readonly string[] | undefined
}

/** The ways to derive a value from a row, other than taking a cell as it is. `read-types.ts` implements them. */
export const TYPE_READERS = ['flag', 'keyword', 'address', 'sign', 'balance', 'title'] as const

/** A column that says what a row is, such as its type or status. */
export interface TypeMapping {
  /** Missing for the `title` reader. */
  readonly column?: string | undefined
  readonly read?: (typeof TYPE_READERS)[number] | undefined
  /** The treatment of each normalized value. A value that is missing or null is an open question. */
  readonly values: Readonly<Record<string, Treatment | null>>
}

/** `count` makes a row an ordinary one, even if it is hidden or looks like a total or a duplicate. */
export const ROW_TREATMENTS = [...TREATMENTS, 'count'] as const

export interface RowOverride {
  /** Starts at 1, as in a spreadsheet. */
  readonly row: number
  /** The row's cells. With them, the override follows its row to another position and never applies to a different row. */
  readonly content?: string | undefined
  /** Null refuses the row until the user decides. */
  readonly treat?: (typeof ROW_TREATMENTS)[number] | null | undefined
  /** In whole units of the asset, with a decimal point. Without a sign, the row's type gives the direction. */
  readonly amount?: string | undefined
  readonly time?: string | undefined
  /** Why the row is skipped or refused. */
  readonly reason?: string | undefined
}

/** Looks up a key that comes from a user's file, and may therefore be `constructor` or the like. */
export function getOwnProperty<Value>(record: Readonly<Record<string, Value>>, key: string): Value | undefined {
  return Object.hasOwn(record, key) ? record[key] : undefined
}
