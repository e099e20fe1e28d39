import { Readable } from 'node:stream'
import type { ReadableStream } from 'node:stream/web'
import { type CellValue, writeXlsxStream } from 'hucre/xlsx'
import type { JsonObject } from '../../lib/json.ts'

/** How the columns of csv.ts that are text in JSON become cells; the others are what they are in JSON. */
const TIME = { width: 20, numFmt: 'yyyy-mm-dd hh:mm:ss', read: (text: string) => new Date(text) }
const DAY = { ...TIME, width: 12, numFmt: 'yyyy-mm-dd' }
const PRICE = { width: 14, numFmt: '0.0###############', read: Number }
const KINDS: Readonly<Record<string, typeof TIME | typeof PRICE>> = {
  ...Object.fromEntries(['at', 'time', 'observedTime', 'lastSignedTime', 'createdTime'].map((name) => [name, TIME])),
  ...Object.fromEntries(['price', 'median', 'open', 'high', 'low', 'close', 'mean'].map((name) => [name, PRICE])),
  day: DAY,
}

interface Spreadsheet {
  readonly columns: readonly string[]
  readonly rows: AsyncIterable<JsonObject> | Iterable<JsonObject>
  /** Of days. Excel knows no time zones, so the headings name them. @default 'UTC' */
  readonly timezone?: string | undefined
}

/**
 * An Excel workbook (.xlsx) with numbers and dates, which programs show in the format of their language. Rows are read as
 * fast as the result is, so that it can have any length. Text is never evaluated.
 */
export function createSpreadsheet({ columns, rows, timezone = 'UTC' }: Spreadsheet): Readable {
  async function* cells(): AsyncGenerator<CellValue[]> {
    for await (const row of rows) {
      yield columns.map((column) => {
        const value = row[column] as CellValue
        return typeof value === 'string' ? (KINDS[column]?.read(value) ?? value) : value
      })
    }
  }
  const described = columns.map((column) => {
    // A cell that is too long for its column is cut: ETH-US.
    const { read, width = 12, ...format } = KINDS[column] ?? {}
    const header = read === TIME.read ? `${column} (${column === 'day' ? timezone : 'UTC'})` : column
    return { header, width: Math.max(width, header.length + 2), ...format }
  })
  const stream = writeXlsxStream(cells(), { name: 'prices', columns: described, freezePane: { rows: 1 } })
  return Readable.fromWeb(stream as ReadableStream)
}
