import { Readable } from 'node:stream'
import type { PricePosition, RoundPosition } from '../../db/read/price-reader.ts'
import type { JsonObject } from '../../lib/json.ts'
import { MAX_DATE_MS, tryParseJson } from '../../lib/text.ts'
import { type Round, type StatementId, isPair, isStatementId } from '../../protocol/statement.ts'
import { formatCsv } from '../formats/csv.ts'
import { MAX_PAGE_SIZE, EXPECTED_CURSOR, type ParameterValues } from '../parameters.ts'
import { HttpProblem, createParameterProblem } from '../problem.ts'
import { type Route, XLSX_TYPE, createJsonResponse } from '../route.ts'

interface Page {
  readonly rows: readonly JsonObject[]
  /** The cursor of the next page; null after the last, and undefined in a list without pages. */
  readonly next?: string | null
  /** Further members of the JSON. */
  readonly others?: JsonObject
}

const CSV_TYPE = 'text/csv; charset=utf-8'

/** Lists of any length: each can keep the database busy for minutes. */
const MAX_CONCURRENT_DOWNLOADS = 4

/** Lists in the requested format. */
export class ListResponder {
  #downloads = 0

  /**
   * Answers with a page of a list; the header Link has the next one, relative to the request. A spreadsheet has all pages, and so
   * has CSV with a start and without a limit: programs that load it do not read headers.
   *
   * @param name - the member of the JSON that has the rows; part of the name of a spreadsheet
   * @param columns - of CSV and spreadsheets
   */
  createHandler(
    name: string,
    columns: readonly string[],
    read: (parameters: ParameterValues) => Promise<Page>,
  ): Route['handle'] {
    return async ({ parameters, query }) => {
      const { format = 'json', from, pair, timezone, proof } = parameters
      const part = (['limit', 'cursor'] as const).find((each) => parameters[each] !== undefined)
      if (format === 'xlsx' && part !== undefined)
        throw createParameterProblem(part, 'a spreadsheet has all rows of the range')
      if (format !== 'json' && proof === true) throw createParameterProblem('proof', 'only JSON can have proofs')
      const isWhole = format === 'xlsx' || (format === 'csv' && from !== undefined && part === undefined)
      const page = { ...parameters, ...(isWhole && { limit: MAX_PAGE_SIZE }) }
      // Before the response begins, so that a failure of the database is a 503.
      const first = await read(page)
      const pages = pagesFrom(first, (cursor) => read({ ...page, cursor }))
      if (format === 'xlsx') {
        const { createSpreadsheet } = await import('../formats/spreadsheet.ts')
        const body = this.#download(createSpreadsheet({ columns, rows: rowsOf(pages), timezone }))
        const file = pair === undefined ? name : `${pair.toLowerCase()}-${name}`
        return { type: XLSX_TYPE, body, headers: { 'content-disposition': `attachment; filename="${file}.xlsx"` } }
      }
      const { rows, next, others } = first
      const response =
        format === 'csv'
          ? { type: CSV_TYPE, body: formatCsv(columns, rows) }
          : createJsonResponse({ ...others, [name]: rows, next })
      if (typeof next !== 'string') return response
      if (isWhole) return { ...response, body: this.#download(Readable.from(csvPages(columns, pages))) }
      const link = new URLSearchParams({ ...query, cursor: next }).toString()
      return { ...response, headers: { link: `<?${link}>; rel="next"` } }
    }
  }

  /** @throws {HttpProblem} 503 when there are too many at once */
  #download(body: Readable): Readable {
    if (this.#downloads >= MAX_CONCURRENT_DOWNLOADS) {
      body.destroy()
      const detail = 'Others are downloading long lists from this node: try again later.'
      throw new HttpProblem(503, detail, { headers: { 'retry-after': '30' } })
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

async function* rowsOf(pages: AsyncIterable<Page>): AsyncGenerator<JsonObject> {
  for await (const { rows } of pages) yield* rows
}

async function* csvPages(columns: readonly string[], pages: AsyncIterable<Page>): AsyncGenerator<string> {
  let hasHeader = true
  for await (const { rows } of pages) {
    yield formatCsv(columns, rows, { hasHeader })
    hasHeader = false
  }
}

/** A cursor holds the last entry of its page, so that the next page is right whatever was added meanwhile. */
export function encodePriceCursor({ observedAt, id }: PricePosition): string {
  return encode(['p', observedAt, id])
}

/** @throws {HttpProblem} when it is not a cursor of a page of prices */
export function decodePriceCursor(cursor: string): PricePosition {
  const [observedAt, id] = decode(cursor, 'p', isStatementId)
  return { observedAt, id: id as StatementId }
}

export function encodeRoundCursor({ round, pair }: RoundPosition): string {
  return encode(['r', round, pair])
}

/** @throws {HttpProblem} when it is not a cursor of a page of rounds */
export function decodeRoundCursor(cursor: string): RoundPosition {
  const [round, pair] = decode(cursor, 'r', isPair)
  return { round: round as Round, pair }
}

function encode(parts: readonly (string | number)[]): string {
  return Buffer.from(JSON.stringify(parts)).toString('base64url')
}

/** @param isText - whether the last part can be that of such a cursor */
function decode(cursor: string, kind: string, isText: (text: string) => boolean): readonly [number, string] {
  const parts = tryParseJson(Buffer.from(cursor, 'base64url').toString())
  const [found, count, text]: readonly unknown[] = Array.isArray(parts) && parts.length === 3 ? parts : []
  const isCount = typeof count === 'number' && Number.isSafeInteger(count) && count >= 0 && count <= MAX_DATE_MS
  if (found === kind && isCount && typeof text === 'string' && isText(text)) return [count, text]
  throw createParameterProblem('cursor', `it must be ${EXPECTED_CURSOR}`)
}
