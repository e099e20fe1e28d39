import { Readable } from 'node:stream'
import type { RowReader } from './row-reader.ts'
import { ROW_TABLES, type RawRow, type RowRange, type RowTable } from './row-sql.ts'
import type { InvalidRow } from './validate-row.ts'

export interface VerifiedTables {
  readonly rows: Readonly<Record<RowTable, number>>
  /** Whether more rows clash with others than are listed. */
  readonly areConflictsTruncated: boolean
}

interface VerificationOptions {
  readonly source: RowReader
  /** The false ones among some rows, in their order. */
  readonly validate: (rows: readonly RawRow[]) => Promise<readonly InvalidRow[]>
  readonly range: RowRange
  /** How many pages are validated at once. */
  readonly concurrency: number
  /** Called with every false row, in the order in which they lie; a row that clashes with others, once more at the end. */
  readonly onInvalidRow: (found: InvalidRow) => void
  /** Called with the number of rows that were validated, and their part of the blocks of both tables. */
  readonly onProgress?: (rows: number, part: number) => void
}

/** Half a megabyte and what lies beside it: some hundreds of rows. */
const BLOCKS_PER_PAGE = 64
const MAX_CONFLICTS = 10_000

/**
 * Validates every row of both tables, in constant memory. Of what is added meanwhile, that in new blocks is included.
 *
 * @throws {TableUnavailableError}
 */
export async function verifyTables(options: VerificationOptions): Promise<VerifiedTables> {
  const { source, validate, range, concurrency: ahead, onInvalidRow: onFalse, onProgress } = options
  const rows = { prices: 0, equivocations: 0 }
  // In the order of the pages, whichever thread is the first to be through.
  const validated: AsyncIterable<[Page, readonly InvalidRow[]]> = Readable.from(readPages(options)).map(
    async (page: Page) => [page, await validate(page.rows)],
    { concurrency: ahead },
  )
  for await (const [page, found] of validated) {
    rows[page.table] += page.rows.length
    found.forEach(onFalse)
    onProgress?.(rows.prices + rows.equivocations, page.part)
  }
  const clashes = await source.findConflicts(MAX_CONFLICTS, range)
  clashes.forEach(onFalse)
  return { rows, areConflictsTruncated: clashes.length >= MAX_CONFLICTS }
}

interface Page {
  readonly table: RowTable
  readonly rows: readonly RawRow[]
  readonly part: number
}

async function* readPages({ source, range }: VerificationOptions): AsyncGenerator<Page> {
  let sizes = await source.blocks()
  let blocks = 0
  for (const table of ROW_TABLES) {
    for (let from = 0; from < sizes[table]; from += BLOCKS_PER_PAGE) {
      const to = from + BLOCKS_PER_PAGE
      const rows = await source.read(table, { from, to }, range)
      if (to >= sizes[table]) sizes = await source.blocks()
      blocks += Math.min(to, sizes[table]) - from
      yield { table, rows, part: blocks / (sizes.prices + sizes.equivocations) }
    }
  }
}
