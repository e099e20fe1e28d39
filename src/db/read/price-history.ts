import { hash } from 'node:crypto'
import { createSerialQueue } from '../../lib/async.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Components } from '../../lib/components.ts'
import { DAY_MS } from '../../lib/time.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { MAX_DATE_MS } from '../../lib/text.ts'
import { type Hex, toHex } from '../../protocol/hex.ts'
import {
  type UtcDay,
  type UtcDayHash,
  type HistoryLeaf,
  type HistoryRange,
  type PriceHistory,
  rangeIncludesDay,
  getUtcDay,
  getUtcDayStartMs,
} from '../../protocol/history.ts'
import { type Attestation, type Round, type StatementId, getRoundAt } from '../../protocol/statement.ts'
import { ConnectionPool } from '../connection/connection-pool.ts'
import type { NetworkDatabaseOptions } from '../write/prepared-database.ts'
import { STORED_COLUMNS } from '../write/price-sql.ts'
import { type RowColumns, parseStoredRow } from '../write/stored-row.ts'
import { READ_HISTORY_DAYS, type DatedLeaf, type HistoryDayRow, SELECT_LEAVES, decodeLeaves } from './history-sql.ts'
import type { TableEvent } from '../../core/events.ts'
import { RECENT_ROUNDS } from '../../core/table-writer.ts'

/** Everything is read again after this time, milliseconds: others may have written rows of earlier rounds. */
const REREAD_MS = 6 * 3_600_000
const ANSWERS_LIMIT = 16
// One connection: a peer that asks for much waits for itself.
const POOL_SIZE = 1
// Measured: 600 ms for the 263,000 rows that five proposers write in that time.
const DAYS_AT_ONCE = 365
const END_DAY = getUtcDay(MAX_DATE_MS)

/** Days from `from` on and before `until`. */
interface Days {
  readonly from: number
  readonly until: number
}

/**
 * Committed history in Postgres. It is read at the first request, and then kept up to date in memory by events: a hash
 * for each day, and the leaves of the last two days one by one, so that a new row costs no query. What an event does
 * not specify is read again at the next request.
 */
export class PostgresPriceHistory implements PriceHistory {
  newestObservedMs: number | undefined
  readonly #clock: Clock
  readonly #options: NetworkDatabaseOptions
  readonly #pool: ConnectionPool
  /** Days before {@link #leavesFrom}. */
  readonly #days = new Map<UtcDay, UtcDayHash>()
  /** From {@link #leavesFrom} on, in ascending order of id. */
  #leaves: readonly DatedLeaf[] = []
  #fromDay = Number.POSITIVE_INFINITY
  #leavesFrom = Number.POSITIVE_INFINITY
  /** What must be read before the next answer. */
  #stale: Days | undefined
  /** From when on everything must be read again, on the monotonic clock. */
  #rereadAtMs = Number.NEGATIVE_INFINITY
  #isReading = false
  /** So that concurrent requests cause one read. */
  readonly #inTurn = createSerialQueue()
  readonly #answers = new RecentMap<string, readonly UtcDayHash[]>({ limit: ANSWERS_LIMIT })

  constructor(components: Pick<Components, 'clock' | 'counters' | 'logger'>, options: NetworkDatabaseOptions) {
    this.#clock = components.clock
    this.#options = options
    this.#pool = new ConnectionPool(components, { url: options.url, size: POOL_SIZE })
  }

  async readDays(range: HistoryRange): Promise<readonly UtcDayHash[]> {
    await this.#inTurn(() => this.#refresh(range))
    const days = this.#daysIn(range)
    const last = getUtcDay(range.untilMs)
    if (!this.#isCutOff(range)) return days
    // Only the whole day's hash is known.
    const cut = await this.#query({ fromDay: last, untilMs: range.untilMs }, last + 1)
    return [...days.filter(({ day }) => day < last), ...cut.days]
  }

  getCachedDays(range: HistoryRange): readonly UtcDayHash[] | undefined {
    const isKnown = this.#stale === undefined && !this.#isReading && !this.#isOutdated(range)
    return isKnown && !this.#isCutOff(range) ? this.#daysIn(range) : undefined
  }

  /** Keeps the history in memory up to date with the table. */
  handle(event: TableEvent): void {
    if (event.kind === 'server') {
      this.#rereadAtMs = Number.NEGATIVE_INFINITY
      return
    }
    for (const { attestation } of event.rows) {
      if (attestation === undefined) this.#touchRecent()
      else if (event.kind === 'committed') this.#add(attestation.id, attestation.statement.observedAt)
      // All statements of its slot may be disputed now; they are of one round.
      else this.#touchRound(attestation.statement.round)
    }
  }

  async readLeaves(
    day: UtcDay,
    range: HistoryRange,
    { after, limit }: { readonly after?: StatementId | undefined; readonly limit: number },
  ): Promise<readonly HistoryLeaf[]> {
    if (!rangeIncludesDay(range, day)) return []
    const within = this.#within(getUtcDayStartMs(day), Math.min(getUtcDayStartMs(day) + DAY_MS, range.untilMs))
    const select = `-- name: history_leaves
      SELECT id, disputed
      FROM (${SELECT_LEAVES}) AS leaves
      WHERE id COLLATE "C" > $6
      ORDER BY id COLLATE "C"
      LIMIT $7`
    return this.#pool.query<HistoryLeaf>(select, [...within, after ?? '', limit])
  }

  async readAttestations(ids: readonly StatementId[]): Promise<readonly Attestation[]> {
    if (ids.length === 0) return []
    const select = `-- name: history_attestations
      SELECT ${STORED_COLUMNS} FROM public.prices WHERE network = $1 AND id = ANY ($2::text[])
      UNION ALL
      SELECT ${STORED_COLUMNS} FROM public.equivocations WHERE network = $1 AND id = ANY ($2::text[])`
    const records = await this.#pool.query<RowColumns>(select, [this.#options.network, ids])
    const distinct = new Map(records.map((record) => [record.id, record]))
    // A row that is no price cannot be proved to anybody.
    return [...distinct.values()].flatMap((record) => parseStoredRow(record)?.attestation ?? [])
  }

  /** Ends the connection, also while a query runs; idempotent. Later queries are rejected. */
  close(): Promise<void> {
    return this.#pool.close()
  }

  async #refresh(range: HistoryRange): Promise<void> {
    const stale = this.#stale
    this.#stale = undefined
    this.#isReading = true
    try {
      if (this.#isOutdated(range)) await this.#readAll(range.fromDay)
      else if (stale !== undefined) await this.#read(stale)
    } catch (error) {
      // The database that answers next may be another one.
      this.#rereadAtMs = Number.NEGATIVE_INFINITY
      throw error
    } finally {
      this.#isReading = false
    }
  }

  async #readAll(fromDay: UtcDay): Promise<void> {
    const { monoMs, wallMs } = this.#clock.now()
    // All before the read, since events can come during it.
    this.#fromDay = Math.min(fromDay, this.#fromDay)
    // Just after midnight peers still compare what ends yesterday.
    this.#leavesFrom = getUtcDay(wallMs) - 1
    this.#rereadAtMs = monoMs + REREAD_MS
    await this.#read({ from: this.#fromDay, until: END_DAY })
  }

  async #read({ from, until }: Days): Promise<void> {
    const read = await this.#query(
      { fromDay: from as UtcDay, untilMs: getUtcDayStartMs(until as UtcDay) },
      this.#leavesFrom,
    )
    const isRead = (day: UtcDay): boolean => day >= from && day < until
    for (const day of this.#days.keys()) if (isRead(day)) this.#days.delete(day)
    for (const day of read.days) this.#days.set(day.day, day)
    const others = this.#leaves.filter(({ observedMs }) => !isRead(getUtcDay(observedMs)))
    this.#leaves = [...others, ...read.leaves].toSorted((a, b) => (a.id < b.id ? -1 : 1))
    this.#answers.clear()
  }

  /**
   * Newest days first, a year in a statement; years without a row are skipped.
   *
   * @param leavesFrom - from this day on each leaf is read by itself, before it one hash a day
   */
  async #query(
    { fromDay, untilMs }: HistoryRange,
    leavesFrom: number,
  ): Promise<{ days: UtcDayHash[]; leaves: DatedLeaf[] }> {
    const days: UtcDayHash[] = []
    const leaves: DatedLeaf[] = []
    let endMs = untilMs
    let lastDay = Math.min(getUtcDay(untilMs - 1), leavesFrom)
    for (;;) {
      const firstDay = Math.max(fromDay, lastDay - DAYS_AT_ONCE + 1) as UtcDay
      const rows = await this.#pool.query<HistoryDayRow>(READ_HISTORY_DAYS, [
        ...this.#within(getUtcDayStartMs(firstDay), endMs),
        leavesFrom,
      ])
      for (const { day, leaves: count, bytes, newest_ms: newest } of rows) {
        if (day === null || bytes === null) continue
        if (day < leavesFrom) days.push({ day, hash: toHex(bytes), leaves: count })
        else for (const leaf of decodeLeaves(day, bytes)) leaves.push(leaf)
        if (newest !== null) this.newestObservedMs = Math.max(this.newestObservedMs ?? 0, Number(newest))
      }
      const previous = rows[0]?.previous_ms ?? null
      if (previous === null || getUtcDay(Number(previous)) < fromDay) return { days, leaves }
      lastDay = getUtcDay(Number(previous))
      endMs = getUtcDayStartMs(firstDay)
    }
  }

  #within(fromMs: number, untilMs: number): readonly unknown[] {
    const { network, intervalMs } = this.#options
    return [network, fromMs, untilMs, getRoundAt(fromMs, intervalMs), getRoundAt(untilMs, intervalMs)]
  }

  #isOutdated({ fromDay }: HistoryRange): boolean {
    return fromDay < this.#fromDay || this.#clock.now().monoMs >= this.#rereadAtMs
  }

  /** Whether the range ends within a day whose leaves are not in memory. */
  #isCutOff({ fromDay, untilMs }: HistoryRange): boolean {
    const last = getUtcDay(untilMs)
    return last >= fromDay && last < this.#leavesFrom && getUtcDayStartMs(last) < untilMs
  }

  #daysIn(range: HistoryRange): readonly UtcDayHash[] {
    const key = `${range.fromDay} ${range.untilMs}`
    const known = this.#answers.get(key)
    if (known !== undefined) return known
    const leaves = this.#leaves.filter(({ observedMs }) => observedMs < range.untilMs)
    const recent = Array.from(
      Map.groupBy(leaves, ({ observedMs }) => getUtcDay(observedMs)),
      ([day, own]): UtcDayHash => ({ day, hash: hashOf(own), leaves: own.length }),
    )
    const days = [...this.#days.values(), ...recent]
      .filter(({ day }) => rangeIncludesDay(range, day))
      .toSorted((a, b) => a.day - b.day)
    this.#answers.set(key, days)
    return days
  }

  #add(id: StatementId, observedMs: number): void {
    const day = getUtcDay(observedMs)
    if (this.#isReading || day < this.#leavesFrom) return this.#touch({ from: day, until: day + 1 })
    const place = this.#leaves.findLastIndex((leaf) => leaf.id < id) + 1
    if (this.#leaves[place]?.id === id) return
    this.#leaves = this.#leaves.toSpliced(place, 0, { id, disputed: false, observedMs })
    this.#answers.clear()
  }

  /** Rows of others that this node does not know are of the last rounds: those before have attestations. */
  #touchRecent(): void {
    const fromMs = this.#clock.now().wallMs - DAY_MS - RECENT_ROUNDS * this.#options.intervalMs
    this.#touch({ from: getUtcDay(Math.max(0, fromMs)), until: END_DAY })
  }

  #touchRound(round: Round): void {
    const { intervalMs } = this.#options
    this.#touch({ from: getUtcDay(round * intervalMs), until: getUtcDay((round + 1) * intervalMs - 1) + 1 })
  }

  /** Days may have changed. They are read again together with those between them. */
  #touch({ from, until }: Days): void {
    if (until <= this.#fromDay || from >= END_DAY) return
    this.#stale = {
      from: Math.max(this.#fromDay, Math.min(from, this.#stale?.from ?? from)),
      until: Math.min(END_DAY, Math.max(until, this.#stale?.until ?? until)),
    }
  }
}

/** SHA-256 over the leaves: the id, then 1 in a disputed slot and else 0, in ascending order of id. */
function hashOf(leaves: readonly HistoryLeaf[]): Hex {
  const bytes = Buffer.from(leaves.map(({ id, disputed }) => id.slice(2) + (disputed ? '01' : '00')).join(''), 'hex')
  return `0x${hash('sha256', bytes)}`
}
