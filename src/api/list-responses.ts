import { Readable } from 'node:stream'
import type { PriceMark, RoundMark } from '../db/read/price-reader.ts'
import type { Json } from '../lib/json.ts'
import { DATE_LIMIT_MS, parseJson } from '../lib/text.ts'
import { type Round, type StatementId, isPair, isStatementId } from '../protocol/statement.ts'
import { csvText } from './csv.ts'
import { LARGEST_PAGE, NOT_A_CURSOR, type Parameters } from './parameters.ts'
import { Problem, badParameter } from './problem.ts'
import { type Route, XLSX_TYPE, json } from './route.ts'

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
   * Answers with a page of a list; the header Link has the next one, relative to the request. A spreadsheet has all pages, and so
   * has CSV with a start and without a limit: programs that load it do not read headers.
   *
   * @param name - the member of the JSON that has the rows; part of the name of a spreadsheet
   * @param columns - of CSV and spreadsheets
   */
  handler(name: string, columns: readonly string[], read: (parameters: Parameters) => Promise<Page>): Route['handle'] {
    return async ({ parameters, query }) => {
      const { format = 'json', from, pair, timezone, proof } = parameters
      const part = (['limit', 'cursor'] as const).find((each) => parameters[each] !== undefined)
      if (format === 'xlsx' && part !== undefined) throw badParameter(part, 'a spreadsheet has all rows of the range')
      if (format !== 'json' && proof === true) throw badParameter('proof', 'only JSON can have proofs')
      const isWhole = format === 'xlsx' || (format === 'csv' && from !== undefined && part === undefined)
      const page = { ...parameters, ...(isWhole && { limit: LARGEST_PAGE }) }
      // Before the response begins, so that a failure of the database is a 503.
      const first = await read(page)
      const pages = pagesFrom(first, (cursor) => read({ ...page, cursor }))
      if (format === 'xlsx') {
        const { createSpreadsheet } = await import('./spreadsheet.ts')
        const body = this.#download(createSpreadsheet({ columns, rows: rowsOf(pages), timezone }))
        const file = pair === undefined ? name : `${pair.toLowerCase()}-${name}`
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
  }

  /** @throws {Problem} 503 when there are too many at once */
  #download(body: Readable): Readable {
    if (this.#downloads >= DOWNLOADS_LIMIT) {
      body.destroy()
      const detail = 'Others are downloading long lists from this node: try again later.'
      throw new Problem(503, detail, { headers: { 'retry-after': '30' } })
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

/** A cursor holds the last entry of its page, so that the next page is right whatever was added meanwhile. */
export function priceCursor({ observedAt, id }: PriceMark): string {
  return encode(['p', observedAt, id])
}

/** @throws {Problem} when it is not a cursor of a page of prices */
export function readPriceCursor(cursor: string): PriceMark {
  const [observedAt, id] = decode(cursor, 'p', isStatementId)
  return { observedAt, id: id as StatementId }
}

export function roundCursor({ round, pair }: RoundMark): string {
  return encode(['r', round, pair])
}

/** @throws {Problem} when it is not a cursor of a page of rounds */
export function readRoundCursor(cursor: string): RoundMark {
  const [round, pair] = decode(cursor, 'r', isPair)
  return { round: round as Round, pair }
}

function encode(parts: readonly (string | number)[]): string {
  return Buffer.from(JSON.stringify(parts)).toString('base64url')
}

/** @param isText - whether the last part can be that of such a cursor */
function decode(cursor: string, kind: string, isText: (text: string) => boolean): readonly [number, string] {
  const parts = parseJson(Buffer.from(cursor, 'base64url').toString())
  const [found, count, text]: readonly unknown[] = Array.isArray(parts) && parts.length === 3 ? parts : []
  const isCount = typeof count === 'number' && Number.isSafeInteger(count) && count >= 0 && count <= DATE_LIMIT_MS
  if (found === kind && isCount && typeof text === 'string' && isText(text)) return [count, text]
  throw badParameter('cursor', `it must be ${NOT_A_CURSOR}`)
}
