import { Readable } from 'node:stream'
import { csvText } from './csv.ts'
import type { Json } from './json-schema.ts'
import { type ApiRequest, type ApiResponse, XLSX_TYPE, json } from './openapi.ts'
import { LARGEST_PAGE, type Parameters } from './parameters.ts'
import { Problem, badParameter } from './problem.ts'

interface Table {
  /** The member of the JSON that has the rows; part of the name of a spreadsheet. */
  readonly name: string
  /** Of CSV and spreadsheets. */
  readonly columns: readonly string[]
}

interface Page {
  readonly rows: readonly Json[]
  /** The cursor of the next page; null after the last, and undefined in a list without pages. */
  readonly next?: string | null
  /** Further members of the JSON. */
  readonly others?: Json
}

const CSV_TYPE = 'text/csv; charset=utf-8'

/** Lists of any length: each can keep the database busy for minutes. */
const DOWNLOADS_LIMIT = 4

/** Lists in the requested format. */
export class ListResponses {
  #downloads = 0

  /**
   * A page of a list; the header Link has the next one, relative to the request. A spreadsheet has all pages, and so has CSV with
   * a start and without a limit: programs that load it do not read headers.
   */
  async respond(
    { parameters, query }: ApiRequest,
    { name, columns }: Table,
    read: (parameters: Parameters) => Promise<Page>,
  ): Promise<ApiResponse> {
    const { format, from, pair, timezone } = parameters
    const isPart = parameters.limit !== undefined || parameters.cursor !== undefined
    if (format === 'xlsx' && isPart) {
      const parameter = parameters.limit === undefined ? 'cursor' : 'limit'
      throw badParameter(parameter, 'a spreadsheet has all rows of the range')
    }
    const isWhole = format === 'xlsx' || (format === 'csv' && from !== undefined && !isPart)
    const page = { ...parameters, ...(isWhole && { limit: LARGEST_PAGE }) }
    // Before the response begins, so that a failure of the database is a 503.
    const first = await read(page)
    const pages = pagesFrom(first, (cursor) => read({ ...page, cursor }))
    if (format === 'xlsx') {
      const { createSpreadsheet } = await import('./spreadsheet.ts')
      const body = this.#download(createSpreadsheet({ columns, rows: rowsOf(pages), timezone }))
      const file = [pair?.toLowerCase(), name].filter((part) => part !== undefined).join('-')
      return { type: XLSX_TYPE, body, headers: { 'content-disposition': `attachment; filename="${file}.xlsx"` } }
    }
    const { rows, next, others } = first
    const response =
      format === 'csv' ? { type: CSV_TYPE, body: csvText(columns, rows) } : json({ ...others, [name]: rows, next })
    if (typeof next !== 'string') return response
    if (isWhole) return { ...response, body: this.#download(Readable.from(csvPages(columns, pages))) }
    const link = new URLSearchParams({ ...query, cursor: next }).toString()
    return { ...response, headers: { link: `<?${link}>; rel="next"` } }
  }

  /** @throws {Problem} 503 when there are too many at once */
  #download(body: Readable): Readable {
    if (this.#downloads >= DOWNLOADS_LIMIT) {
      body.destroy()
      const detail = 'Others are downloading long lists from this node: try again later.'
      throw new Problem(503, { detail, headers: { 'retry-after': '30' } })
    }
    this.#downloads += 1
    return body.once('close', () => (this.#downloads -= 1))
  }
}

async function* pagesFrom(first: Page, readAfter: (cursor: string) => Promise<Page>): AsyncGenerator<Page> {
  for (let page = first; ; page = await readAfter(page.next)) {
    yield page
    if (typeof page.next !== 'string') return
  }
}

async function* rowsOf(pages: AsyncIterable<Page>): AsyncGenerator<Json> {
  for await (const { rows } of pages) yield* rows
}

async function* csvPages(columns: readonly string[], pages: AsyncIterable<Page>): AsyncGenerator<string> {
  let hasHeader = true
  for await (const { rows } of pages) {
    yield csvText(columns, rows, { hasHeader })
    hasHeader = false
  }
}
