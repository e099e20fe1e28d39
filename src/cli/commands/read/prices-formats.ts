/** Prints lists of prices as a table, as CSV or as JSON lines, or writes them to an Excel file. */

import { pipeline } from 'node:stream/promises'
import { PRICE_COLUMNS, ROUND_COLUMNS, formatCsv } from '../../../api/formats/csv.ts'
import { toPriceJson, toRoundPriceJson } from '../../../api/formats/price-json.ts'
import type { CommittedRound, CommittedRow } from '../../../db/read/price-reader.ts'
import type { StoredRow } from '../../../db/write/stored-row.ts'
import type { JsonObject } from '../../../lib/json.ts'
import { shortenId } from '../../../lib/text.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { listSignatures } from '../../../protocol/statement.ts'
import { abbreviateAddress } from '../../output/abbreviate.ts'
import { type JsonFlag, formatJsonLine, getOutputWidth, printLines } from '../../output/terminal.ts'
import { type TextColumn, layOutTextTable } from '../../output/text-table.ts'
import { writeNewFile } from '../../output/write-files.ts'

/** Long lists are formatted and printed in batches of this many items. */
const BATCH_SIZE = 500

/** The first columns of a list identify its rows, so a narrow terminal never drops them. */
const KEY_COLUMN_COUNT = 3

/** Table headers that differ from the field name. */
const HEADERS: Readonly<Record<string, string>> = {
  observedTime: 'observed',
  createdTime: 'committed',
  signerCount: 'signers',
  closeId: 'close id',
}
const RIGHT_ALIGNED_FIELDS: ReadonlySet<string> = new Set(['price', 'round', 'signerCount', 'proposals'])

/** An ISO 8601 time with fractional seconds. */
const ISO_TIME = /^(?<date>\d{4}-\d\d-\d\d)T(?<time>.{8})\.\d+Z$/
/** The length of an Ethereum address: `0x` and 40 hexadecimal digits. */
const ADDRESS_LENGTH = 42

export interface FormatFlags extends JsonFlag {
  readonly csv?: boolean
  /** The name of the Excel file to write. */
  readonly xlsx?: string
  readonly timezone?: string
}

/** Describes how to output one kind of list. */
export interface PriceListFormat<Item> {
  /** The fields for CSV and Excel. */
  readonly columns: readonly string[]
  /**
   * The fields of the terminal table, in order, each with its drop priority. If the table is too wide, the column with the highest
   * priority is dropped first. A column with priority 0 is never dropped.
   */
  readonly dropPriorityByField: Readonly<Record<string, number>>
  /** Returns an object with a field for each column. */
  readonly toRow: (item: Item) => JsonObject
  /** Returns the object that `--json` prints. By default, that is the row. */
  readonly toJson?: (item: Item) => object
}

/** One line per round, with the round's price. */
export const ROUND_FORMAT: PriceListFormat<CommittedRound> = {
  columns: [...ROUND_COLUMNS, 'signerCount', 'proposals', 'network'],
  dropPriorityByField: {
    time: 0,
    pair: 0,
    price: 0,
    round: 2,
    signerCount: 5,
    proposals: 4,
    final: 3,
    id: 1,
    network: 6,
  },
  toRow(round) {
    const { statement, signatures } = round.price.attestation
    return {
      ...toRoundPriceJson(round),
      signerCount: signatures.size,
      proposals: round.proposals.length,
      network: statement.network,
    }
  },
}

/** One line per row of the prices table. That table has a row for each signer's proposal. */
export const ROW_FORMAT: PriceListFormat<CommittedRow> = {
  columns: PRICE_COLUMNS,
  dropPriorityByField: {
    observedTime: 0,
    pair: 0,
    price: 0,
    round: 2,
    proposer: 0,
    signerCount: 1,
    createdTime: 4,
    network: 5,
    id: 3,
  },
  toRow: toPriceJson,
  toJson: toVerifiableJson,
}

/** Creates the format for items that already have a field for each column. A narrow terminal drops columns from the right. */
export function createRowFormat(columns: readonly string[]): PriceListFormat<JsonObject> {
  const dropPriorityByField: Record<string, number> = {}
  for (const [index, name] of columns.entries()) {
    // With `--rpc`, the column `origin` shows which prices are computed rather than signed, so it must always be visible.
    const isEssential = index < KEY_COLUMN_COUNT || name === 'origin'
    dropPriorityByField[name] = isEssential ? 0 : index
  }
  return { columns, dropPriorityByField, toRow: (row) => row }
}

/**
 * Prints a list, or writes it to the file in `--xlsx`. Items are read only as fast as the output is consumed.
 *
 * @returns whether the list had any items
 */
export async function printPriceList<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  format: PriceListFormat<Item>,
  flags: FormatFlags,
): Promise<boolean> {
  if (flags.xlsx === undefined) return printToStdout(items, format, flags)

  let hasItems = false
  async function* generateRows(): AsyncGenerator<JsonObject> {
    for await (const item of items) {
      hasItems = true
      yield format.toRow(item)
    }
  }

  const { createSpreadsheet } = await import('../../../api/formats/spreadsheet.ts')
  const spreadsheet = createSpreadsheet({ columns: format.columns, rows: generateRows(), timezone: flags.timezone })
  await writeNewFile(flags.xlsx, spreadsheet, '--xlsx')
  printLines([flags.xlsx])
  return hasItems
}

async function printToStdout<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  format: PriceListFormat<Item>,
  flags: FormatFlags,
): Promise<boolean> {
  let hasItems = false
  async function* generateText(): AsyncGenerator<string> {
    const formatBatch = createListFormatter(format, flags)
    let batch: Item[] = []
    for await (const item of items) {
      hasItems = true
      batch.push(item)
      if (batch.length < BATCH_SIZE) continue
      yield formatBatch(batch)
      batch = []
    }
    // CSV output has a header even if there are no rows.
    if (batch.length > 0 || flags.csv === true) yield formatBatch(batch)
  }

  try {
    await pipeline(generateText, process.stdout, { end: false })
  } catch (error) {
    // Write errors are ignored here: a closed pipe (`| head`) is harmless, and program.ts reports any other write error.
    const isWriteError = error instanceof Error && 'syscall' in error && error.syscall === 'write'
    if (!isWriteError) throw error
  }
  return hasItems
}

/**
 * Returns a function that formats a list one batch at a time. Only the first batch gets a header. From one batch to the next, the
 * columns of a table can only grow, and a column that was dropped doesn't come back.
 *
 * The option `width` defaults to the width of standard output.
 */
export function createListFormatter<Item>(
  { columns, dropPriorityByField, toRow, toJson = toRow }: PriceListFormat<Item>,
  { json, csv, width = getOutputWidth(process.stdout) }: FormatFlags & { readonly width?: number },
): (items: readonly Item[]) => string {
  if (json === true) return (items) => items.map((item) => formatJsonLine(toJson(item))).join('')

  let isFirstBatch = true
  let tableColumns = createTableColumns(dropPriorityByField)
  return (items) => {
    const rows = items.map(toRow)
    const hasHeader = isFirstBatch
    isFirstBatch = false
    if (csv === true) return formatCsv(columns, rows, { hasHeader })

    const table = layOutTextTable(tableColumns, { rows, width })
    tableColumns = table.visibleColumns
    const lines = hasHeader ? table.lines : table.lines.slice(1)
    return lines.map((line) => `${line}\n`).join('')
  }
}

function createTableColumns(dropPriorityByField: Readonly<Record<string, number>>): readonly TextColumn<JsonObject>[] {
  return Object.entries(dropPriorityByField).map(([field, dropPriority]) => ({
    header: HEADERS[field] ?? field,
    align: RIGHT_ALIGNED_FIELDS.has(field) ? 'right' : undefined,
    dropPriority,
    cell: (row) => formatCell(row[field]),
  }))
}

/** Shortens addresses, ids and times for the table. Returns null if there is no value. */
function formatCell(value: unknown): string | null {
  if (typeof value === 'boolean') return value ? 'yes' : 'no'

  const text = toStringOrEmpty(value)
  if (text === '') return null
  if (text.startsWith('0x')) return text.length === ADDRESS_LENGTH ? abbreviateAddress(text) : shortenId(text)
  return text.replace(ISO_TIME, '$<date> $<time>Z')
}

/** Like `String(value)`, except that null and undefined become an empty string, which is how `join` converts them. */
function toStringOrEmpty(value: unknown): string {
  return [value].join('')
}

/** Returns a row with everything that is needed to verify its signatures. `priceInteger` is a string, because it exceeds 2^53. */
function toVerifiableJson({ attestation, lastSignedAtMs, createdAtMs }: StoredRow): object {
  const { id, statement, signatures } = attestation
  const { network, pair, price, round, observedAt, source, proposer } = statement
  return {
    id,
    network,
    pair,
    price: formatPrice(price),
    priceInteger: `${price}`,
    round,
    observedAt,
    source,
    proposer,
    signatures: listSignatures(signatures),
    lastSignedTime: new Date(lastSignedAtMs).toISOString(),
    createdTime: new Date(createdAtMs).toISOString(),
  }
}
