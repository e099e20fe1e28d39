import type { DateOrder } from '../cells/dates.ts'
import type { DecimalMark } from '../cells/decimals.ts'

/**
 * A mapping specifies how to read one table of payments: which columns contain the times and amounts, and which rows are payments.
 * The table and its mapping fully determine the payments.
 *
 * A mapping is plain data. `--save-mapping` and proofs of payments store these fields as they are, so their names are part of a
 * file format. docs/payments.md describes it for users.
 *
 * Columns are identified by their header, or as `column C` if the header is missing or not unique.
 */
export interface Mapping {
  /** The exchange or wallet, such as `Kraken`, if the mapping started from the built-in description of its export. */
  readonly export?: string | undefined
  /** The file and sheet for which the mapping was made. They are only used to choose between mappings with the same header. */
  readonly file?: string | undefined
  readonly sheet?: string | undefined
  /** The number of the header row, starting at 1, or 0 if there is none. */
  readonly headerRow: number
  /** The cells of the header row. A saved mapping applies to tables that have this row, wherever it is. */
  readonly header?: readonly string[] | undefined
  /** The column with each payment's date, and usually its time of day. */
  readonly time: string
  /** A separate column with the time of day. */
  readonly clock?: string | undefined
  /** A separate column with each row's time zone. */
  readonly zoneColumn?: string | undefined
  /** The time zone that the file states, for example in a header. When times are read, it takes precedence over `timeZone`. */
  readonly fileTimeZone?: string | undefined
  /** The user's time zone. It applies to times that don't state one, and to the times in the output. */
  readonly timeZone?: string | undefined
  readonly dates?: DateOrder | undefined
  /** Whether a row without a date inherits the date of the row above it. */
  readonly fillDates?: boolean | undefined
  /** Whether Excel swapped day and month in the cells that it recognized as dates. */
  readonly swapDayAndMonth?: boolean | undefined
  readonly rule?: ValuationRule | undefined
  readonly decimal?: 'point' | 'comma' | undefined
  readonly amounts: readonly AmountMapping[]
  /** Whether the user chose to ignore rows that only mention the valued asset, for example as the other side of a trade. */
  readonly ignoreOtherSide?: boolean | undefined
  /** Maps the file's name for an asset to the usual one, for example `ETH2` to `ETH`. */
  readonly aliases: Readonly<Record<string, string>>
  readonly types: readonly TypeMapping[]
  readonly rows: readonly RowOverride[]
}

/** Which price a payment gets: the last price before its time (`moment`), or its day's closing or mean price. */
export const VALUATION_RULES = ['moment', 'close', 'mean'] as const
export type ValuationRule = (typeof VALUATION_RULES)[number]

/**
 * The ways to treat a row: as received (`in`), as sent (`out`), as received or sent depending on its amount's plus or minus sign
 * (`as signed`), or as not being a payment (`skip`).
 */
export const TREATMENTS = ['in', 'out', 'as signed', 'skip'] as const
export type Treatment = (typeof TREATMENTS)[number]

/**
 * The ways to interpret a whole amount column.
 *
 * - `as signed`: the plus and minus signs give the direction, even if no amount is negative.
 * - `out`: every amount is outgoing, with or without a minus sign.
 * - `reversed`: amounts are outgoing, and a negative amount is a refund.
 * - `opposite`: the other side of a trade, which goes in the opposite direction to the first column.
 * - `skip`: the amounts are listed, but not valued.
 */
export const COLUMN_DIRECTIONS = ['as signed', 'out', 'reversed', 'opposite', 'skip'] as const

/** A column that contains amounts. */
export interface AmountMapping {
  readonly column: string
  /** The column with each amount's asset or trading pair. */
  readonly asset?: string | undefined
  /** Whether the pairs in that column start with the quote currency, as in `USD-ETH`. */
  readonly quoteFirst?: boolean | undefined
  /** The unit of plain numbers, such as `ETH` or `wei`. By default it comes from the header or a title. */
  readonly unit?: string | undefined
  readonly direction?: (typeof COLUMN_DIRECTIONS)[number] | undefined
  /** Restricts the column to rows with one of these values in the first type column. */
  readonly onlyTypes?: readonly string[] | undefined
}

/** The ways to derive a row's type when the cell's text isn't used directly. `readTypeValues` explains and implements them. */
export const TYPE_READERS = ['flag', 'keyword', 'address', 'sign', 'balance', 'title'] as const

/** A column that classifies the rows, for example by type or status, and the treatment for each of its values. */
export interface TypeMapping {
  /** The column's header. It is omitted for the `title` reader, which doesn't read a column. */
  readonly column?: string | undefined
  readonly read?: (typeof TYPE_READERS)[number] | undefined
  /** The treatment of each normalized value. If a value is missing or maps to null, the user is asked about it. */
  readonly values: Readonly<Record<string, Treatment | null>>
}

/** The treatments for a single row. `count` treats it as an ordinary row, even if it is hidden or looks like a total or duplicate. */
export const ROW_TREATMENTS = [...TREATMENTS, 'count'] as const

/** A decision about a single row, made by the user or proposed by the program. */
export interface RowOverride {
  /** Starts at 1, as in a spreadsheet. */
  readonly row: number
  /** The row's cells, joined into one string. It lets a saved override find its row again after the row has moved. */
  readonly content?: string | undefined
  /** With null, the row is refused: it gets no price, and is reported until the user decides about it. */
  readonly treat?: (typeof ROW_TREATMENTS)[number] | null | undefined
  /** In whole units of the asset, with a decimal point. Without a sign, the row's type gives the direction. */
  readonly amount?: string | undefined
  readonly time?: string | undefined
  /** Why the program skips or refuses the row. The user's overrides omit this field, which is how they are recognized. */
  readonly reason?: string | undefined
}

/** Converts a mapping's `decimal` setting to the character that it stands for. */
export function getDecimalMark({ decimal }: Pick<Mapping, 'decimal'>): DecimalMark | undefined {
  if (decimal === undefined) return undefined
  return decimal === 'point' ? '.' : ','
}

/** Looks up a key that comes from a user's file. It ignores inherited properties, since the key could be `constructor`. */
export function getOwnProperty<Value>(record: Readonly<Record<string, Value>>, key: string): Value | undefined {
  return Object.hasOwn(record, key) ? record[key] : undefined
}
