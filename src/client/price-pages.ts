import { inParallel } from '../lib/async.ts'
import { DataFault } from './price-error.ts'
import { type Query, requestJson, resourceUrl, withRetries } from './request.ts'
import type { Settings } from './settings.ts'

const FIRST_PAGE = 100
const LARGEST_PAGE = 500

/** The statements to read. */
export interface StatementRange {
  /** The oldest round that is needed. @default the newest of the node */
  readonly firstRound?: number | undefined
  /** Only statements that were observed before it, milliseconds since the Unix epoch. */
  readonly endMs?: number | undefined
  /**
   * Whether all of it is needed: each node is waited for as long as it returns pages, and requests that fail after the first
   * one are repeated. @default false
   */
  readonly isRange?: boolean
}

/**
 * Prices of a node with their proofs: first the provisional ones, if they are wanted, so that none is missed that is written
 * meanwhile. Then the written ones, newest first, until all of `firstRound` have come.
 *
 * @throws {DataFault}
 */
export async function* pagesOf(
  node: string,
  { pair, trust, provisional, signal, timeoutMs }: Settings,
  { firstRound, endMs, isRange = false }: StatementRange,
): AsyncGenerator<readonly unknown[], void, undefined> {
  const requestPath = (path: string, query: Query = {}): Promise<unknown> =>
    requestJson(resourceUrl(node, path, query), { signal, timeoutMs })
  const requestPage = (path: string, query: Query): Promise<Page> => requestPath(path, query).then(readPage)
  if (provisional) {
    // Nodes of commit 9c81302 have none.
    const page = await requestPage('v1/prices/provisional', { pair }).catch(() => undefined)
    const needed = page?.prices.filter(({ round }) => !(round < (firstRound ?? 0))) ?? []
    if (needed.length > 0) yield needed
  }

  let oldestNeeded = firstRound
  const readProved = async (query: Query): Promise<Page> => {
    try {
      return await requestPage('v1/prices', { ...query, proof: 'true' })
    } catch (error) {
      if ((error as DataFault).status !== 400) throw error
      // Nodes of commit 9c81302 have no proofs in lists.
      const { prices, next } = await requestPage('v1/prices', query)
      const needed = oldestNeeded ?? prices.at(0)?.round ?? 0
      const prove = async (price: ListedPrice): Promise<ListedPrice> =>
        price.round < needed ? price : ((await requestPath(`v1/prices/${price.id}`)) as ListedPrice)
      return { prices: await inParallel(prices, prove), next }
    }
  }

  const period = { pair, ...(endMs !== undefined && { to: new Date(endMs).toISOString() }) }
  // Usually one round, and a row that shows that it is complete.
  let limit = isRange ? FIRST_PAGE : Math.min(trust.signers.entries.length + 1, LARGEST_PAGE)
  for (let cursor: string | null = ''; cursor !== null;) {
    const position: Query = cursor === '' ? {} : { cursor }
    const page: Page = await withRetries({ signal, isRepeated: () => isRange && cursor !== '' }, (failures) => {
      // It may take too long, or need too many requests.
      if (failures > 0) limit = Math.ceil(limit / 4)
      return readProved({ ...period, limit: String(limit), ...position })
    })
    const [newest, oldest] = [page.prices.at(0), page.prices.at(-1)]
    if (isRange && page.next !== null && 2 * page.prices.length < limit) {
      // Otherwise a node could keep its clients busy for ever.
      throw new DataFault('invalid', 'it returned pages that are not full')
    }
    if (newest === undefined || oldest === undefined) return
    const needed = (oldestNeeded ??= newest.round)
    yield page.prices.filter(({ round }) => !(round < needed))
    if (oldest.round < needed) return
    cursor = page.next
    limit = Math.min(2 * limit, LARGEST_PAGE)
  }
}

/** Its members may be anything: only the proof is verified. */
interface ListedPrice {
  readonly id: string
  readonly round: number
}

interface Page {
  readonly prices: readonly ListedPrice[]
  readonly next: string | null
}

function readPage(json: unknown): Page {
  const { prices, next = null } = (json ?? {}) as Partial<Page>
  if (Array.isArray(prices) && (next === null || typeof next === 'string')) return { prices, next }
  throw new DataFault('invalid', 'it returned no list of prices: is it a gossip-price node?')
}
