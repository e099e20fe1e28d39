// Every source of a merge is converted to batches of rows in the text format of COPY. The server gets them only as data.

import { CodedError } from '../../lib/errors.ts'

/** The tables that make up a history, in the order of their foreign keys. Triggers rebuild `excluded_statements`. */
export const HISTORY_TABLES = [
  'networks',
  'network_versions',
  'prices',
  'equivocations',
  'signed_days',
  'day_stamps',
  'signer_quiet_periods',
] as const

export type HistoryTable = (typeof HISTORY_TABLES)[number]

/** The tables whose rows have signatures. */
export const SIGNED_TABLES = ['network_versions', 'prices', 'equivocations', 'signed_days', 'day_stamps'] as const

export type SignedTable = (typeof SIGNED_TABLES)[number]

export function isPriceTable(table: HistoryTable): table is 'prices' | 'equivocations' {
  return table === 'prices' || table === 'equivocations'
}

/** The data of release 5.0 and earlier has this column, at this position. Its values were never used. */
export const DROPPED_COLUMN = { table: 'signer_quiet_periods', name: 'since_time', index: 3 } as const

export function isDroppedColumn(table: string, name: string): boolean {
  return table === DROPPED_COLUMN.table && name === DROPPED_COLUMN.name
}

/** The lines of a source are not decoded. In this encoding, each character of a string stands for one byte. */
export const RAW_BYTES = 'latin1'

/** Describes the rows of one table in a source. */
export interface RowLayout {
  readonly table: HistoryTable
  /** Undefined if the source doesn't name its columns. They then count as the first columns of our table. */
  readonly columns: readonly string[] | undefined
  /** Postgres's name for the encoding of the rows, such as `UTF8`. */
  readonly encoding: string
}

export interface SourceRow {
  readonly layout: RowLayout
  /** The row in {@link RAW_BYTES}, without its line break. Undefined if the row is too damaged to convert. */
  readonly line: string | undefined
}

export interface RowBatch {
  readonly layout: RowLayout
  readonly lines: readonly SourceRow['line'][]
}

export type DumpErrorCode =
  | 'cut-off'
  /** The source has no table `prices`. */
  | 'no-prices'
  /** The output of `pg_dumpall` has our tables more than once. */
  | 'several-databases'
  /** The source can't be opened or converted. */
  | 'unreadable'

/** Thrown if a source can't be read at all. */
export class DumpError extends CodedError<DumpErrorCode> {
  override readonly name = 'DumpError'
}

const BATCH_BYTES = 1_000_000

/** Groups consecutive rows that have the same layout object. */
export async function* toBatches(rows: AsyncIterable<SourceRow>): AsyncGenerator<RowBatch> {
  let batch: { readonly layout: RowLayout; readonly lines: SourceRow['line'][] } | undefined
  let size = 0
  for await (const { layout, line } of rows) {
    if (batch?.layout !== layout || size >= BATCH_BYTES) {
      if (batch !== undefined) yield batch
      batch = { layout, lines: [] }
      size = 0
    }
    batch.lines.push(line)
    size += (line?.length ?? 0) + '\n'.length
  }
  if (batch !== undefined) yield batch
}

/** Yields lines in {@link RAW_BYTES}. They may end as on Windows. */
export async function* splitLines(chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
  let unfinishedLine = ''
  for await (const chunk of chunks) {
    const lines = chunk.toString(RAW_BYTES).split('\n')
    lines[0] = unfinishedLine + lines[0]
    unfinishedLine = lines.pop() ?? ''
    for (const line of lines) yield line.endsWith('\r') ? line.slice(0, -1) : line
  }
  if (unfinishedLine !== '') yield unfinishedLine
}
