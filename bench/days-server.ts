// A stand-in for a node with a long history of signed days. A real node would need minutes to sign and verify a year of rows.

import { createServer } from 'node:http'
import { toProvedPriceJson } from '../src/api/formats/price-json.ts'
import { getSecp256k1 } from '../src/core/keys/load-secp256k1.ts'
import { DAY_MS } from '../src/lib/time.ts'
import { DAY_INDEX_PATH, type DayIndex, getDayFilePath, getAncestorIds } from '../src/protocol/days/day-files.ts'
import { type DayNumber, computeRecordsPath } from '../src/protocol/days/day-record.ts'
import { toHex } from '../src/protocol/hex.ts'
import { INTERVAL_MS, attestBy, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { createArchiveFiles, createSampleDays } from '../test/helpers/db/verify/sample-archive.ts'
import { type HttpServer, startListening } from '../src/lib/http/http-server.ts'
import { HOST } from './node-process.ts'

export const SIGNERS = testSigners(4)
export const SETTINGS = { network: statement().network, intervalMs: INTERVAL_MS }
export const PAIR = 'ETH-USD'
export const attest = attestBy(getSecp256k1().curve)

/** The maximum number of days in one response of `/v1/rounds/signed`. */
const MAX_DAYS_PER_PAGE = 34

export type SampleDays = ReturnType<typeof createSampleDays>

/** Creates `count` signed days that end with yesterday. */
export function createRecentDays(count: number): SampleDays {
  const today = Math.floor(Date.now() / DAY_MS)
  return createSampleDays({ first: today - count, count, proposers: SIGNERS, signers: SIGNERS })
}

export interface DaysServer extends HttpServer {
  /** The path of every request so far. */
  readonly requestedPaths: readonly string[]
}

/** Serves recent signed days, both as static files and through `/v1/rounds/signed`, which older clients use. */
export async function serveSignedDays(count: number): Promise<DaysServer> {
  const files = createArchiveFiles(createRecentDays(count))
  const renderPage = createPageRenderer(files)
  const latestPrices = renderLatestPrices()
  const renderBody = ({ pathname, searchParams }: URL): string | undefined => {
    if (pathname === '/v1/rounds/signed') return renderPage(searchParams)
    if (pathname === '/v1/prices') return latestPrices
    return files.get(pathname.slice(1))
  }

  const requestedPaths: string[] = []
  const server = createServer((request, response) => {
    const url = new URL(request.url ?? '', 'http://node')
    requestedPaths.push(url.pathname)
    const body = renderBody(url)
    response.writeHead(body === undefined ? 404 : 200, { 'cache-control': 'public, max-age=60' })
    response.end(body)
  })
  const listening = await startListening(server, 'the server of signed days', { host: HOST, port: 0 })
  return { ...listening, requestedPaths }
}

/** Clients request a recent price to learn the length of the rounds. */
function renderLatestPrices(): string {
  const observedAt = Math.floor(Date.now() / INTERVAL_MS) * INTERVAL_MS
  const price = toProvedPriceJson({
    attestation: attest(statement({ observedAt }), ...SIGNERS),
    excluded: false,
    lastSignedAtMs: observedAt,
    createdAtMs: observedAt,
  })
  return JSON.stringify({ prices: [price], next: null })
}

/**
 * Returns a function that renders one page of `/v1/rounds/signed` from the files of an archive. It concatenates JSON strings
 * instead of parsing them, so that the server takes little CPU time away from the client that is being measured.
 */
function createPageRenderer(files: ReadonlyMap<string, string>): (query: URLSearchParams) => string {
  const index = JSON.parse(files.get(DAY_INDEX_PATH) ?? '') as DayIndex
  const recordIds = getAncestorIds(index)
  const daysNewestFirst = (Object.keys(index.days).map(Number) as DayNumber[]).toReversed()

  const renderDay = (day: DayNumber): string => {
    // A day's record either has signatures of its own, or is proven by a Merkle path to the first record in `index.signed`.
    const signedIndex = index.signed.findIndex(({ record }) => record.day === day)
    const isSignedItself = signedIndex !== -1
    const signedBy = isSignedItself ? signedIndex : 0
    const recordId = index.days[day] as (typeof recordIds)[number]
    const historyPath = isSignedItself ? [] : computeRecordsPath(recordIds, recordId).map(toHex)
    const proofFields = `"historyPath":${JSON.stringify(historyPath)},"signedBy":${signedBy}`
    const fileWithoutOpeningBrace = files.get(getDayFilePath(PAIR, day, SETTINGS.network))?.slice(1)
    return `{${proofFields},${fileWithoutOpeningBrace}`
  }

  return (query) => {
    const fromDay = Date.parse(query.get('from') ?? '') / DAY_MS
    const toDay = Date.parse(query.get('to') ?? '') / DAY_MS
    const cursorDay = Number(query.get('cursor') ?? Infinity)
    const matchingDays = daysNewestFirst.filter((day) => day + 1 > fromDay && day < Math.min(toDay, cursorDay))

    const page = matchingDays.slice(0, Math.min(MAX_DAYS_PER_PAGE, Number(query.get('limit'))))
    const next = page.length < matchingDays.length ? `"${page.at(-1)}"` : 'null'
    return `{"days":[${page.map(renderDay).join()}],"signed":${JSON.stringify(index.signed)},"next":${next}}`
  }
}
