import type { AmountMapping, Treatment, TypeMapping } from '../mapping/mapping.ts'

/**
 * A mapping that ships with the program, in a form that is convenient to write.
 *
 * A column is given as a pattern for its header: `*` stands for any text, and `|` separates alternatives.
 */
export interface KnownExport {
  readonly program: string
  /** Each layout is a comma-separated list of all columns. A column that ends in `?` is missing in some versions. */
  readonly layouts: readonly string[]
  readonly time: string
  /** Whether the times are in UTC although the header may not say so. */
  readonly isUtc?: boolean
  readonly amounts: readonly KnownAmount[]
  readonly aliases?: Readonly<Record<string, string>>
  /** Type columns that a layout doesn't have are ignored. */
  readonly types: readonly KnownTypes[]
  /** Decides rows whose type alone doesn't settle them. A null treatment refuses the row. `readCell` takes a header. */
  readonly treatRow?: (
    readCell: (header: string) => string,
    base: string,
  ) => { treat: Treatment | null; reason: string } | undefined
}

interface KnownAmount extends AmountMapping {
  /** Extracts the asset from the column's header. */
  readonly findUnit?: (header: string) => string
}

/** The closed, comma-separated list of values for each treatment. Any other value causes a question. */
interface KnownTypes extends Pick<TypeMapping, 'read'>, Partial<Readonly<Record<Treatment, string>>> {
  readonly column: string
}
