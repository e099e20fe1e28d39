// Reads test/vectors/client-calls.json, and simulates its nodes. clients/python/tests/test_calls.py does the same.
import type { PriceOptions } from '../../../src/client/client.d.ts'
import { readRepositoryFile } from '../documents.ts'

export const CALL_VECTORS_PATH = 'test/vectors/client-calls.json'

export interface VectorNode {
  /** The names of the rows at `/v1/prices`, in this order. Without them, the node is an archive. */
  readonly rows?: readonly string[]
  /** The names of the rows at `/v1/prices/provisional`. */
  readonly provisional?: readonly string[]
  /** The response of `/v1/prices/finality`. Without it, the node doesn't serve that route. */
  readonly firstOpenRound?: number
  /** If true, the node lists all of its rows whatever the parameter `to` is. */
  readonly ignoresEnd?: boolean
  /** The number of rows on each page. By default, it is the parameter `limit`. */
  readonly pageSize?: number
  /** The names of the sets of files that the node serves. Later sets replace files of earlier ones, and null removes one. */
  readonly files?: readonly string[]
  /** The path of a file for which the node's first response is HTTP 503. */
  readonly failsOnce?: string
}

export interface CallOutcome {
  /** The prices that the call returns, or the first one that `watchPrices` yields. */
  readonly prices?: readonly string[]
  /** For `dailyPrices`: the open, high, low and close of each day, its number of missing rounds, and whether it is signed. */
  readonly days?: readonly string[]
  /** The code of the error. */
  readonly code?: string
  /** The indexes of the nodes that a successful call reports as invalid. */
  readonly invalidNodes?: readonly number[]
}

export interface CallCase {
  readonly name: string
  readonly call: 'latestPrice' | 'watchPrices' | 'priceAt' | 'prices' | 'dailyPrices'
  /** The arguments between the pair and the options. */
  readonly times?: readonly string[]
  /** These are added to the options of all cases, except that `pin` replaces those. */
  readonly options?: Pick<PriceOptions, 'provisional' | 'maxAgeMs' | 'intervalMs' | 'network' | 'pin'>
  readonly nodes: readonly VectorNode[]
  readonly expected: CallOutcome
}

export interface CallVectors {
  readonly note: string
  /** The time on the client's clock. */
  readonly now: string
  readonly options: { readonly network: string; readonly signers: readonly string[] }
  readonly cases: readonly CallCase[]
  readonly rows: Readonly<Record<string, Readonly<Record<string, unknown>>>>
  readonly files: Readonly<Record<string, Readonly<Record<string, unknown>>>>
}

export function readCallVectors(): CallVectors {
  return JSON.parse(readRepositoryFile(CALL_VECTORS_PATH)) as CallVectors
}

/** Returns a node's response to a request for `http://HOST/PATH`. */
export function respond(vectors: CallVectors, node: VectorNode, { pathname, searchParams }: URL): Response {
  const getRows = (names: readonly string[]): readonly CallVectors['rows'][string][] =>
    names.map((name) => vectors.rows[name] ?? {})

  if (node.firstOpenRound !== undefined && pathname === '/v1/prices/finality') {
    return Response.json({ firstOpenRound: node.firstOpenRound })
  }
  if (node.rows !== undefined && pathname === '/v1/prices/provisional') {
    return Response.json({
      prices: getRows(node.provisional ?? []).map((row) => Object.assign({ provisional: true }, row)),
    })
  }
  if (node.rows !== undefined && pathname === '/v1/prices') {
    const endTime = node.ignoresEnd === true ? null : searchParams.get('to')
    const rows = getRows(node.rows).filter((row) => endTime === null || String(row['observedTime']) < endTime)
    const start = Number(searchParams.get('cursor'))
    const end = start + (node.pageSize ?? Number(searchParams.get('limit')))
    return Response.json({ prices: rows.slice(start, end), next: end < rows.length ? `${end}` : null })
  }

  const files: Readonly<Record<string, unknown>> = Object.assign(
    {},
    ...(node.files ?? []).map((name) => vectors.files[name]),
  )
  const file = files[pathname.slice(1)] ?? undefined
  return file === undefined ? new Response(null, { status: 404 }) : Response.json(file)
}
