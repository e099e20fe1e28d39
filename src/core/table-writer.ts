import { waitAtMost } from '../lib/async.ts'
import {
  type PriceRow,
  type PriceTable,
  type RoundRange,
  type TableContents,
  TableUnavailableError,
  type WriteOutcome,
  type WriteResult,
} from './consensus/price-rows.ts'
import { ROW_RETENTION_MS, MAX_LOST_ROWS_PER_QUERY, type PendingRows } from './consensus/pending-rows.ts'
import { DAY_MS } from '../lib/time.ts'
import { RecentMap } from '../lib/recent-map.ts'
import type { Hex } from '../protocol/hex.ts'
import type { NetworkConstants } from '../protocol/network.ts'
import { type Attestation, type Round, type StatementId, getRoundAt } from '../protocol/statement.ts'
import { DeferredRows } from './deferred-rows.ts'
import { TableOutage, type TableOutageComponents } from './table-outage.ts'
import type { KnownRow, TableEvent } from './events.ts'

export interface TableWriterOptions extends TableOutageComponents {
  readonly table: PriceTable
  readonly constants: Pick<NetworkConstants, 'network' | 'intervalMs'>
  /** How long a row is left to other nodes that write to this table, milliseconds. @default 0, for a table of its own */
  readonly turnDelayMs?: ((attestation: Attestation) => number) | undefined
  /** What this node knows of a row that another one wrote. @default nothing */
  readonly findAttestation?: ((id: StatementId) => Attestation | undefined) | undefined
  /** The rows that the table had, as this node knows. @default none */
  readonly writtenRows?: Pick<PendingRows, 'findLost'> | undefined
  /** Called with each row that the table has answered for. */
  readonly onSettled?: ((row: PriceRow, outcome: WriteOutcome) => void) | undefined
  readonly onEvent?: ((event: TableEvent) => void) | undefined
}

interface PendingRow {
  readonly row: PriceRow
  readonly isLost: boolean
  readonly turnDelayMs: number
  /** When its last signature was added. This and all times below are on the monotonic clock. */
  readonly completeAtMs: number
  turnAtMs: number
}

/** Rows whose turns come together arrive one by one; waiting this long lets them share a write. */
const WRITE_DELAY_MS = 100
export const BATCH_SIZE = 200
/** How long {@link TableWriter.stop} waits for the table, milliseconds: pending rows are on the node's disk. */
export const STOP_TIMEOUT_MS = 3_000
/** How often the table is asked when there is nothing to write, milliseconds. */
export const POLL_INTERVAL_MS = 60_000
/** By then, the node with the first turn has usually written its rows, and that with the second turn waits, milliseconds. */
const POLL_DELAY_MS = 400
/** The current round, and those whose rows may still be on their way into the table. */
export const RECENT_ROUNDS = 3
/** More than the table has of the last rounds, which it is asked for again and again: about two megabytes. */
const MAX_REPORTED_ROWS = 16_384
/** While this many rows are deferred, no old rows are loaded from the disk or from peers, which limits memory. */
export const MAX_DEFERRED_ROWS = 2_000

/**
 * Writes rows to the table, each when it is this node's turn, and retries for as long as the table is unavailable. Rows that the
 * table rejects for a fixable reason wait separately, in {@link DeferredRows}, so that they don't hold up the others.
 *
 * A database can lose rows that it has confirmed: by a failover to a standby that lacked them, or when a backup is restored.
 * Rows can also be deleted. So nodes know what a quorum signed, and ask the table which statements of some rounds it has: the
 * last ones regularly, and those of two weeks whenever it may have lost something. What is missing is written like a new row.
 * The answers also report what other nodes have written.
 */
export class TableWriter {
  readonly #options: TableWriterOptions
  readonly #startedAtWallMs: number
  /** Rows stay here until the table has answered for them. */
  readonly #pending = new Map<StatementId, PendingRow>()
  /** A deferred row is also in {@link #pending} while it is being retried. */
  readonly #deferred: DeferredRows<PendingRow>
  readonly #reported = new RecentMap<StatementId, 'committed' | 'disputed'>({ limit: MAX_REPORTED_ROWS })
  readonly #outage: TableOutage
  #state: 'new' | 'started' | 'stopping' | 'stopped' = 'new'
  /** What the last answer said of the server; undefined before the first one. */
  #known: Omit<TableContents, 'committed' | 'disputed'> | undefined
  /** Rounds that are still to be compared, beginning with the newest. */
  #uncompared: RoundRange = { from: 0 as Round, before: 0 as Round }
  /** The first round after those of the last question for recent ones. */
  #askedBefore = 0
  /** Whether the table must answer a question before anything is written: the last attempt failed. */
  #mustAsk = true
  #askAtMs = 0
  /** How many rows the table had lost and has again since the last message. */
  #restored = 0
  #running: Promise<void> | undefined
  #sleep = new AbortController()
  #stopping: Promise<void> | undefined

  constructor(options: TableWriterOptions) {
    this.#options = options
    this.#outage = new TableOutage(options)
    this.#deferred = new DeferredRows(options)
    this.#startedAtWallMs = options.clock.now().wallMs
    options.table.watch?.(() => this.pollSoon())
  }

  /** Idempotent. */
  start(): void {
    if (this.#state !== 'new') return
    this.#state = 'started'
    // A wrong password is reported at the start, not when the first row is due.
    this.#askAtMs = this.#nowMs + WRITE_DELAY_MS
    this.#wake()
  }

  /** Takes a row to write at this node's turn; `isLost`: the table had it. Nothing is written before {@link start}. */
  enqueue(row: PriceRow, { isLost }: Pick<PendingRow, 'isLost'> = { isLost: false }): void {
    const { attestation, lastSignedAtMs } = row
    if (this.#findWaiting(attestation.id) !== undefined) return
    const { monoMs, wallMs } = this.#options.clock.now()
    const turnDelayMs = this.#options.turnDelayMs?.(attestation) ?? 0
    // Rows that an earlier process left have been pending since then.
    const isOld = lastSignedAtMs < this.#startedAtWallMs
    const completeAtMs = isOld ? monoMs - Math.max(0, wallMs - lastSignedAtMs) : monoMs
    const turnAtMs = monoMs + turnDelayMs
    this.#pending.set(attestation.id, { row, isLost, turnDelayMs, completeAtMs, turnAtMs })
    if (turnDelayMs > 0) this.pollSoon()
    else this.#wake()
  }

  /** Asks the table soon what it has: others may have written to it, or it may have lost something. */
  pollSoon(): void {
    // After a failure, the next attempt is planned.
    if (!this.#mustAsk) this.#askAtMs = Math.min(this.#askAtMs, this.#nowMs + POLL_DELAY_MS)
    this.#wake()
  }

  /**
   * Writes rows at once, without waiting for this node's turn, and returns their outcomes. Deferred rows have none yet: a
   * running writer retries them later.
   *
   * @throws {TableUnavailableError} also for a deferred row that this writer will not retry
   */
  async write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteOutcome>> {
    const outcomes = new Map<StatementId, WriteOutcome>()
    let rejection: string | undefined
    const results = await this.#send(rows)
    for (const row of rows) {
      const { id } = row.attestation
      const result = results.get(id)
      if (result === undefined) throw new Error(`the table returned no outcome for ${id}`)
      if (result.kind !== 'deferred') outcomes.set(id, result)
      else if (!this.#defer(row, result.reason)) rejection = result.reason
    }
    this.#settle(rows, (id) => outcomes.get(id))
    if (rejection !== undefined) throw new TableUnavailableError('other', rejection)
    return outcomes
  }

  async #send(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteResult>> {
    try {
      return await this.#options.table.write(rows)
    } catch (error) {
      if (!this.#hasStopped) this.#options.onEvent?.({ kind: 'unanswered', rows })
      throw error
    }
  }

  /** Sets a rejected row aside for a later retry. Returns false if it is a peer's row that this writer can't keep. */
  #defer(row: PriceRow, reason: string): boolean {
    const { id } = row.attestation
    const waiting = this.#findWaiting(id)
    const canKeepMore = this.#state === 'started' && this.#deferred.size < MAX_DEFERRED_ROWS
    if (waiting === undefined && !canKeepMore) return false
    const nowMs = this.#nowMs
    this.#pending.delete(id)
    this.#deferred.add(
      id,
      waiting ?? { row, isLost: false, turnDelayMs: 0, completeAtMs: nowMs, turnAtMs: nowMs },
      reason,
    )
    this.#options.counters.add('gp_table_failures_total', { code: 'rejected' })
    if (waiting === undefined) this.#wake()
    return true
  }

  #findWaiting(id: StatementId): PendingRow | undefined {
    return this.#pending.get(id) ?? this.#deferred.get(id)
  }

  /** All rows that wait for the table, each once. */
  #waitingRows(): PendingRow[] {
    return [...new Set([...this.#pending.values(), ...this.#deferred.rows()])]
  }

  /**
   * Asks the table for its statements of some rounds, and writes what it has lost at the next turns of this node.
   *
   * @returns how many statements with a quorum it does not have yet, as far as this node knows
   * @throws the same errors as {@link write}
   */
  async countMissing(rounds: RoundRange): Promise<number> {
    await this.#compare(rounds)
    const pending = this.#waitingRows().map(roundOf)
    return pending.filter((round) => round >= rounds.from && round < rounds.before).length
  }

  /** How the table stores a statement, according to its recent responses; undefined if it isn't known to store it. */
  findRow(id: StatementId): 'committed' | 'disputed' | undefined {
    return this.#reported.get(id)
  }

  /** Names the server that takes the rows, as {@link TableContents} does; undefined while there is none. */
  get server(): Hex | undefined {
    return this.#outage.reason === undefined ? this.#known?.server : undefined
  }

  /** How many rows wait for the table, those being written included. */
  countWaiting(): number {
    return this.#waitingRows().length
  }

  /** How long the oldest pending row has waited, before a restart too, milliseconds; undefined when none is pending. */
  getOldestWaitMs(): number | undefined {
    const rows = this.#waitingRows()
    if (rows.length === 0) return undefined
    return this.#nowMs - earliest(rows, ({ completeAtMs }) => completeAtMs)
  }

  /** Why the table cannot be written, or rejects some rows; undefined if no problem is known. */
  getProblem(): string | undefined {
    return this.#outage.reason ?? this.#deferred.reason
  }

  /** For how long {@link getProblem} has lasted, milliseconds; undefined while there is none. */
  getOutageMs(): number | undefined {
    return this.#outage.durationMs ?? this.#deferred.durationMs
  }

  /**
   * Writes all pending rows without waiting for turns, unless the table is unavailable; idempotent. Answers after
   * {@link STOP_TIMEOUT_MS} are ignored; after the next start, the table is asked for these rows.
   */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop())
  }

  async #stop(): Promise<void> {
    const { clock, logger } = this.#options
    this.#state = 'stopping'
    this.#sleep.abort()
    await waitAtMost(clock, STOP_TIMEOUT_MS, this.#running)
    this.#state = 'stopped'
    const rows = this.countWaiting()
    if (rows === 0) return
    logger.info('stopped with rows that are not in the table; they are on the disk, and written after the next start', {
      rows,
    })
  }

  get #nowMs(): number {
    return this.#options.clock.now().monoMs
  }

  #wake(): void {
    this.#sleep.abort()
    if (this.#running === undefined && this.#nextAtMs() !== undefined) this.#running = this.#run()
  }

  async #run(): Promise<void> {
    for (let atMs = this.#nextAtMs(); atMs !== undefined; atMs = this.#nextAtMs()) {
      const delayMs = atMs - this.#nowMs
      if (delayMs <= 0) {
        await this.#step()
        continue
      }
      this.#sleep = new AbortController()
      await this.#options.clock.sleep(delayMs, this.#sleep.signal).catch(() => undefined)
    }
    this.#running = undefined
  }

  /** When to ask or write next; undefined when this node is to do neither any more. */
  #nextAtMs(): number | undefined {
    if (this.#askAtMs === Number.POSITIVE_INFINITY) return undefined
    if (this.#state === 'stopping') {
      const isAvailable = this.#outage.reason === undefined || !this.#mustAsk
      return isAvailable && this.#pending.size > 0 ? 0 : undefined
    }
    if (this.#state !== 'started') return undefined
    if (this.#mustAsk) return this.#askAtMs
    if (this.#shouldCompare) return 0
    const writeAtMs = WRITE_DELAY_MS + earliest(this.#pending.values(), ({ turnAtMs }) => turnAtMs)
    return Math.min(this.#askAtMs, writeAtMs, this.#deferred.retryAtMs)
  }

  async #step(): Promise<void> {
    try {
      if (this.#state === 'started' && this.#nowMs >= this.#askAtMs) await this.#askForRecent()
      if (this.#hasStopped) return
      const due = this.#due()
      if (due.length > 0) await this.#writeDue(due)
      else if (this.#nowMs >= this.#deferred.retryAtMs) this.#retryDeferred()
      else if (this.#shouldCompare) await this.#compareNext()
      if (this.#pending.size + this.#deferred.size === 0 && this.#isCompared) this.#reportRestored()
    } catch (error) {
      if (this.#hasStopped) return
      this.#mustAsk = true
      this.#askAtMs = this.#nowMs + this.#outage.recordFailure(error, this.countWaiting())
    }
  }

  #retryDeferred(): void {
    for (const waiting of this.#deferred.startRetry()) {
      waiting.turnAtMs = this.#nowMs
      this.#pending.set(waiting.row.attestation.id, waiting)
    }
  }

  /** Days are compared one at a time, because the rows that the table has lost stay in memory until they are written. */
  get #shouldCompare(): boolean {
    return !this.#isCompared && this.#pending.size === 0 && this.#deferred.size < MAX_DEFERRED_ROWS
  }

  /** The next rows to write, of one day at most. */
  #due(): readonly PendingRow[] {
    const untilMs = this.#state === 'started' ? this.#nowMs : Number.POSITIVE_INFINITY
    const due = Array.from(this.#pending.values()).filter(({ turnAtMs }) => turnAtMs <= untilMs)
    const [first, ...others] = due.slice(0, BATCH_SIZE)
    if (first === undefined) return []
    return [first, ...others.filter((each) => Math.abs(roundOf(each) - roundOf(first)) < this.#roundsOfDay)]
  }

  /** Answers of the table are ignored then. */
  get #hasStopped(): boolean {
    return this.#state === 'stopped'
  }

  get #nextRound(): number {
    const { clock, constants } = this.#options
    return getRoundAt(clock.now().wallMs, constants.intervalMs) + 1
  }

  get #roundsOfDay(): number {
    return Math.ceil(DAY_MS / this.#options.constants.intervalMs)
  }

  async #writeDue(due: readonly PendingRow[]): Promise<void> {
    // Others may have written them, unless this node has the first turn.
    if (this.#state === 'started' && due.some(({ turnDelayMs }) => turnDelayMs > 0)) {
      const rounds = due.map(roundOf)
      await this.#compare({ from: Math.min(...rounds) as Round, before: (Math.max(...rounds) + 1) as Round })
    }
    const rows = due.map(({ row }) => row).filter(({ attestation }) => this.#pending.has(attestation.id))
    if (rows.length === 0 || this.#hasStopped) return
    for (const { kind } of (await this.write(rows)).values()) {
      if (kind === 'present' || kind === 'slot-taken') {
        this.#options.counters.add('gp_commit_conflicts_total', { outcome: kind })
      }
    }
    if (!this.#hasStopped) this.#outage.recordSuccess(this.#pending.size)
  }

  /** Asks what the table has of the last rounds, and reports what other nodes have written. */
  async #askForRecent(): Promise<void> {
    const before = this.#nextRound as Round
    // After a longer outage, anything may have changed.
    if (before - this.#askedBefore > this.#roundsOfDay) {
      this.#known = undefined
      this.#askedBefore = before
    }
    this.#askAtMs = this.#nowMs + POLL_INTERVAL_MS
    // Also some rounds of the last question: their rows may have come later.
    const from = Math.max(0, Math.min(before, this.#askedBefore) - RECENT_ROUNDS) as Round
    const { committed, disputed } = await this.#compare({ from, before })
    this.#askedBefore = before
    const known = (id: StatementId): KnownRow => ({ id, attestation: this.#options.findAttestation?.(id) })
    this.#report('committed', Array.from(committed, known))
    this.#report('disputed', Array.from(disputed, known))
    if (this.#mustAsk && this.#outage.reason !== undefined) {
      const nowMs = this.#nowMs
      for (const pending of this.#pending.values()) pending.turnAtMs = nowMs + pending.turnDelayMs
    }
    this.#mustAsk = false
  }

  get #isCompared(): boolean {
    return this.#uncompared.from >= this.#uncompared.before
  }

  async #compareNext(): Promise<void> {
    const uncompared = this.#uncompared
    const { from, before } = uncompared
    const day = { from: Math.max(from, before - this.#roundsOfDay) as Round, before }
    const { lost } = await this.#compare(day)
    // Another server may answer meanwhile. Of many rows, only some are taken up at once, without those that are damaged.
    const isDone = lost.length < MAX_LOST_ROWS_PER_QUERY / 2
    if (isDone && uncompared === this.#uncompared) this.#uncompared = { from, before: day.from }
  }

  /** Settles pending rows that the table has, and takes up those that it has lost, the oldest first. */
  async #compare(rounds: RoundRange): Promise<TableContents & { readonly lost: readonly PriceRow[] }> {
    const { table, writtenRows, constants } = this.#options
    const { network, intervalMs } = constants
    const contents = await table.readContents(rounds)
    const { committed, disputed } = contents
    if (this.#hasStopped) return { ...contents, lost: [] }
    this.#noteServer(contents)
    const found = this.#waitingRows()
      .map(({ row }) => row)
      .filter(({ attestation: { id } }) => committed.has(id) || disputed.has(id))
    this.#settle(found, (id) => ({ kind: committed.has(id) ? 'present' : 'slot-taken' }))
    const time = { network, fromMs: rounds.from * intervalMs, untilMs: rounds.before * intervalMs }
    const deferred = this.#deferred.rows().map(({ row }) => row.attestation.id)
    const lost = writtenRows?.findLost(time, new Set([...committed, ...disputed, ...deferred])) ?? []
    for (const row of lost) this.enqueue(row, { isLost: true })
    // Otherwise, only a write shows whether the table takes rows.
    if (this.#pending.size === 0) this.#outage.recordSuccess(0)
    return { ...contents, lost }
  }

  /** Has two weeks compared when another server answers, or one that may have lost rows. */
  #noteServer({ server, removals, insertions }: TableContents): void {
    const known = this.#known
    this.#known = { server, removals, insertions }
    if (server === known?.server && removals === known.removals && insertions >= known.insertions) return
    const before = this.#nextRound as Round
    const from = Math.max(0, before - (ROW_RETENTION_MS / DAY_MS) * this.#roundsOfDay) as Round
    this.#uncompared = { from, before }
    this.#reported.clear()
    this.#options.onEvent?.({ kind: 'server' })
  }

  /** Reports each row once. */
  #report(kind: 'committed' | 'disputed', rows: readonly KnownRow[]): void {
    const news = rows.filter(({ id }) => this.#reported.get(id) !== kind)
    for (const { id } of news) this.#reported.set(id, kind)
    if (news.length > 0 && !this.#hasStopped) this.#options.onEvent?.({ kind, rows: news })
  }

  #reportRestored(): void {
    if (this.#restored === 0) return
    const message =
      'the database had lost rows, as after a failover or when a backup was restored; they are in the table again'
    this.#options.logger.warn(message, { rows: this.#restored })
    this.#restored = 0
  }

  /** Records the outcomes of these rows, and skips those that have none. */
  #settle(rows: readonly PriceRow[], outcomeOf: (id: StatementId) => WriteOutcome | undefined): void {
    const { logger, counters, onSettled } = this.#options
    if (this.#hasStopped) return
    const present: KnownRow[] = []
    const disputed: KnownRow[] = []
    for (const row of rows) {
      const { attestation } = row
      const { id } = attestation
      const outcome = outcomeOf(id)
      if (outcome === undefined) continue
      const { kind } = outcome
      const pending = this.#findWaiting(id)
      this.#pending.delete(id)
      this.#deferred.remove(id)
      if (pending !== undefined) counters.add('gp_rows_total', { outcome: kind })
      if (pending?.isLost === true && (kind === 'written' || kind === 'slot-taken')) this.#restored += 1
      if (kind === 'slot-taken') disputed.push({ id, attestation })
      else if (kind !== 'refused') present.push({ id, attestation })
      else
        logger.error('a row violates a constraint of gossip-price and will not be retried; please report this', {
          id,
          reason: outcome.reason,
        })
      try {
        onSettled?.(row, outcome)
      } catch (error) {
        logger.error('what follows a write failed; please report this', { id, error })
      }
    }
    this.#report('committed', present)
    this.#report('disputed', disputed)
  }
}

function roundOf({ row }: PendingRow): Round {
  return row.attestation.statement.round
}

function earliest(rows: Iterable<PendingRow>, timeOf: (row: PendingRow) => number): number {
  let first = Number.POSITIVE_INFINITY
  for (const row of rows) first = Math.min(first, timeOf(row))
  return first
}
