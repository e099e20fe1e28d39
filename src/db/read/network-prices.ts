import type { Logger } from '../../lib/logger.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { ConnectionPool } from '../connection/connection-pool.ts'
import { type EarlierLook, PostgresPriceReader, observedAt, readChanges } from './postgres-price-reader.ts'
import { LIST_NETWORKS, MAY_READ_ALL } from './price-reader-sql.ts'
import type * as Prices from './price-reader.ts'
import type { ReaderSource } from './signed-day-reader.ts'

interface ListFilter extends Prices.PriceFilter {
  /** How many at most. @default all */
  readonly limit?: number | undefined
}

/** Without a network, all are read. */
type Source = Omit<ReaderSource, 'network'> & { readonly network: string | undefined }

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
  readonly #source: Source
  readonly #readers = new Map<string, Prices.PriceReader>()

  private constructor(source: Source, networks: readonly string[]) {
    this.#source = source
    this.networks = networks
    this.mayReadAll = source.mayReadAll
    for (const each of networks) if ((source.network ?? each) === each) this.of(each)
  }

  /**
   * @param options - `url`: of a Postgres, and a role that may read. `network`: the only one to read. @default all
   * @throws {TableUnavailableError}
   */
  static async open(
    { logger }: { readonly logger: Logger },
    { url, network }: { readonly url: string; readonly network?: string | undefined },
  ): Promise<NetworkPrices> {
    const pool = new ConnectionPool({ logger }, { url, size: 1, statementTimeoutMs: STATEMENT_TIMEOUT_MS })
    try {
      await pool.requireAllRows()
      const networks = (await pool.query<{ network: string }>(LIST_NETWORKS)).map((row) => row.network)
      const { may } = await pool.one<{ may: boolean }>(MAY_READ_ALL)
      return new NetworkPrices({ logger, pool, network, mayReadAll: may }, networks)
    } catch (error) {
      await pool.close()
      throw error
    }
  }

  /** The rows, newest observed first. */
  rows({ pair, fromMs, toMs, limit = Infinity }: ListFilter): AsyncGenerator<Prices.CommittedRow> {
    const query = { pair, fromMs, toMs, limit: Math.min(limit, PAGE) }
    const read = async function* (reader: Prices.PriceReader): AsyncGenerator<Prices.CommittedRow> {
      let page: Prices.PricePage | undefined
      do {
        page = await reader.prices({ ...query, after: page?.next })
        yield* page.prices
      } while (page.next !== undefined)
    }
    return this.#newestFirst(read, { timeOf: observedAt, limit })
  }

  /** The rounds whose price was observed in that time, newest first. */
  rounds(filter: ListFilter): AsyncGenerator<Prices.CommittedRound> {
    const { pair, fromMs = -Infinity, toMs = Infinity, limit = Infinity } = filter
    const query = { pair, limit: Math.min(limit, PAGE) }
    const read = async function* (reader: Prices.PriceReader): AsyncGenerator<Prices.CommittedRound> {
      let after: Prices.RoundMark | undefined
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
  of(network: string): Prices.PriceReader {
    return getOrInsert(this.#readers, network, () => new PostgresPriceReader({ ...this.#source, network }))
  }

  /** As {@link PostgresPriceReader.changes}, also of networks that are new. */
  async changes(since?: EarlierLook): Promise<Prices.TableChanges> {
    const found = await readChanges(this.#source, since)
    for (const { network } of found.written) this.of(network)
    return found
  }

  /** Those of these ids that the table has, oldest observed first. */
  async pricesOf(ids: readonly StatementId[]): Promise<readonly Prices.CommittedRow[]> {
    const found = await this.#ofAll((reader) => reader.pricesOf(ids))
    return found.toSorted((a, b) => observedAt(a) - observedAt(b))
  }

  /** Those of these rounds that have a price, oldest first. */
  async roundsOf(rounds: readonly Prices.RoundOfNetwork[]): Promise<readonly Prices.CommittedRound[]> {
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
  latest(pair: string | undefined): Promise<readonly Prices.LatestRound[]> {
    return this.#ofAll((reader) => reader.latest({ pair }))
  }

  /** All days of the range, newest first. */
  async days(query: Prices.DayQuery): Promise<readonly (Prices.DailyPrices & { readonly network: string })[]> {
    const found = await this.#ofAll(async (reader, network) =>
      (await reader.days(query)).map((day) => Object.assign({}, day, { network })),
    )
    return found.toSorted((a, b) => (a.day < b.day ? 1 : a.day > b.day ? -1 : 0))
  }

  /** Ends the connection; idempotent. */
  close(): Promise<void> {
    return this.#source.pool.close()
  }

  async #ofAll<T>(read: (reader: Prices.PriceReader, network: string) => Promise<readonly T[]>): Promise<readonly T[]> {
    return (await Promise.all(Array.from(this.#readers, ([network, reader]) => read(reader, network)))).flat()
  }

  /** Merges the lists of all networks, which are in descending order of time. */
  async *#newestFirst<T>(
    read: (reader: Prices.PriceReader) => AsyncGenerator<T>,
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
