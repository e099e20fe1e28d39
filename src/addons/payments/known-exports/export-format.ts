import type { AmountMapping, Treatment, TypeMapping } from '../mapping/mapping.ts'

/**
 * Describes the CSV export of a well-known exchange or wallet. `createExportMapping` turns the description into a mapping, which
 * specifies how to read the file's payments, so that the user doesn't have to answer any questions about such a file.
 *
 * A column is given as a pattern for its header: `*` stands for any text, and `|` separates alternatives.
 */
export interface KnownExport {
  /** The name of the exchange or wallet. */
  readonly program: string
  /** Each layout is a comma-separated list of all columns. A trailing `?` marks a column that some versions of the export omit. */
  readonly layouts: readonly string[]
  /** The column with each payment's time. */
  readonly time: string
  /** Whether the times are in UTC, even if the header doesn't state a time zone. */
  readonly isUtc?: boolean
  /**
   * The column with each transaction's id, followed by the columns that tell apart the accounts that one transaction
   * pays. Rows of two exports are the same payment if these cells, the time and the amount are equal. Without an id,
   * all cells have to be equal.
   */
  readonly id?: readonly string[]
  readonly amounts: readonly KnownAmount[]
  /** Whether outgoing amounts include the fee. */
  readonly includesFee?: boolean
  /** Maps the export's name for an asset to the usual ticker, for example `ETH2` to `ETH`. */
  readonly aliases?: Readonly<Record<string, string>>
  /** The columns that classify the rows by type or status. An entry is ignored if the file doesn't have its column. */
  readonly types: readonly KnownTypes[]
  /**
   * Decides how to treat a row for which the type alone isn't enough. With `treat: null`, the row gets no price until the user
   * decides about it.
   *
   * @param readCell - returns the row's cell in the column with this header
   * @param base - the asset that is being valued, such as `ETH`
   */
  readonly treatRow?: (
    readCell: (header: string) => string,
    base: string,
  ) => { treat: Treatment | null; reason: string } | undefined
  /**
   * Whether a row may have been received, although its type says that it was sent. The user has to decide such a row.
   */
  readonly mayBeReceived?: (readCell: (header: string) => string) => boolean
}

interface KnownAmount extends AmountMapping {
  /** Extracts the asset from the column's header. */
  readonly findUnit?: (header: string) => string
}

/**
 * A type or status column. Each of the following fields is a comma-separated list of the column's values. The user is asked about
 * any value that is not listed.
 *
 * - `in`: the amount was received.
 * - `out`: the amount was sent.
 * - `as signed`: the row is a payment, but this value doesn't determine its direction. The direction comes from another type
 *   column, from the amount's plus or minus sign, or from the amount's column. The term has nothing to do with signatures.
 * - `skip`: the row is not a payment.
 */
interface KnownTypes extends Pick<TypeMapping, 'read'>, Partial<Readonly<Record<Treatment, string>>> {
  readonly column: string
}
