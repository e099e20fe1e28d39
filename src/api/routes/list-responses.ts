/** Pagination and output formats for the routes that return lists. */
import { Readable } from 'node:stream'
import * as v from 'valibot'
import type { PricePosition, RoundPosition } from '../../db/read/price-reader.ts'
import type { JsonObject } from '../../lib/json.ts'
import { MAX_DATE_MS, tryParseJson } from '../../lib/text.ts'
import { PairSchema, StatementIdSchema } from '../../protocol/json-schemas.ts'
import type { Round } from '../../protocol/statement.ts'
import { formatCsv } from '../formats/csv.ts'
import { EXPECTED_CURSOR, MAX_PAGE_SIZE, type ParameterValues } from '../parameters.ts'
import { HttpProblem, createParameterProblem } from '../problem.ts'
import { type ApiRequest, type ApiResponse, type Route, XLSX_TYPE, createJsonResponse } from '../route.ts'

interface Page {
  readonly rows: readonly JsonObject[]
  /** The cursor of the next page. Null on the last page, and undefined if the list is not paginated. */
  readonly next?: string | null
  /** Fields to add to the JSON response. */
  readonly extraFields?: JsonObject
}

interface List {
  /** The JSON field that contains the rows. It is also part of a spreadsheet's file name. */
  readonly name: string
  /** The columns of CSV files and spreadsheets. */
  readonly columns: readonly string[]
  readonly readPage: (parameters: ParameterValues) => Promise<Page>
}

const CSV_TYPE = 'text/csv; charset=utf-8'

/** A download of a whole list has no size limit, so each one can keep the database busy for minutes. */
const MAX_CONCURRENT_DOWNLOADS = 4

/**
 * Creates handlers that return a list as JSON, as CSV or as a spreadsheet. The handlers share one limit on concurrent downloads.
 *
 * A response normally contains one page, with a Link header for the next. There are two exceptions, which contain all pages: a
 * spreadsheet, and CSV that was requested with `from` but without `limit` or `cursor`. Programs that import CSV don't follow Link
 * headers.
 */
export class ListResponder {
  #activeDownloads = 0

  createHandler(name: List['name'], columns: List['columns'], readPage: List['readPage']): Route['handle'] {
    const list = { name, columns, readPage }
    return (request) => this.#respond(list, request)
  }

  async #respond(list: List, { parameters, query }: ApiRequest): Promise<ApiResponse> {
    const { format = 'json', from, proof } = parameters
    const pagingParameter = (['limit', 'cursor'] as const).find((name) => parameters[name] !== undefined)
    if (format === 'xlsx' && pagingParameter !== undefined) {
      throw createParameterProblem(pagingParameter, 'a spreadsheet always contains all rows in the range')
    }
    if (format !== 'json' && proof === true) throw createParameterProblem('proof', 'only JSON can include proofs')

    const isWholeList = format === 'xlsx' || (format === 'csv' && from !== undefined && pagingParameter === undefined)
    if (isWholeList) return this.#respondWithAllPages(list, parameters)

    const page = await list.readPage(parameters)
    const response = format === 'csv' ? createCsvResponse(list, page) : createJsonPageResponse(list, page)
    if (typeof page.next !== 'string') return response

    // The link is relative to the request, because a reverse proxy may serve the node below a path.
    const nextQuery = new URLSearchParams({ ...query, cursor: page.next }).toString()
    return { ...response, headers: { link: `<?${nextQuery}>; rel="next"` } }
  }

  async #respondWithAllPages(list: List, parameters: ParameterValues): Promise<ApiResponse> {
    const { name, columns, readPage } = list
    const pageParameters = { ...parameters, limit: MAX_PAGE_SIZE }
    // The first page is read before the response starts, so that a database failure can still be reported with status 503.
    const firstPage = await readPage(pageParameters)
    const pages = readAllPages(firstPage, (cursor) => readPage({ ...pageParameters, cursor }))

    if (parameters.format === 'xlsx') {
      const { pair, timezone } = parameters
      const { createSpreadsheet } = await import('../formats/spreadsheet.ts')
      const body = this.#trackDownload(createSpreadsheet({ columns, rows: flattenPages(pages), timezone }))
      const fileName = pair === undefined ? name : `${pair.toLowerCase()}-${name}`
      return { type: XLSX_TYPE, body, headers: { 'content-disposition': `attachment; filename="${fileName}.xlsx"` } }
    }

    const hasMorePages = typeof firstPage.next === 'string'
    if (!hasMorePages) return createCsvResponse(list, firstPage)
    return { type: CSV_TYPE, body: this.#trackDownload(Readable.from(formatCsvPages(columns, pages))) }
  }

  /**
   * Counts a stream as an active download until it closes.
   *
   * @throws {HttpProblem} if too many downloads are active
   */
  #trackDownload(body: Readable): Readable {
    if (this.#activeDownloads >= MAX_CONCURRENT_DOWNLOADS) {
      body.destroy()
      const detail = 'Too many large downloads are in progress on this node: try again later.'
      throw new HttpProblem(503, detail, { headers: { 'retry-after': '30' } })
    }

    this.#activeDownloads += 1
    body.once('close', () => {
      this.#activeDownloads -= 1
    })
    return body
  }
}

function createCsvResponse({ columns }: List, { rows }: Page): ApiResponse {
  return { type: CSV_TYPE, body: formatCsv(columns, rows) }
}

function createJsonPageResponse({ name }: List, { rows, next, extraFields }: Page): ApiResponse {
  return createJsonResponse({ ...extraFields, [name]: rows, next })
}

async function* readAllPages(firstPage: Page, readNextPage: (cursor: string) => Promise<Page>): AsyncGenerator<Page> {
  let page = firstPage
  yield page
  while (typeof page.next === 'string') {
    page = await readNextPage(page.next)
    yield page
  }
}

async function* flattenPages(pages: AsyncIterable<Page>): AsyncGenerator<JsonObject> {
  for await (const { rows } of pages) yield* rows
}

async function* formatCsvPages(columns: readonly string[], pages: AsyncIterable<Page>): AsyncGenerator<string> {
  let hasHeader = true
  for await (const { rows } of pages) {
    yield formatCsv(columns, rows, { hasHeader })
    hasHeader = false
  }
}

// A cursor identifies the last item of its page, so the next page is correct even if rows were inserted in the meantime. It is a
// JSON array in base64url, whose first item says whether it belongs to a list of prices (`p`) or of rounds (`r`).

const CursorNumberSchema = v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(MAX_DATE_MS))
const PriceCursorSchema = v.strictTuple([v.literal('p'), CursorNumberSchema, StatementIdSchema])
const RoundCursorSchema = v.strictTuple([v.literal('r'), CursorNumberSchema, PairSchema])

export function encodePriceCursor({ observedAt, id }: PricePosition): string {
  return encodeCursor(['p', observedAt, id])
}

/** @throws {HttpProblem} if it is not a cursor from a list of prices */
export function decodePriceCursor(cursor: string): PricePosition {
  const [, observedAt, id] = decodeCursor(cursor, PriceCursorSchema)
  return { observedAt, id }
}

export function encodeRoundCursor({ round, pair }: RoundPosition): string {
  return encodeCursor(['r', round, pair])
}

/** @throws {HttpProblem} if it is not a cursor from a list of rounds */
export function decodeRoundCursor(cursor: string): RoundPosition {
  const [, round, pair] = decodeCursor(cursor, RoundCursorSchema)
  return { round: round as Round, pair }
}

function encodeCursor(items: readonly (string | number)[]): string {
  return Buffer.from(JSON.stringify(items)).toString('base64url')
}

function decodeCursor<Items>(cursor: string, schema: v.GenericSchema<unknown, Items>): Items {
  const json = tryParseJson(Buffer.from(cursor, 'base64url').toString())
  const result = v.safeParse(schema, json)
  if (!result.success) throw createParameterProblem('cursor', `it must be ${EXPECTED_CURSOR}`)
  return result.output
}
