import type { AmountMapping, Treatment, TypeMapping } from '../mapping/mapping.ts'

/**
 * Describes the CSV export of a well-known exchange or wallet. `createExportMapping` turns it into a mapping, so that the user
 * doesn't have to answer any questions about such a file.
 *
 * A column is given as a pattern for its header: `*` stands for any text, and `|` separates alternatives.
 */
export interface KnownExport {
  /** The name of the exchange or wallet. */
  readonly program: string
  /** Each layout is a comma-separated list of all columns. A column that ends in `?` is missing in some versions. */
  readonly layouts: readonly string[]
  /** The column with each payment's time. */
  readonly time: string
  /** Whether the times are in UTC although the header may not say so. */
  readonly isUtc?: boolean
  readonly amounts: readonly KnownAmount[]
  readonly aliases?: Readonly<Record<string, string>>
  /** Type columns that a layout doesn't have are ignored. */
  readonly types: readonly KnownTypes[]
  /**
   * Overrides the treatment of a row whose type alone isn't enough to decide it. A null treatment refuses the row.
   *
   * @param readCell - returns the row's cell in the column with this header
   * @param base - the asset that is being valued, such as `ETH`
   */
  readonly treatRow?: (
    readCell: (header: string) => string,
    base: string,
  ) => { treat: Treatment | null; reason: string } | undefined
}

interface KnownAmount extends AmountMapping {
  /** Extracts the asset from the column's header. */
  readonly findUnit?: (header: string) => string
}

/** A type column, with a comma-separated list of its values for each treatment. The user is asked about any other value. */
interface KnownTypes extends Pick<TypeMapping, 'read'>, Partial<Readonly<Record<Treatment, string>>> {
  readonly column: string
}
