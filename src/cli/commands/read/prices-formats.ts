import { pipeline } from 'node:stream/promises'
import { PRICE_COLUMNS, ROUND_COLUMNS, formatCsv } from '../../../api/formats/csv.ts'
import { toPriceJson, toRoundPriceJson } from '../../../api/formats/price-json.ts'
import type { CommittedRow, CommittedRound } from '../../../db/read/price-reader.ts'
import type { StoredRow } from '../../../db/write/stored-row.ts'
import type { JsonObject } from '../../../lib/json.ts'
import { shortenId } from '../../../lib/text.ts'
import { formatPrice } from '../../../protocol/price.ts'
import { listSignatures } from '../../../protocol/statement.ts'
import {
  type JsonFlag,
  type TableColumn,
  formatJsonLine,
  layOutTable,
  abbreviateAddress,
  getOutputWidth,
} from '../../output/terminal.ts'
import { writeNewFile } from '../../output/write-files.ts'

export interface FormatFlags extends JsonFlag {
  readonly csv?: boolean
  readonly xlsx?: string
  readonly timezone?: string
}

/** A list of prices, for people and for programs. */
export interface PriceListFormat<Item> {
  /** The columns of files. */
  readonly columns: readonly string[]
  /** Those on a terminal, in this order, with their {@link TableColumn.dropPriority}. */
  readonly terminalColumns: Readonly<Record<string, number>>
  /** The members are the columns. */
  readonly toRow: (item: Item) => JsonObject
  /** What `--json` prints. @default the row */
  readonly toJson?: (item: Item) => object
}

export const ROUND_FORMAT: PriceListFormat<CommittedRound> = {
  columns: [...ROUND_COLUMNS, 'signerCount', 'proposals', 'network'],
  terminalColumns: { time: 0, pair: 0, price: 0, round: 2, signerCount: 5, proposals: 4, final: 3, id: 1, network: 6 },
  toRow(committed) {
    const { statement, signatures } = committed.price.attestation
    const counts = { signerCount: signatures.size, proposals: committed.proposals.length }
    return { ...toRoundPriceJson(committed), ...counts, network: statement.network }
  },
}

export const ROW_FORMAT: PriceListFormat<CommittedRow> = {
  columns: PRICE_COLUMNS,
  terminalColumns: {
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
  toJson: wholeRow,
}

/** A list of rows that have these members. */
export function createRowFormat(columns: readonly string[]): PriceListFormat<JsonObject> {
  // The first columns say what a row is about, and no terminal may hide that a price is not signed.
  const shown = Object.fromEntries(columns.map((name, index) => [name, index < 3 || name === 'origin' ? 0 : index]))
  return { columns, terminalColumns: shown, toRow: (row) => row }
}

/** How many are printed at once. */
const PART = 500

/** Writes items to the requested file, or prints them, no faster than the output is read. @returns whether there are items */
export async function printPriceList<Item>(
  items: AsyncIterable<Item> | Iterable<Item>,
  list: PriceListFormat<Item>,
  flags: FormatFlags,
): Promise<boolean> {
  const { xlsx: name, csv, timezone } = flags
  let count = 0
  async function* rows(): AsyncGenerator<JsonObject> {
    for await (const item of items) {
      count++
      yield list.toRow(item)
    }
  }
  async function* texts(): AsyncGenerator<string> {
    const format = createListFormatter(list, flags)
    const part: Item[] = []
    for await (const item of items) {
      count++
      part.push(item)
      if (part.length === PART) yield format(part.splice(0))
    }
    // CSV has its heading also without rows.
    if (part.length > 0 || csv === true) yield format(part)
  }
  if (name === undefined) {
    await pipeline(texts, process.stdout, { end: false }).catch((error: unknown) => {
      // The reader has closed the output (`| head`), or it cannot be written, which the program reports.
      if (!(error instanceof Error && 'syscall' in error && error.syscall === 'write')) throw error
    })
  } else {
    const { createSpreadsheet } = await import('../../../api/formats/spreadsheet.ts')
    await writeNewFile(name, createSpreadsheet({ columns: list.columns, rows: rows(), timezone }), '--xlsx')
    process.stdout.write(`${name}\n`)
  }
  return count > 0
}

/** Headings that are not the name of the member. */
const HEADINGS: Readonly<Record<string, string>> = {
  observedTime: 'observed',
  createdTime: 'committed',
  signerCount: 'signers',
  closeId: 'close id',
}
const NUMBERS: ReadonlySet<string> = new Set(['price', 'round', 'signerCount', 'proposals'])

/**
 * Returns what turns a list into text, part after part: the first has the heading. Columns of a table only grow from one part to
 * the next, and those for which there was no room stay away.
 *
 * @param options - `width`: columns of the terminal, or Infinity. @default those of the standard output
 */
export function createListFormatter<Item>(
  { columns, terminalColumns: shown, toRow: rowOf, toJson: jsonOf = rowOf }: PriceListFormat<Item>,
  { json, csv, width = getOutputWidth(process.stdout) }: FormatFlags & { readonly width?: number },
): (items: readonly Item[]) => string {
  if (json === true) return (items) => items.map((item) => formatJsonLine(jsonOf(item))).join('')
  let hasHeader = true
  let table: readonly TableColumn<JsonObject>[] = Object.entries(shown).map(([name, dropPriority]) => ({
    header: HEADINGS[name] ?? name,
    align: NUMBERS.has(name) ? 'right' : undefined,
    dropPriority,
    cell: (row) => shortText(row[name]),
  }))
  return (items) => {
    const rows = items.map(rowOf)
    const isFirst = hasHeader
    hasHeader = false
    if (csv === true) return formatCsv(columns, rows, { hasHeader: isFirst })
    const { lines, visibleColumns: next } = layOutTable(table, { rows, width })
    table = next
    return lines
      .slice(isFirst ? 0 : 1)
      .map((line) => `${line}\n`)
      .join('')
  }
}

function shortText(value: unknown): string | null {
  if (typeof value === 'boolean') return value ? 'yes' : 'no'
  const text = [value].join('')
  if (text.startsWith('0x')) return text.length === 42 ? abbreviateAddress(text) : shortenId(text)
  return text.replace(/^(\d{4}-\d\d-\d\d)T(.{8})\.\d+Z$/, '$1 $2Z') || null
}

/** A row with its whole statement and signatures; integers beyond 2^53 are texts. */
function wholeRow({ attestation, lastSignedAtMs, createdAtMs }: StoredRow): object {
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
