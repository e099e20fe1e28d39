import type { Logger } from '../../lib/logger.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import type { StatementId } from '../../protocol/statement.ts'
import { ConnectionPool } from '../connection/connection-pool.ts'
import { type PreviousPoll, PostgresPriceReader, getObservedAt, readTableChanges } from './postgres-price-reader.ts'
import { LIST_NETWORKS, CAN_READ_ALL_TABLES } from './price-reader-sql.ts'
import type * as Prices from './price-reader.ts'
import type { ReaderContext } from './signed-day-reader.ts'

interface ListFilter extends Prices.PriceFilter {
  /** How many at most. @default all */
  readonly limit?: number | undefined
}

/** Without a network, all are read. */
type Source = Omit<ReaderContext, 'network'> & { readonly network: string | undefined }

/** How many prices one statement reads. */
const PAGE_SIZE = 500
/** People at a terminal wait longer than HTTP clients. */
const STATEMENT_TIMEOUT_MS = 60_000

/** Reads the prices of all networks in a database, in pages, so that lists can be of any length. */
export class MultiNetworkReader {
  /** The names of all networks in the database. */
  readonly networks: readonly string[]
  /** Whether the role may read more than the table `prices`, as rounds need it. */
  readonly canReadAllTables: boolean
  readonly #source: Source
  readonly #readers = new Map<string, Prices.PriceReader>()

  private constructor(source: Source, networks: readonly string[]) {
    this.#source = source
    this.networks = networks
    this.canReadAllTables = source.canReadAllTables
    for (const each of networks) if ((source.network ?? each) === each) this.getReader(each)
  }

  /**
   * @param options - `url`: of a Postgres, and a role that may read. `network`: the only one to read. @default all
   * @throws {TableUnavailableError}
   */
  static async open(
    { logger }: { readonly logger: Logger },
    { url, network }: { readonly url: string; readonly network?: string | undefined },
  ): Promise<MultiNetworkReader> {
    const pool = new ConnectionPool({ logger }, { url, size: 1, statementTimeoutMs: STATEMENT_TIMEOUT_MS })
    try {
      await pool.requireAllRows()
      const networks = (await pool.query<{ network: string }>(LIST_NETWORKS)).map((row) => row.network)
      const { may } = await pool.queryOne<{ may: boolean }>(CAN_READ_ALL_TABLES)
      return new MultiNetworkReader({ logger, pool, network, canReadAllTables: may }, networks)
    } catch (error) {
      await pool.close()
      throw error
    }
  }

  /** The rows, newest observed first. */
  streamRows({ pair, fromMs, toMs, limit = Infinity }: ListFilter): AsyncGenerator<Prices.CommittedRow> {
    const query = { pair, fromMs, toMs, limit: Math.min(limit, PAGE_SIZE) }
    const read = async function* (reader: Prices.PriceReader): AsyncGenerator<Prices.CommittedRow> {
      let page: Prices.PricePage | undefined
      do {
        page = await reader.listPrices({ ...query, after: page?.next })
        yield* page.prices
      } while (page.next !== undefined)
    }
    return this.#newestFirst(read, { timeOf: getObservedAt, limit })
  }

  /** The rounds whose price was observed in that time, newest first. */
  streamRounds(filter: ListFilter): AsyncGenerator<Prices.CommittedRound> {
    const { pair, fromMs = -Infinity, toMs = Infinity, limit = Infinity } = filter
    const query = { pair, limit: Math.min(limit, PAGE_SIZE) }
    const read = async function* (reader: Prices.PriceReader): AsyncGenerator<Prices.CommittedRound> {
      let after: Prices.RoundPosition | undefined
      if (toMs < Infinity) {
        const [newest] = (await reader.listPrices({ pair, toMs, limit: 1 })).prices
        if (newest === undefined) return
        // No pair comes before the empty one.
        after = { round: newest.attestation.statement.round, pair: '' }
      }
      do {
        const { rounds, next } = await reader.listRounds({ ...query, after })
        yield* rounds.filter(({ price }) => getObservedAt(price) >= fromMs && getObservedAt(price) < toMs)
        const areOlder = rounds.length > 0 && rounds.every(({ price }) => getObservedAt(price) < fromMs)
        after = areOlder ? undefined : next
      } while (after !== undefined)
    }
    return this.#newestFirst(read, { timeOf: ({ price }) => getObservedAt(price), limit })
  }

  /** Reads the prices of one network. */
  getReader(network: string): Prices.PriceReader {
    return getOrInsert(this.#readers, network, () => new PostgresPriceReader({ ...this.#source, network }))
  }

  /** As {@link PostgresPriceReader.readChanges}, also of networks that are new. */
  async readChanges(since?: PreviousPoll): Promise<Prices.TableChanges> {
    const found = await readTableChanges(this.#source, since)
    for (const { network } of found.written) this.getReader(network)
    return found
  }

  /** Those of these ids that the table has, oldest observed first. */
  async getPricesByIds(ids: readonly StatementId[]): Promise<readonly Prices.CommittedRow[]> {
    const found = await this.#ofAll((reader) => reader.getPricesByIds(ids))
    return found.toSorted((a, b) => getObservedAt(a) - getObservedAt(b))
  }

  /** Those of these rounds that have a price, oldest first. */
  async getRounds(rounds: readonly Prices.NetworkRound[]): Promise<readonly Prices.CommittedRound[]> {
    const found = await this.#ofAll((reader, network) =>
      reader.getRounds(rounds.filter((round) => round.network === network)),
    )
    return found.toSorted((a, b) => getObservedAt(a.price) - getObservedAt(b.price))
  }

  /** Ids that begin with these lower-case digits, up to three of each network. */
  findIdsByPrefix(digits: string): Promise<readonly StatementId[]> {
    return this.#ofAll((reader) => reader.findIdsByPrefix(digits))
  }

  /** The newest round of each network and pair. */
  getLatestRounds(pair: string | undefined): Promise<readonly Prices.LatestRound[]> {
    return this.#ofAll((reader) => reader.getLatestRounds({ pair }))
  }

  /** All days of the range, newest first. */
  async listDailyPrices(
    query: Prices.DayQuery,
  ): Promise<readonly (Prices.DailyPrices & { readonly network: string })[]> {
    const found = await this.#ofAll(async (reader, network) =>
      (await reader.listDailyPrices(query)).map((day) => Object.assign({}, day, { network })),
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
