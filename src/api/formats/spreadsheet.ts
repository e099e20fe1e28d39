import { Readable } from 'node:stream'
import type { ReadableStream } from 'node:stream/web'
import { type CellValue, writeXlsxStream } from 'hucre/xlsx'
import type { JsonObject } from '../../lib/json.ts'

/** Describes a column that contains strings in JSON, but dates or numbers in a spreadsheet. */
interface ColumnFormat {
  /** In characters. */
  readonly width: number
  /** An Excel number format. */
  readonly numFmt: string
  readonly parse: (text: string) => Date | number
}

const TIME_FORMAT: ColumnFormat = { width: 20, numFmt: 'yyyy-mm-dd hh:mm:ss', parse: (text) => new Date(text) }
const DAY_FORMAT: ColumnFormat = { width: 12, numFmt: 'yyyy-mm-dd', parse: (text) => new Date(text) }
/** A day's mean has all 15 digits that a spreadsheet keeps. In a narrower column, it would appear as `###`. */
const PRICE_FORMAT: ColumnFormat = { width: 20, numFmt: '0.0###############', parse: Number }

/** The formats by column name. A column that is not listed keeps the type that it has in JSON. */
const COLUMN_FORMATS: Readonly<Record<string, ColumnFormat>> = {
  at: TIME_FORMAT,
  time: TIME_FORMAT,
  observedTime: TIME_FORMAT,
  lastSignedTime: TIME_FORMAT,
  createdTime: TIME_FORMAT,
  day: DAY_FORMAT,
  price: PRICE_FORMAT,
  median: PRICE_FORMAT,
  open: PRICE_FORMAT,
  high: PRICE_FORMAT,
  low: PRICE_FORMAT,
  close: PRICE_FORMAT,
  mean: PRICE_FORMAT,
}

/** Excel's default width is too narrow for a pair, and would show `ETH-US`. */
const DEFAULT_COLUMN_WIDTH = 12

interface SpreadsheetOptions {
  readonly columns: readonly string[]
  readonly rows: AsyncIterable<JsonObject> | Iterable<JsonObject>
  /** The time zone of the column `day`, which defaults to UTC. */
  readonly timezone?: string | undefined
}

/**
 * Streams rows as an Excel workbook (.xlsx). Prices and times are real numbers and dates, so spreadsheet programs display them in
 * the user's locale, and text is never evaluated as a formula. Rows are read only as fast as the stream is consumed, so there
 * can be any number of them.
 */
export function createSpreadsheet({ columns, rows, timezone = 'UTC' }: SpreadsheetOptions): Readable {
  async function* generateCells(): AsyncGenerator<CellValue[]> {
    for await (const row of rows) yield columns.map((column) => toCellValue(column, row[column] as CellValue))
  }

  const stream = writeXlsxStream(generateCells(), {
    name: 'prices',
    columns: columns.map((column) => defineColumn(column, timezone)),
    freezePane: { rows: 1 },
  })
  return Readable.fromWeb(stream as ReadableStream)
}

function toCellValue(column: string, value: CellValue): CellValue {
  const format = COLUMN_FORMATS[column]
  return format !== undefined && typeof value === 'string' ? format.parse(value) : value
}

function defineColumn(column: string, timezone: string): { header: string; width: number; numFmt?: string } {
  const format = COLUMN_FORMATS[column]

  // Excel's dates have no time zone, so the header specifies it.
  let header = column
  if (format === TIME_FORMAT) header = `${column} (UTC)`
  if (format === DAY_FORMAT) header = `${column} (${timezone})`

  const width = Math.max(format?.width ?? DEFAULT_COLUMN_WIDTH, header.length + 2)
  return format === undefined ? { header, width } : { header, width, numFmt: format.numFmt }
}
