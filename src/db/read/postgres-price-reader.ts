import type { QueryResultRow } from 'pg'
import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import type { Components } from '../../lib/components.ts'
import { presentTimeZone } from '../../lib/moment.ts'
import type { Address } from '../../protocol/address.ts'
import type { DayNumber, DayRecordId } from '../../protocol/days/day-record.ts'
import { medianStatement } from '../../protocol/median-statement.ts'
import { isPriceTextFault, parsePrice } from '../../protocol/price.ts'
import { type StampSource, findStamps } from '../../protocol/stamps/day-stamps.ts'
import type { Round, StatementId } from '../../protocol/statement.ts'
import { describeDatabase } from '../connection/database-target.ts'
import { ConnectionPool } from '../connection/connection-pool.ts'
import { MAY_READ_DAYS } from '../write/day-sql.ts'
import {
  FIND_IDS,
  FIND_ROUNDS_AT,
  READ_DAYS,
  READ_HOURS,
  READ_LATEST,
  READ_ROUNDS,
  READ_ROUNDS_OF,
  boundsOf,
  findChanges,
  readPrices,
  readPricesOf,
} from './price-reader-sql.ts'
import type { CommittedRow, CommittedRound, DailyPrices, PriceReader, TableChanges } from './price-reader.ts'
import { SignedDayReader } from './signed-day-reader.ts'
import { MAY_READ_STAMPS, READ_HISTORY, READ_STAMP, READ_STAMPED_DAYS } from '../write/stamp-sql.ts'
import { type RowColumns, storedRow } from '../write/stored-row.ts'
import { MAY_READ_VERSIONS, READ_VERSIONS_OF_NETWORK } from '../write/version-sql.ts'

interface PostgresPriceReaderOptions {
  /** Postgres URL; its role needs to read only. */
  readonly url: string
  /** The network whose prices are read. */
  readonly network: string
  /** Connections to use; the caller closes them. @default own ones */
  readonly sharedPool?: ConnectionPool
  /** Whether the role may read more than the table `prices`. Otherwise no row is `excluded`. @default true */
  readonly mayReadAll?: boolean
}

/** Connects with the first call, and again after a connection was lost. */
export interface PostgresPriceReader extends PriceReader {
  /** Ends its own connections, also while a query runs; idempotent. Later calls are rejected. */
  close(): Promise<void>
}

// Apart from the connections that write, so that readers do not delay them.
const POOL_SIZE = 2
const WAITING_LIMIT = 96
const CONNECT_TIMEOUT_MS = 3_000
const STATEMENT_TIMEOUT_MS = 4_000
/** How many invalid rows are logged, each once. */
const REPORTED_LIMIT = 100

export function createPostgresPriceReader(
  components: Pick<Components, 'logger'> & Partial<Pick<Components, 'counters'>>,
  { url, network, sharedPool, mayReadAll = true }: PostgresPriceReaderOptions,
): PostgresPriceReader {
  const database = describeDatabase(url)
  const pool =
    sharedPool ??
    new ConnectionPool(components, {
      url,
      size: POOL_SIZE,
      connectTimeoutMs: CONNECT_TIMEOUT_MS,
      statementTimeoutMs: STATEMENT_TIMEOUT_MS,
    })
  const reported = new Set<string>()

  async function ask<R extends QueryResultRow>(sql: string, values: readonly unknown[]): Promise<R[]> {
    if (pool.waiting >= WAITING_LIMIT) {
      throw new TableUnavailableError('other', `${database} is asked for more than it can answer: ask again later.`)
    }
    return pool.query<R>(sql, [network, ...values])
  }

  const readable = (records: readonly CommittedColumns[]): readonly CommittedRow[] =>
    committedRows(records, reportUnreadable)

  async function pricesOf(ids: readonly StatementId[]): Promise<readonly CommittedRow[]> {
    return readable(await ask<CommittedColumns>(readPricesOf(mayReadAll), [ids]))
  }

  async function committedRounds(records: readonly RoundRecord[]): Promise<readonly CommittedRound[]> {
    const ids = records.flatMap((record) => medianIdOf(record) ?? [])
    const prices = ids.length === 0 ? [] : readable(await ask<CommittedColumns>(readPricesOf(false), [ids]))
    const byId = new Map(prices.map((price) => [price.attestation.id, price]))
    return records.flatMap((record) => committedRound(record, byId) ?? [])
  }

  function reportUnreadable(message: string): void {
    if (reported.size >= REPORTED_LIMIT || reported.has(message)) return
    reported.add(message)
    components.logger.warn(message)
  }

  async function roundsOf(rounds: Parameters<PriceReader['roundsOf']>[0]): Promise<readonly CommittedRound[]> {
    const values = [rounds.map(({ pair }) => pair), rounds.map(({ round }) => round)]
    return committedRounds(await ask<RoundRecord>(READ_ROUNDS_OF, values))
  }

  const rights = new Set<string>()
  /** Asks again until it may: a node migrates its database after it has started. */
  async function may(question: string): Promise<boolean> {
    if (!rights.has(question) && (await pool.query<{ may: boolean }>(question, []))[0]?.may) rights.add(question)
    return rights.has(question)
  }

  const signedDays = new SignedDayReader({ network, ask, onFault: reportUnreadable, mayRead: () => may(MAY_READ_DAYS) })
  const stamps: StampSource = {
    async days() {
      const rows = (await may(MAY_READ_STAMPS)) ? await ask<{ day: DayNumber }>(READ_STAMPED_DAYS, []) : []
      return rows.map(({ day }) => day)
    },
    async read(day) {
      const [row] = (await may(MAY_READ_STAMPS)) ? await ask<{ text: string; token: Buffer }>(READ_STAMP, [day]) : []
      return row && { text: row.text, token: row.token.toString('base64') }
    },
    async history() {
      const rows = await ask<{ day: DayNumber; id: DayRecordId }>(READ_HISTORY, [])
      return Object.fromEntries(rows.map(({ day, id }) => [day, id]))
    },
  }

  return {
    roundsOf,
    stamps,
    dayRecords: (query) => signedDays.records(query),
    signedRounds: (query) => signedDays.rounds(query),
    signedPairs: (days) => signedDays.pairsOf(days),
    versions: async () => ((await may(MAY_READ_VERSIONS)) ? ask(READ_VERSIONS_OF_NETWORK, []) : []),

    async dayProof(price) {
      const proof = await signedDays.proofOf(price)
      const stamp = proof && (await findStamps([proof.record.day], stamps)).get(proof.record.day)
      return proof && stamp ? { ...proof, stamp } : proof
    },

    async prices({ pair, fromMs, toMs, proposer, after, limit }) {
      // One more than asked for tells whether there is a next page.
      const values = [pair, fromMs, toMs, proposer, after?.observedAt, after?.id, limit + 1]
      const records = await ask<CommittedColumns>(readPrices(mayReadAll), values)
      const page = records.slice(0, limit)
      const last = records.length > limit ? page.at(-1) : undefined
      return {
        prices: readable(page),
        next: last && { observedAt: Number(last.observed_ms), id: last.id },
      }
    },

    price: async (id) => (await pricesOf([id])).at(0),
    pricesOf,

    async idsFrom(digits) {
      return (await ask<{ readonly id: StatementId }>(FIND_IDS, [digits, ...boundsOf(digits)])).map(({ id }) => id)
    },

    changes: (since) => readChanges((values) => ask(findChanges(true), values), since),

    async rounds({ pair, after, limit }) {
      const records = await ask<RoundRecord>(READ_ROUNDS, [pair, after?.round, after?.pair, limit])
      const last = records.at(-1)
      return {
        rounds: await committedRounds(records),
        next:
          last === undefined || records.length < limit
            ? undefined
            : { round: Number(last.round) as Round, pair: last.pair },
      }
    },

    async priceAt({ pair, timeMs, maxAgeMs }) {
      const [found] = await ask<MomentRecord>(FIND_ROUNDS_AT, [pair, timeMs])
      const { rounds = [], final = false, future = false, interval_ms: intervalMs = 0 } = found ?? {}
      const near = await roundsOf(rounds.map((round) => ({ pair, round: Number(round) as Round })))
      const last = near.findLast((each) => observedAt(each) <= timeMs)
      const next = near.find((each) => observedAt(each) > timeMs)
      const greatestAgeMs = maxAgeMs ?? 2 * Number(intervalMs)
      const isRecent = last !== undefined && !future && timeMs - observedAt(last) <= greatestAgeMs
      return {
        pair,
        timeMs,
        price: isRecent ? last : undefined,
        isFinal: final,
        isFuture: future,
        maxAgeMs: greatestAgeMs,
        beforeMs: last && observedAt(last),
        afterMs: next && observedAt(next),
      }
    },

    async days({ pair, timezone, hours, from, to }) {
      const days: DailyPrices[] = []
      let end = to
      do {
        // A year at a time, so that each query is short.
        const values = [presentTimeZone(timezone), pair, from, end, ...(hours ?? [])]
        const found = await ask<DailyPrices>(hours === undefined ? READ_DAYS : READ_HOURS, values)
        days.push(...found)
        end = found.at(-1)?.day
      } while (end !== undefined && end !== from)
      return days
    },

    async latest({ pair }) {
      const records = await ask<LatestRecord>(READ_LATEST, [pair])
      return records.flatMap((record) => {
        const prices = readable(record.rows)
        const round = committedRound(record, new Map(prices.map((price) => [price.attestation.id, price])))
        return round === undefined ? [] : [{ ...round, prices }]
      })
    },

    close: async () => (sharedPool === undefined ? pool.close() : undefined),
  }
}

/** @param query - runs `findChanges` with these values after the network */
export async function readChanges(
  query: (values: readonly unknown[]) => Promise<readonly TableChanges[]>,
  since: Parameters<PriceReader['changes']>[0],
): Promise<TableChanges> {
  const [found] = await query([since?.nowMs, Math.ceil(since?.agoMs ?? 0)])
  if (found === undefined) throw new Error('the database returned no line')
  return found
}

/** The columns `committedColumns` of a row. */
interface CommittedColumns extends RowColumns {
  readonly excluded: boolean
}

/** Leaves out invalid rows, which only the owner of the table can write, after calling `onFault` with a message. */
function committedRows(
  records: readonly CommittedColumns[],
  onFault: (message: string) => void,
): readonly CommittedRow[] {
  return records.flatMap((record) => {
    const price = storedRow(record, onFault)
    return price === undefined ? [] : [{ ...price, excluded: record.excluded }]
  })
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
interface MomentRecord {
  readonly interval_ms: string
  readonly final: boolean
  readonly future: boolean
  readonly rounds: readonly string[]
}

function observedAt({ price }: CommittedRound): number {
  return price.attestation.statement.observedAt
}

interface LatestRecord extends RoundRecord {
  readonly rows: readonly CommittedColumns[]
}

/**
 * The id of the median statement; undefined for a round without valid proposals. The view price_rounds has it, too, but
 * not in databases of earlier versions, and not every role may read it.
 */
function medianIdOf({ proposals }: RoundRecord): StatementId | undefined {
  const statements = (proposals ?? []).flatMap(({ id, price: text, source }) => {
    const price = parsePrice(text)
    return isPriceTextFault(price) ? [] : [{ id, statement: { price, source } }]
  })
  return medianStatement(statements)?.id
}

/** @param prices - by id; undefined is returned if they do not include the median statement */
function committedRound(
  record: RoundRecord,
  prices: ReadonlyMap<StatementId, CommittedRow>,
): CommittedRound | undefined {
  const id = medianIdOf(record)
  const price = id && prices.get(id)
  const { pair, round, final, median, proposals } = record
  if (price === undefined || median === null || proposals === null) return undefined
  return {
    pair,
    round: Number(round) as Round,
    median,
    price,
    isFinal: final,
    proposals: proposals.map(({ proposer, price: text }) => ({ proposer, price: text })),
  }
}
