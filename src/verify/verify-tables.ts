import { Readable } from 'node:stream'
import { type FalseRow, describeClash } from './row-fault.ts'
import type { RowReader } from './row-reader.ts'
import { ROW_TABLES, type RawRow, type RowRange, type RowTable } from './rows.ts'

export interface VerificationProgress {
  /** Rows that were validated. */
  readonly rows: number
  /** Blocks of the disk, of both tables. */
  readonly blocks: number
  readonly blocksInAll: number
}

export interface VerificationResult {
  readonly rows: Readonly<Record<RowTable, number>>
  readonly falseRows: number
  /** Whether more rows clash with others than are listed. */
  readonly clashesCut: boolean
}

export interface VerificationOptions {
  readonly source: Pick<RowReader, 'blocks' | 'read' | 'clashes'>
  /** The false ones among some rows, in their order. */
  readonly validate: (rows: readonly RawRow[]) => Promise<readonly FalseRow[]>
  readonly range?: RowRange
  /** How many pages are validated at once. */
  readonly ahead: number
  /** Called with every false row, in the order in which they lie; a row that clashes with others, once more at the end. */
  readonly onFalse: (found: FalseRow) => void
  readonly onProgress?: (progress: VerificationProgress) => void
}

/** Half a megabyte and what lies beside it: some hundreds of rows. */
const BLOCKS_A_PAGE = 64
const MOST_CLASHES = 10_000

/**
 * Validates every row of both tables, in constant memory. Of what is added meanwhile, that in new blocks is included.
 *
 * @throws {TableUnavailableError}
 */
export async function verifyTables(options: VerificationOptions): Promise<VerificationResult> {
  const { source, validate, range = {}, ahead, onFalse, onProgress } = options
  const rows = { prices: 0, equivocations: 0 }
  let falseRows = 0
  const report = (found: readonly FalseRow[]): void => {
    falseRows += found.length
    found.forEach(onFalse)
  }
  // In the order of the pages, whichever thread is the first to be through.
  const validated: AsyncIterable<[Page, readonly FalseRow[]]> = Readable.from(readPages(source, range)).map(
    async (page: Page) => [page, await validate(page.rows)],
    { concurrency: ahead },
  )
  for await (const [{ table, rows: read, ...progress }, found] of validated) {
    rows[table] += read.length
    report(found)
    onProgress?.({ rows: rows.prices + rows.equivocations, ...progress })
  }
  const clashes = await source.clashes(MOST_CLASHES, range)
  report(clashes.map(describeClash))
  return { rows, falseRows, clashesCut: clashes.length >= MOST_CLASHES }
}

interface Page extends Omit<VerificationProgress, 'rows'> {
  readonly table: RowTable
  readonly rows: readonly RawRow[]
}

async function* readPages(source: VerificationOptions['source'], range: RowRange): AsyncGenerator<Page> {
  let sizes = await source.blocks()
  let blocks = 0
  for (const table of ROW_TABLES) {
    for (let from = 0; from < sizes[table]; from += BLOCKS_A_PAGE) {
      const to = from + BLOCKS_A_PAGE
      const rows = await source.read(table, { from, to }, range)
      if (to >= sizes[table]) sizes = await source.blocks()
      blocks += Math.min(to, sizes[table]) - from
      yield { table, rows, blocks, blocksInAll: sizes.prices + sizes.equivocations }
    }
  }
}
