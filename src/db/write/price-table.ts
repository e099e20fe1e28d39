import { setTimeout as sleep } from 'node:timers/promises'
import { DatabaseError, type QueryResultRow } from 'pg'
import {
  type PriceRow,
  type PriceTable,
  type RoundRange,
  type TableContents,
  TableUnavailableError,
  type WriteOutcome,
} from '../../core/consensus/price-rows.ts'
import type { DayTable } from '../../days/day-ledger.ts'
import type { NewStamp, StampTable } from '../../days/day-stamper.ts'
import type { IncompleteRound, RoundsTable } from '../../days/incomplete-rounds.ts'
import type { StatementsOfRound } from '../../days/open-days.ts'
import type { Components } from '../../lib/components.ts'
import type { Logger } from '../../lib/logger.ts'
import type { DayNumber } from '../../protocol/days/day-record.ts'
import { type Round, type StatementId, slotOf } from '../../protocol/statement.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'
import { isRefusal } from '../connection/database-fault.ts'
import { describeDatabase } from '../connection/database-target.ts'
import { migrate } from '../connection/migrations.ts'
import { ConnectionPool } from '../connection/connection-pool.ts'
import { requireAllRows } from '../connection/row-security.ts'
import {
  CLAIM_INTERVAL,
  FIND_HOLDERS,
  FIND_INTERVAL,
  FIND_STATEMENTS,
  FIND_SYNCHRONOUS_WAIT,
  FIND_SYSTEM,
  INSERT_EQUIVOCATIONS,
  INSERT_PRICES,
  INTERVAL_FIXED,
  NOW,
} from './price-sql.ts'
import { INSERT_STAMP, READ_STAMPED_DAYS } from './stamp-sql.ts'
import { rowParameters } from './stored-row.ts'
import { INSERT_VERSIONS, versionParameters } from './version-sql.ts'
import {
  FIND_INCOMPLETE_ROUNDS,
  INSERT_DAY,
  READ_SIGNED_DAYS,
  READ_STORED_DAYS,
  READ_STATEMENTS,
  dayParameters,
} from './day-sql.ts'

interface PriceTableOptions {
  /** Connection string of a Postgres. */
  readonly url: string
  /** The network whose prices are written; rows of another are refused. */
  readonly network: string
  /** The network's fetch interval, milliseconds. */
  readonly intervalMs: number
}

// One that writes, one that reads.
const POOL_SIZE = 2
// The question for statements shows whether the server is there at all, and takes some milliseconds.
const QUESTION_TIMEOUTS = { connectTimeoutMs: 3_000, statementTimeoutMs: 10_000 }
/** How often a server is asked whether it waits for a standby, while it does not answer, milliseconds. */
const STANDBY_CHECK_MS = 2_000
// Each time another node registered another interval for a network without prices.
const CLAIM_ATTEMPTS = 3

type Outcomes = Map<StatementId, WriteOutcome>

interface StatementsRow extends Omit<TableContents, 'committed' | 'disputed'> {
  readonly committed: readonly StatementId[]
  readonly disputed: readonly StatementId[]
}

/** The table of committed prices in Postgres. Connects when it is first asked, and again whenever it has to. */
export class PostgresPriceTable implements PriceTable, DayTable, RoundsTable, StampTable {
  readonly #logger: Logger
  readonly #options: PriceTableOptions
  readonly #database: string
  readonly #pool: ConnectionPool
  readonly #questions: ConnectionPool
  /** Schema and interval are checked once, until something fails: the database that comes back may be another one. */
  #prepared: Promise<void> | undefined
  /** Undefined where the server does not tell. */
  #system: string | undefined
  #onLost: (() => void) | undefined

  constructor(components: Pick<Components, 'logger' | 'counters'>, options: PriceTableOptions) {
    this.#logger = components.logger
    this.#options = options
    this.#database = describeDatabase(options.url)
    this.#pool = new ConnectionPool(components, { url: options.url, size: POOL_SIZE })
    this.#questions = new ConnectionPool(components, {
      url: options.url,
      size: 1,
      ...QUESTION_TIMEOUTS,
      onLost: () => this.#onLost?.(),
    })
  }

  watch(onLost: () => void): void {
    this.#onLost = onLost
  }

  /**
   * @throws {TableUnavailableError}
   */
  async write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteOutcome>> {
    const { network } = this.#options
    const outcomes: Outcomes = new Map()
    const ours = rows.filter(({ attestation: { id, statement } }) => {
      if (statement.network === network) return true
      outcomes.set(id, { kind: 'refused', reason: `it belongs to network ${statement.network}, not ${network}` })
      return false
    })
    if (rows.length > 0 && ours.length === 0) return outcomes
    return this.#whenPrepared(async () => {
      // Between two statements, another server can take over that lacks rows: they are not refused, but written again.
      const lost = await this.#insertOrExplain(ours, outcomes)
      for (const { attestation } of await this.#insertOrExplain(lost, outcomes)) {
        outcomes.set(attestation.id, { kind: 'refused', reason: 'the id belongs to a row of another slot' })
      }
      return outcomes
    })
  }

  async contents({ from, before }: RoundRange): Promise<TableContents> {
    return this.#whenPrepared(async () => {
      const values = [this.#options.network, from, before, this.#system]
      const [found] = await this.#questions.query<StatementsRow>(FIND_STATEMENTS, values)
      if (found === undefined) throw new Error('the database returned no line')
      return { ...found, committed: new Set(found.committed), disputed: new Set(found.disputed) }
    })
  }

  /**
   * Stores the versions of the network that are not there yet, so that all readers of the rows can verify them.
   * Idempotent; throws the same errors as {@link write}.
   */
  async saveVersions(chain: VersionChain): Promise<void> {
    await this.#whenPrepared(() => this.#pool.query(INSERT_VERSIONS, versionParameters(chain)))
  }

  signedDays(): Promise<readonly Readonly<Record<string, unknown>>[]> {
    return this.#ask(READ_SIGNED_DAYS, [])
  }

  storedDays(days: readonly DayNumber[]): Promise<readonly Readonly<Record<string, unknown>>[]> {
    return this.#ask(READ_STORED_DAYS, [days])
  }

  async saveDay(...day: Parameters<DayTable['saveDay']>): Promise<void> {
    await this.#whenPrepared(() => this.#pool.query(INSERT_DAY, dayParameters(...day)))
  }

  stampedDays(): ReturnType<StampTable['stampedDays']> {
    return this.#ask(READ_STAMPED_DAYS, [])
  }

  async saveStamp({ day, text, token, timeMs }: NewStamp): Promise<void> {
    await this.#ask(INSERT_STAMP, [day, text, token, timeMs])
  }

  statementsBetween(from: Round, before: Round): Promise<readonly StatementsOfRound[]> {
    return this.#ask(READ_STATEMENTS, [from, before])
  }

  incompleteRounds(day: DayNumber, { from, before }: RoundRange): Promise<readonly IncompleteRound[]> {
    return this.#ask(FIND_INCOMPLETE_ROUNDS, [day, from, before])
  }

  /** The clock of the database, milliseconds since the Unix epoch. */
  async nowMs(): Promise<number> {
    const [found] = await this.#questions.query<{ now_ms: number }>(NOW, [])
    return found?.now_ms ?? Number.NaN
  }

  /** Ends the connections, also one whose answer is waited for; idempotent. Later calls of other methods fail. */
  async close(): Promise<void> {
    await Promise.all([this.#pool.close(), this.#questions.close()])
  }

  /** Runs a statement with these values after the network. */
  #ask<R extends QueryResultRow>(sql: string, values: readonly unknown[]): Promise<R[]> {
    return this.#whenPrepared(() => this.#pool.query<R>(sql, [this.#options.network, ...values]))
  }

  async #whenPrepared<T>(task: () => Promise<T>): Promise<T> {
    const { url } = this.#options
    const answered = new AbortController()
    const prepare = async (): Promise<void> => {
      await migrate({ logger: this.#logger }, { url })
      await requireAllRows(this.#pool, url)
      await this.#claimInterval()
      this.#system = await this.#findSystem()
    }
    try {
      const answer = (this.#prepared ??= prepare()).then(task)
      return await Promise.race([answer, this.#failWithoutStandby(answered.signal)])
    } catch (error) {
      this.#prepared = undefined
      throw error
    } finally {
      answered.abort()
    }
  }

  async #findSystem(): Promise<string | undefined> {
    try {
      const [found] = await this.#questions.query<{ system: string }>(FIND_SYSTEM, [])
      return found?.system
    } catch (error) {
      // Some managed services have no such function.
      if ((error as Error).cause instanceof DatabaseError) return undefined
      throw error
    }
  }

  /** Rejects when the server waits for a synchronous standby: otherwise, it would look as if it could not be reached. */
  async #failWithoutStandby(answered: AbortSignal): Promise<never> {
    for (;;) {
      await sleep(STANDBY_CHECK_MS, undefined, { signal: answered })
      // Without an answer, the write itself fails.
      const [found] = await this.#questions.query<{ waits: boolean }>(FIND_SYNCHRONOUS_WAIT, []).catch(() => [])
      if (found?.waits !== true) continue
      throw new TableUnavailableError(
        'other',
        `${this.#database} confirms no rows, because it waits for a synchronous standby: start the standby, or remove it ` +
          'from synchronous_standby_names.',
      )
    }
  }

  async #claimInterval(): Promise<void> {
    const { network, intervalMs } = this.#options
    try {
      await this.#pool.query(CLAIM_INTERVAL, [network, intervalMs])
    } catch (error) {
      const { cause } = error as Error
      if (!(cause instanceof DatabaseError) || cause.code !== INTERVAL_FIXED) throw error
      const [found] = await this.#pool.query<{ interval_ms: string }>(FIND_INTERVAL, [network])
      const seconds = Number(found?.interval_ms) / 1_000
      throw new TableUnavailableError(
        'other-interval',
        `The table in ${this.#database} holds prices of network ${network} at an interval of ${seconds} s, and this node has ` +
          `${intervalMs / 1_000} s: set GP_FETCHPRICEINTERVAL to ${seconds}, or choose another GP_NETWORK.`,
      )
    }
  }

  async #insert(rows: readonly PriceRow[]): Promise<ReadonlySet<StatementId>> {
    const { network, intervalMs } = this.#options
    for (let attempt = 1; attempt <= CLAIM_ATTEMPTS; attempt++) {
      const values = [network, ...rowParameters(rows), intervalMs]
      const [answer] = await this.#pool.query<{ claimed: boolean; inserted: StatementId[] }>(INSERT_PRICES, values)
      if (answer?.claimed === true) return new Set(answer.inserted)
      await this.#claimInterval()
    }
    throw new TableUnavailableError(
      'other',
      `Another node keeps registering network ${network} in ${this.#database} with another interval: ` +
        'give all nodes of the network one GP_FETCHPRICEINTERVAL.',
    )
  }

  /** Returns the rows that were not inserted although their slots are free. */
  async #insertOrExplain(rows: readonly PriceRow[], outcomes: Outcomes): Promise<readonly PriceRow[]> {
    if (rows.length === 0) return []
    return this.#explainMissing(await this.#insertSound(inLockingOrder(rows), outcomes), outcomes)
  }

  /** Inserts what the database takes; returns the rows that it neither inserted nor refused. */
  async #insertSound(rows: readonly PriceRow[], outcomes: Outcomes): Promise<readonly PriceRow[]> {
    try {
      const inserted = await this.#insert(rows)
      for (const id of inserted) outcomes.set(id, { kind: 'written' })
      return rows.filter(({ attestation }) => !inserted.has(attestation.id))
    } catch (error) {
      const { cause } = error as Error
      if (!isRefusal(cause)) throw error
      const [row, ...others] = rows
      if (row !== undefined && others.length === 0) {
        outcomes.set(row.attestation.id, { kind: 'refused', reason: `${cause.message} (SQLSTATE ${cause.code})` })
        return []
      }
      const middle = Math.ceil(rows.length / 2)
      const first = await this.#insertSound(rows.slice(0, middle), outcomes)
      return [...first, ...(await this.#insertSound(rows.slice(middle), outcomes))]
    }
  }

  /** Finds out why rows were not inserted, and keeps those whose slot another statement holds. Returns the others. */
  async #explainMissing(rows: readonly PriceRow[], outcomes: Outcomes): Promise<readonly PriceRow[]> {
    if (rows.length === 0) return []
    const { network } = this.#options
    const statements = rows.map(({ attestation }) => attestation.statement)
    const found = await this.#pool.query<{ id: StatementId; holder: StatementId }>(FIND_HOLDERS, [
      network,
      rows.map(({ attestation }) => attestation.id),
      statements.map(({ pair }) => pair),
      statements.map(({ round }) => String(round)),
      statements.map(({ proposer }) => proposer),
    ])
    const holders = new Map(found.map(({ id, holder }) => [id, holder]))
    for (const { attestation } of rows) {
      const holder = holders.get(attestation.id)
      if (holder !== undefined)
        outcomes.set(attestation.id, { kind: holder === attestation.id ? 'present' : 'slot-taken' })
    }
    const losing = rows.filter(({ attestation }) => outcomes.get(attestation.id)?.kind === 'slot-taken')
    if (losing.length > 0) await this.#pool.query(INSERT_EQUIVOCATIONS, [network, ...rowParameters(losing)])
    return rows.filter(({ attestation }) => !holders.has(attestation.id))
  }
}

/** Each id once, and slots in one order for all writers: two that wait for each other's rows would be a deadlock. */
function inLockingOrder(rows: readonly PriceRow[]): readonly PriceRow[] {
  const distinct = new Map(rows.map((row) => [`${slotOf(row.attestation.statement)} ${row.attestation.id}`, row]))
  return Array.from(distinct)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([, row]) => row)
}
