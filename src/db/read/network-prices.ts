import type { Logger } from '../../lib/logger.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { ConnectionPool } from '../connection/connection-pool.ts'
import { requireAllRows } from '../connection/row-security.ts'
import { MAY_READ_ALL, findChanges } from './price-reader-sql.ts'
import type {
  CommittedRow,
  CommittedRound,
  DailyPrices,
  LatestRound,
  PriceReader,
  RoundOfNetwork,
  TableChanges,
} from './price-reader.ts'
import { createPostgresPriceReader, readChanges } from './postgres-price-reader.ts'

export interface PriceFilter {
  readonly pair?: string | undefined
  /** Observed at or after, milliseconds since the Unix epoch. */
  readonly fromMs?: number | undefined
  /** Observed before, milliseconds since the Unix epoch. */
  readonly toMs?: number | undefined
  /** How many at most. @default all */
  readonly limit?: number | undefined
}

interface NetworkPricesOptions {
  /** Connection string of a Postgres, and a role that may read. */
  readonly url: string
  /** The only network to read. @default all */
  readonly network?: string | undefined
}

/** How many prices one statement reads. */
const PAGE = 500
/** People at a terminal wait longer than HTTP clients. */
const STATEMENT_TIMEOUT_MS = 60_000

/** Reads the prices of all networks in a database, in pages, so that lists can be of any length. */
export class NetworkPrices {
  /** The names of all networks in the database. */
  readonly networks: readonly string[]
  /** Whether the role may read more than the table `prices`, as rounds need it. */
  readonly mayReadAll: boolean
  readonly #logger: Logger
  readonly #options: NetworkPricesOptions
  readonly #pool: ConnectionPool
  readonly #readers = new Map<string, PriceReader>()

  private constructor(
    { logger, pool }: { readonly logger: Logger; readonly pool: ConnectionPool },
    options: NetworkPricesOptions,
    { networks, mayReadAll }: Pick<NetworkPrices, 'networks' | 'mayReadAll'>,
  ) {
    this.#logger = logger
    this.#pool = pool
    this.#options = options
    this.networks = networks
    this.mayReadAll = mayReadAll
    for (const each of networks) if ((options.network ?? each) === each) this.of(each)
  }

  /** @throws {TableUnavailableError} */
  static async open({ logger }: { readonly logger: Logger }, options: NetworkPricesOptions): Promise<NetworkPrices> {
    const { url } = options
    const pool = new ConnectionPool({ logger }, { url, size: 1, statementTimeoutMs: STATEMENT_TIMEOUT_MS })
    try {
      await requireAllRows(pool, url)
      const found = await pool.query<{ readonly network: string }>(LIST_NETWORKS, [])
      const [rights] = await pool.query<{ readonly may: boolean }>(MAY_READ_ALL, [])
      const facts = { networks: found.map(({ network }) => network), mayReadAll: rights?.may === true }
      return new NetworkPrices({ logger, pool }, options, facts)
    } catch (error) {
      await pool.close()
      throw error
    }
  }

  /** The rows, newest observed first. */
  rows({ pair, fromMs, toMs, limit = Infinity }: PriceFilter): AsyncGenerator<CommittedRow> {
    const query = { pair, fromMs, toMs, limit: Math.min(limit, PAGE) }
    const read = async function* (reader: PriceReader): AsyncGenerator<CommittedRow> {
      let page: Awaited<ReturnType<PriceReader['prices']>> | undefined
      do {
        page = await reader.prices({ ...query, after: page?.next })
        yield* page.prices
      } while (page.next !== undefined)
    }
    return this.#newestFirst(read, { timeOf: observedAt, limit })
  }

  /** The rounds whose price was observed in that time, newest first. */
  rounds({ pair, fromMs = -Infinity, toMs = Infinity, limit = Infinity }: PriceFilter): AsyncGenerator<CommittedRound> {
    const query = { pair, limit: Math.min(limit, PAGE) }
    const read = async function* (reader: PriceReader): AsyncGenerator<CommittedRound> {
      let after: Awaited<ReturnType<PriceReader['rounds']>>['next']
      if (toMs < Infinity) {
        const [newest] = (await reader.prices({ pair, toMs, limit: 1 })).prices
        if (newest === undefined) return
        // No pair comes before the empty one.
        after = { round: newest.attestation.statement.round, pair: '' }
      }
      do {
        const { rounds, next } = await reader.rounds({ ...query, after })
        yield* rounds.filter(({ price }) => observedAt(price) >= fromMs && observedAt(price) < toMs)
        const areOlder = rounds.length > 0 && rounds.every(({ price }) => observedAt(price) < fromMs)
        after = areOlder ? undefined : next
      } while (after !== undefined)
    }
    return this.#newestFirst(read, { timeOf: ({ price }) => observedAt(price), limit })
  }

  /** Reads the prices of one network. */
  of(network: string): PriceReader {
    const known = this.#readers.get(network)
    if (known !== undefined) return known
    const options = { url: this.#options.url, network, sharedPool: this.#pool, mayReadAll: this.mayReadAll }
    const reader = createPostgresPriceReader({ logger: this.#logger }, options)
    this.#readers.set(network, reader)
    return reader
  }

  /** As {@link PriceReader.changes}, also of networks that are new. */
  async changes(since: Parameters<PriceReader['changes']>[0]): Promise<TableChanges> {
    const found = await readChanges(
      (values) => this.#pool.query<TableChanges>(findChanges(this.mayReadAll), [this.#options.network, ...values]),
      since,
    )
    for (const { network } of found.written) this.of(network)
    return found
  }

  /** Those of these ids that the table has, oldest observed first. */
  async pricesOf(ids: readonly StatementId[]): Promise<readonly CommittedRow[]> {
    const found = await this.#ofAll((reader) => reader.pricesOf(ids))
    return found.toSorted((a, b) => observedAt(a) - observedAt(b))
  }

  /** Those of these rounds that have a price, oldest first. */
  async roundsOf(rounds: readonly RoundOfNetwork[]): Promise<readonly CommittedRound[]> {
    const found = await this.#ofAll((reader, network) =>
      reader.roundsOf(rounds.filter((round) => round.network === network)),
    )
    return found.toSorted((a, b) => observedAt(a.price) - observedAt(b.price))
  }

  /** Ids that begin with these lower-case digits, up to three of each network. */
  idsFrom(digits: string): Promise<readonly StatementId[]> {
    return this.#ofAll((reader) => reader.idsFrom(digits))
  }

  /** The newest round of each network and pair. */
  latest(pair: string | undefined): Promise<readonly LatestRound[]> {
    return this.#ofAll((reader) => reader.latest({ pair }))
  }

  /** All days of the range, newest first. */
  async days(
    query: Parameters<PriceReader['days']>[0],
  ): Promise<readonly (DailyPrices & { readonly network: string })[]> {
    const found = await this.#ofAll(async (reader, network) =>
      (await reader.days(query)).map((day) => Object.assign({}, day, { network })),
    )
    return found.toSorted((a, b) => (a.day < b.day ? 1 : a.day > b.day ? -1 : 0))
  }

  /** Ends the connection; idempotent. */
  close(): Promise<void> {
    return this.#pool.close()
  }

  async #ofAll<T>(read: (reader: PriceReader, network: string) => Promise<readonly T[]>): Promise<readonly T[]> {
    return (await Promise.all(Array.from(this.#readers, ([network, reader]) => read(reader, network)))).flat()
  }

  /** Merges the lists of all networks, which are in descending order of time. */
  async *#newestFirst<T>(
    read: (reader: PriceReader) => AsyncGenerator<T>,
    { timeOf, limit }: { readonly timeOf: (item: T) => number; readonly limit: number },
  ): AsyncGenerator<T> {
    const sources = Array.from(this.#readers.values(), read)
    const heads = new Map<AsyncGenerator<T>, T>()
    const advance = async (source: AsyncGenerator<T>): Promise<void> => {
      const { done, value } = await source.next()
      if (done === true) heads.delete(source)
      else heads.set(source, value)
    }
    for (const source of sources) await advance(source)
    for (let count = 1; heads.size > 0; count++) {
      const [source, newest] = [...heads].reduce((a, b) => (timeOf(b[1]) > timeOf(a[1]) ? b : a))
      yield newest
      if (count === limit) return
      await advance(source)
    }
  }
}

function observedAt({ attestation }: CommittedRow): number {
  return attestation.statement.observedAt
}

/** Hops along an index; not from the table `networks`, which not every role may read. */
const LIST_NETWORKS = `
WITH RECURSIVE found AS (
  SELECT min(network) AS network FROM public.prices
  UNION ALL
  SELECT (SELECT min(network) FROM public.prices WHERE prices.network > found.network)
  FROM found
  WHERE found.network IS NOT NULL
)
SELECT network FROM found WHERE network IS NOT NULL`
