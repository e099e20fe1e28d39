import type { QueryResultRow } from 'pg'
import { getCurrentTimeZoneName } from '../../lib/time.ts'
import type { Address } from '../../protocol/address.ts'
import { selectMedianStatement } from '../../protocol/median-statement.ts'
import { isPriceParseError, parsePrice } from '../../protocol/price.ts'
import type { Round, StatementId } from '../../protocol/statement.ts'
import { ConnectionPool, type PoolComponents } from '../connection/connection-pool.ts'
import { type RowColumns, parseStoredRow } from '../write/stored-row.ts'
import * as sql from './price-reader-sql.ts'
import type * as Prices from './price-reader.ts'
import { type ReaderContext, SignedDayReader } from './signed-day-reader.ts'

// Apart from the connections that write, so that readers do not delay them.
const POOL = { size: 2, maxQueueLength: 96, connectTimeoutMs: 3_000, statementTimeoutMs: 4_000 }

/** A reader with connections of its own. @param options - `url`: of a Postgres; its role needs to read only */
export function createPostgresPriceReader(
  components: PoolComponents,
  { url, network }: { readonly url: string; readonly network: string },
): PostgresPriceReader {
  const pool = new ConnectionPool(components, { url, ...POOL })
  return new PostgresPriceReader({ logger: components.logger, pool, network, canReadAllTables: true })
}

/**
 * Reads the committed prices of one network, with one SQL statement for each call, or two for the prices of rounds. All
 * methods throw a `TableUnavailableError` when the database does not answer.
 */
export class PostgresPriceReader extends SignedDayReader {
  async listPrices({ pair, fromMs, toMs, proposer, after, limit }: Prices.PriceQuery): Promise<Prices.PricePage> {
    // One more than asked for tells whether there is a next page.
    const values = [pair, fromMs, toMs, proposer, after?.observedAt, after?.id, limit + 1]
    const records = await this.query<CommittedColumns>(sql.buildPricesQuery(this.context.canReadAllTables), values)
    const page = records.slice(0, limit)
    const last = records.length > limit ? page.at(-1) : undefined
    return { prices: this.#readable(page), next: last && { observedAt: Number(last.observed_ms), id: last.id } }
  }

  async findPrice(id: StatementId): Promise<Prices.CommittedRow | undefined> {
    return (await this.getPricesByIds([id])).at(0)
  }

  /** Those of these ids that the table has, oldest observed first. */
  async getPricesByIds(ids: readonly StatementId[]): Promise<readonly Prices.CommittedRow[]> {
    return this.#readable(await this.query(sql.buildPricesByIdsQuery(this.context.canReadAllTables), [ids]))
  }

  /** Up to three ids that begin with these lower-case digits, ascending. */
  async findIdsByPrefix(digits: string): Promise<readonly StatementId[]> {
    const found = await this.query<{ id: StatementId }>(sql.FIND_IDS, [digits, ...sql.getPrefixBounds(digits)])
    return found.map(({ id }) => id)
  }

  /** What was written since an earlier look. @param since - @default now */
  readChanges(since?: PreviousPoll): Promise<Prices.TableChanges> {
    return readTableChanges(this.context, since)
  }

  /** Newest first. Rounds without a price are left out, so a page can have fewer than `limit`. */
  async listRounds({ pair, after, limit }: Prices.RoundQuery): Promise<Prices.RoundPage> {
    const records = await this.#askForRounds<RoundRecord>(sql.buildRoundsQuery, [
      pair,
      after?.round,
      after?.pair,
      limit,
    ])
    const last = records.length < limit ? undefined : records.at(-1)
    const next = last && { round: Number(last.round) as Round, pair: last.pair }
    return { rounds: await this.#withPrices(records), next }
  }

  /** Those of these rounds that have a price, oldest first. */
  async getRounds(rounds: readonly Prices.RoundPosition[]): Promise<readonly Prices.CommittedRound[]> {
    const values = [rounds.map(({ pair }) => pair), rounds.map(({ round }) => round)]
    return this.#withPrices(await this.#askForRounds(sql.buildGivenRoundsQuery, values))
  }

  async getPriceAt({ pair, timeMs, maxAgeMs }: Prices.PriceAtTimeQuery): Promise<Prices.PriceAtTime> {
    const [found] = await this.#askForRounds<RoundsAtTimeRecord>(sql.buildRoundsAtTimeQuery, [pair, timeMs])
    const { rounds = [], final = false, future = false, interval_ms: intervalMs = 0 } = found ?? {}
    const near = await this.getRounds(rounds.map((round) => ({ pair, round: Number(round) as Round })))
    const last = near.findLast(({ price }) => getObservedAt(price) <= timeMs)
    const next = near.find(({ price }) => getObservedAt(price) > timeMs)
    const greatestAgeMs = maxAgeMs ?? 2 * Number(intervalMs)
    const isRecent = last !== undefined && !future && timeMs - getObservedAt(last.price) <= greatestAgeMs
    return {
      pair,
      timeMs,
      price: isRecent ? last : undefined,
      isFinal: final,
      isFuture: future,
      maxAgeMs: greatestAgeMs,
      beforeMs: last && getObservedAt(last.price),
      afterMs: next && getObservedAt(next.price),
    }
  }

  /** All days of the range up to today, newest first and then in ascending order of pair. */
  async listDailyPrices({ pair, timezone, hours, from, to }: Prices.DayQuery): Promise<readonly Prices.DailyPrices[]> {
    const days: Prices.DailyPrices[] = []
    let end = to
    do {
      // A year at a time, so that each query is short.
      const values = [getCurrentTimeZoneName(timezone), pair, from, end, ...(hours ?? [])]
      const found = await this.query<Prices.DailyPrices>(hours === undefined ? sql.READ_DAYS : sql.READ_HOURS, values)
      days.push(...found)
      end = found.at(-1)?.day
    } while (end !== undefined && end !== from)
    return days
  }

  /** In ascending order of pair. */
  async getLatestRounds({ pair }: Pick<Prices.PriceFilter, 'pair'>): Promise<readonly Prices.LatestRound[]> {
    const records = await this.#askForRounds<RoundRecord & { rows: readonly CommittedColumns[] }>(
      sql.buildLatestRoundsQuery,
      [pair],
    )
    return records.flatMap((record) => {
      const prices = this.#readable(record.rows)
      const [round] = toCommittedRounds([record], prices)
      return round === undefined ? [] : [{ ...round, prices }]
    })
  }

  /** Ends the connections, also while a query runs; idempotent. Later calls are rejected. */
  close(): Promise<void> {
    return this.context.pool.close()
  }

  /** Runs a query that reports whether rounds are final, in the variant that this database supports. */
  async #askForRounds<R extends QueryResultRow>(
    buildQuery: (hasFinality: boolean) => string,
    values: readonly unknown[],
  ): Promise<R[]> {
    return this.query<R>(buildQuery(await this.canRead('price_finality')), values)
  }

  /** Leaves out invalid rows, which only the owner of the table can write, and reports them. */
  #readable(records: readonly CommittedColumns[]): readonly Prices.CommittedRow[] {
    return records.flatMap((record) => {
      const row = parseStoredRow(record, (message) => this.warnOnce(message))
      return row === undefined ? [] : [{ ...row, excluded: record.excluded }]
    })
  }

  async #withPrices(records: readonly RoundRecord[]): Promise<readonly Prices.CommittedRound[]> {
    const ids = records.flatMap((record) => findMedianId(record) ?? [])
    if (ids.length === 0) return []
    return toCommittedRounds(records, this.#readable(await this.query(sql.buildPricesByIdsQuery(false), [ids])))
  }
}

/** What a look returned, and how many milliseconds ago it was. */
export type PreviousPoll = Pick<Prices.TableChanges, 'nowMs'> & { readonly agoMs: number }

/** @param source - without a network, all are read */
export function readTableChanges(
  {
    pool,
    network,
    canReadAllTables: mayReadAll,
  }: Pick<ReaderContext, 'pool' | 'canReadAllTables'> & { readonly network?: string | undefined },
  since: PreviousPoll | undefined,
): Promise<Prices.TableChanges> {
  return pool.queryOne(sql.buildChangesQuery(mayReadAll), [network, since?.nowMs, Math.ceil(since?.agoMs ?? 0)])
}

export function getObservedAt({ attestation }: Prices.CommittedRow): number {
  return attestation.statement.observedAt
}

/** The columns `committedColumns` of a row. */
interface CommittedColumns extends RowColumns {
  readonly excluded: boolean
}

/** Numbers come as text; median and proposals are null where every row is disputed. */
interface RoundRecord {
  readonly pair: string
  readonly round: string
  readonly final: boolean
  readonly median: string | null
  readonly proposals: readonly ProposalRecord[] | null
}

interface ProposalRecord {
  readonly id: StatementId
  readonly proposer: Address
  readonly price: string
  readonly source: string
}

/** Numbers come as text. */
interface RoundsAtTimeRecord {
  readonly interval_ms: string
  readonly final: boolean
  readonly future: boolean
  readonly rounds: readonly string[]
}

/**
 * The id of the median statement; undefined for a round without valid proposals. The view price_rounds has it, too, but
 * not in databases of earlier versions, and not every role may read it.
 */
function findMedianId({ proposals }: RoundRecord): StatementId | undefined {
  const statements = (proposals ?? []).flatMap(({ id, price: text, source }) => {
    const price = parsePrice(text)
    return isPriceParseError(price) ? [] : [{ id, statement: { price, source } }]
  })
  return selectMedianStatement(statements)?.id
}

/** Leaves out the rounds whose median statement is not among `rows`. */
function toCommittedRounds(
  records: readonly RoundRecord[],
  rows: readonly Prices.CommittedRow[],
): readonly Prices.CommittedRound[] {
  const byId = new Map(rows.map((row) => [row.attestation.id, row]))
  return records.flatMap((record) => {
    const id = findMedianId(record)
    const price = id && byId.get(id)
    const { pair, round, final, median } = record
    if (price === undefined || median === null || record.proposals === null) return []
    const proposals = record.proposals.map(({ proposer, price: text }) => ({ proposer, price: text }))
    return [{ pair, round: Number(round) as Round, median, price, isFinal: final, proposals }]
  })
}
