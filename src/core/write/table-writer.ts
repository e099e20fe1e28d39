import { waitAtMost } from '../../lib/async.ts'
import {
  OUTCOME_LABELS,
  type PriceRow,
  type PriceTable,
  type RoundRange,
  type TableContents,
  TableUnavailableError,
  type WriteOutcome,
  type WriteResult,
} from '../consensus/price-rows.ts'
import type { PendingRows } from '../consensus/pending-rows.ts'
import { DAY_MS } from '../../lib/time.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Hex } from '../../protocol/hex.ts'
import type { NetworkSettings } from '../../protocol/network.ts'
import { type Attestation, type Round, type StatementId, getRoundAt } from '../../protocol/statement.ts'
import type { KnownRow, TableEvent } from '../events.ts'
import { FailoverDetector } from './failover-detector.ts'
import { Reconciliation } from './reconciliation.ts'
import { TableOutage, type TableOutageComponents } from './table-outage.ts'
import { type QueuedRow, WriteQueue, getQueuedRound } from './write-queue.ts'

export interface TableWriterOptions extends TableOutageComponents {
  readonly table: PriceTable
  readonly settings: Pick<NetworkSettings, 'network' | 'intervalMs'>
  /** Returns how long to wait for other nodes to write a row first. Omit it if no other node shares the database. */
  readonly turnDelayMs?: ((attestation: Attestation) => number) | undefined
  /** Looks up the statement of a row that another node wrote, so that it can be included in the event. */
  readonly findAttestation?: ((id: StatementId) => Attestation | undefined) | undefined
  /** The node's copy of the rows that the database has confirmed. Without it, lost rows are not restored. */
  readonly writtenRows?: Pick<PendingRows, 'findLost'> | undefined
  /** Called with the final outcome of each row. */
  readonly onSettled?: ((row: PriceRow, outcome: WriteOutcome) => void) | undefined
  readonly onEvent?: ((event: TableEvent) => void) | undefined
}

/** Rows that are due at about the same time are queued one by one. Waiting this long lets them share an insert. */
const WRITE_DELAY_MS = 100
/** The maximum number of rows per insert. */
export const BATCH_SIZE = 200
/** How long {@link TableWriter.stop} waits for the database. It can be short, because unwritten rows are on the node's disk. */
export const STOP_TIMEOUT_MS = 3_000
/** How often the table is polled while there is nothing to write. */
export const POLL_INTERVAL_MS = 60_000
/**
 * The delay of {@link TableWriter.pollSoon}. It is long enough for the node with the first turn to write a row, and ends
 * before the second turn begins.
 */
const POLL_DELAY_MS = 400
/** Each poll covers at least this many rounds: the current one, and the previous ones whose rows may still be written. */
export const RECENT_ROUNDS = 3
/**
 * How many reported rows are remembered. The limit must exceed the number of rows that one poll returns, or those rows would
 * be reported again. This many rows take about two megabytes.
 */
const MAX_REPORTED_ROWS = 16_384
/** While this many rows are deferred, no old rows are loaded from the disk or from peers, which limits memory use. */
export const MAX_DEFERRED_ROWS = 2_000

/**
 * Writes each row to the database, and keeps retrying while the database is unavailable. Nodes that share a database take
 * turns: each waits for a different delay, and writes a row only if no other node has written it by then.
 *
 * The writer also polls the table for the most recent rounds, which shows what other nodes have written. If the
 * {@link FailoverDetector} finds that the database may have lost rows, a {@link Reconciliation} searches the last two weeks.
 * Lost rows are queued and written like new ones.
 */
export class TableWriter {
  readonly #options: TableWriterOptions
  readonly #startedAtWallMs: number
  readonly #roundsPerDay: number
  readonly #queue: WriteQueue
  readonly #outage: TableOutage
  readonly #failovers = new FailoverDetector()
  readonly #reconciliation: Reconciliation
  /** The statements for which a table event has been emitted. */
  readonly #reported = new RecentMap<StatementId, 'committed' | 'disputed'>({ limit: MAX_REPORTED_ROWS })
  #state: 'new' | 'started' | 'stopping' | 'stopped' = 'new'
  /** The first round that the previous poll didn't cover. */
  #firstUnpolledRound = 0
  /** Set at startup and after a failure. Nothing is written until a poll has succeeded. */
  #mustPollFirst = true
  /** On the monotonic clock. It is Infinity after a fatal error. */
  #nextPollAtMs = 0
  #running: Promise<void> | undefined
  #sleepController = new AbortController()
  #stopping: Promise<void> | undefined

  constructor(options: TableWriterOptions) {
    this.#options = options
    this.#startedAtWallMs = options.clock.now().wallMs
    this.#roundsPerDay = Math.ceil(DAY_MS / options.settings.intervalMs)
    this.#queue = new WriteQueue(options)
    this.#outage = new TableOutage(options)
    this.#reconciliation = new Reconciliation(options.logger, this.#roundsPerDay)
    options.table.watch?.(() => this.pollSoon())
  }

  /** Idempotent. */
  start(): void {
    if (this.#state !== 'new') return
    this.#state = 'started'
    // Poll right away, so that a problem such as a wrong password is reported at startup and not when the first row is due.
    this.#nextPollAtMs = this.#nowMs + WRITE_DELAY_MS
    this.#wake()
  }

  /**
   * Writes all scheduled rows without waiting for their turns, unless the database is unavailable. Responses that take longer
   * than {@link STOP_TIMEOUT_MS} are ignored, and those rows are checked again after the next start. Idempotent.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  /** Queues a row to be written when it is this node's turn. Nothing is written before {@link start}. */
  enqueue(row: PriceRow, { isLost }: Pick<QueuedRow, 'isLost'> = { isLost: false }): void {
    const { attestation, lastSignedAtMs } = row
    if (this.#queue.find(attestation.id) !== undefined) return

    const { monoMs, wallMs } = this.#options.clock.now()
    const turnDelayMs = this.#options.turnDelayMs?.(attestation) ?? 0
    // A row from before a restart has been waiting since its last signature.
    const isFromBeforeRestart = lastSignedAtMs < this.#startedAtWallMs
    const waitingSinceMs = isFromBeforeRestart ? monoMs - Math.max(0, wallMs - lastSignedAtMs) : monoMs
    this.#queue.schedule({ row, isLost, turnDelayMs, waitingSinceMs, turnAtMs: monoMs + turnDelayMs })

    if (turnDelayMs > 0) this.pollSoon()
    else this.#wake()
  }

  /** Brings the next poll forward, because other nodes may have written rows or the database may have lost some. */
  pollSoon(): void {
    // After a failure, the backoff determines the time of the next poll.
    if (!this.#mustPollFirst) this.#nextPollAtMs = Math.min(this.#nextPollAtMs, this.#nowMs + POLL_DELAY_MS)
    this.#wake()
  }

  /**
   * Writes rows immediately, without waiting for this node's turn, and returns their outcomes. A deferred row has no outcome
   * yet, and is retried later if the writer is running.
   *
   * @throws {TableUnavailableError} if the database is unavailable, or rejects a row that this writer can't retry
   */
  async write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteOutcome>> {
    const results = await this.#insert(rows)

    const outcomes = new Map<StatementId, WriteOutcome>()
    let rejectionReason: string | undefined
    for (const row of rows) {
      const { id } = row.attestation
      const result = results.get(id)
      if (result === undefined) throw new Error(`the table returned no outcome for ${id}`)

      if (result.kind !== 'deferred') outcomes.set(id, result)
      else if (this.#canDefer(id)) this.#defer(row, result.reason)
      else rejectionReason = result.reason
    }

    this.#settle(rows, (id) => outcomes.get(id))
    if (rejectionReason !== undefined) throw new TableUnavailableError('other', rejectionReason)
    return outcomes
  }

  /**
   * Counts the rows in a range of rounds that this node still has to write. That includes any rows that the database has lost,
   * which this call finds and queues.
   *
   * @throws {TableUnavailableError}
   */
  async countMissing(rounds: RoundRange): Promise<number> {
    await this.#compareWithTable(rounds)
    const queuedRounds = this.#queue.list().map(getQueuedRound)
    return queuedRounds.filter((round) => round >= rounds.from && round < rounds.before).length
  }

  /** Returns whether the database has recently reported a statement as committed or as disputed, and undefined if neither. */
  findRow(id: StatementId): 'committed' | 'disputed' | undefined {
    return this.#reported.get(id)
  }

  /** The identity of the database server, as described in {@link TableContents}. It is undefined during an outage. */
  get server(): Hex | undefined {
    return this.#outage.reason === undefined ? this.#failovers.server : undefined
  }

  /** Counts the rows that are waiting for an outcome, including those that are being written. */
  countWaiting(): number {
    return this.#queue.list().length
  }

  /** Returns how long the oldest row has been waiting, including any time before a restart. */
  getOldestWaitMs(): number | undefined {
    return this.#queue.getOldestWaitMs()
  }

  /** Explains why the database is unavailable or rejects some rows. Returns undefined if no problem is known. */
  getProblem(): string | undefined {
    return this.#outage.reason ?? this.#queue.deferred.reason
  }

  /** Returns how long the current problem has lasted, or undefined if there is none. */
  getOutageMs(): number | undefined {
    return this.#outage.durationMs ?? this.#queue.deferred.durationMs
  }

  async #stop(): Promise<void> {
    const { clock, logger } = this.#options
    this.#state = 'stopping'
    this.#sleepController.abort()
    await waitAtMost(clock, STOP_TIMEOUT_MS, this.#running)
    this.#state = 'stopped'

    const rows = this.countWaiting()
    if (rows === 0) return
    logger.info('stopped with unwritten rows; they are saved on disk, and will be written after the next start', {
      rows,
    })
  }

  /** Once this is true, responses from the database are ignored. */
  get #hasStopped(): boolean {
    return this.#state === 'stopped'
  }

  get #nowMs(): number {
    return this.#options.clock.now().monoMs
  }

  #getNextRound(): Round {
    const { clock, settings } = this.#options
    return (getRoundAt(clock.now().wallMs, settings.intervalMs) + 1) as Round
  }

  // The main loop

  /** Makes the main loop reconsider when its next step is due, and starts the loop if it isn't running. */
  #wake(): void {
    this.#sleepController.abort()
    if (this.#running === undefined && this.#getNextStepAtMs() !== undefined) this.#running = this.#run()
  }

  async #run(): Promise<void> {
    for (let atMs = this.#getNextStepAtMs(); atMs !== undefined; atMs = this.#getNextStepAtMs()) {
      const delayMs = atMs - this.#nowMs
      if (delayMs <= 0) {
        await this.#step()
      } else {
        this.#sleepController = new AbortController()
        await this.#options.clock.sleep(delayMs, this.#sleepController.signal).catch(() => undefined)
      }
    }
    this.#running = undefined
  }

  /** Returns when the next step is due: 0 means immediately, and undefined means that the loop should end. */
  #getNextStepAtMs(): number | undefined {
    const hasFailedFatally = this.#nextPollAtMs === Number.POSITIVE_INFINITY
    if (hasFailedFatally) return undefined

    if (this.#state === 'stopping') {
      // A successful poll clears `#mustPollFirst`, even though the outage counts as over only after a successful write.
      const mayBeAvailable = this.#outage.reason === undefined || !this.#mustPollFirst
      return mayBeAvailable && this.#queue.scheduledCount > 0 ? 0 : undefined
    }
    if (this.#state !== 'started') return undefined

    if (this.#mustPollFirst) return this.#nextPollAtMs
    if (this.#shouldReconcile()) return 0
    const nextWriteAtMs = this.#queue.getNextTurnAtMs() + WRITE_DELAY_MS
    return Math.min(this.#nextPollAtMs, nextWriteAtMs, this.#queue.deferred.retryAtMs)
  }

  /** Polls if that is due, and then does the most urgent of three things: write, retry deferred rows, or reconcile. */
  async #step(): Promise<void> {
    try {
      if (this.#state === 'started' && this.#nowMs >= this.#nextPollAtMs) await this.#pollRecentRounds()
      if (this.#hasStopped) return

      const batch = this.#selectBatch()
      if (batch.length > 0) {
        await this.#writeBatch(batch)
      } else if (this.#nowMs >= this.#queue.deferred.retryAtMs) {
        this.#queue.retryDeferred()
      } else if (this.#shouldReconcile()) {
        await this.#reconciliation.compareNextDay((rounds) => this.#compareWithTable(rounds))
      }

      if (this.#queue.isEmpty && this.#reconciliation.isDone) this.#reconciliation.logRestoredRows()
    } catch (error) {
      if (this.#hasStopped) return
      this.#mustPollFirst = true
      this.#nextPollAtMs = this.#nowMs + this.#outage.recordFailure(error, this.countWaiting())
    }
  }

  /** To limit memory use, another day is searched for lost rows only when all scheduled rows have been written. */
  #shouldReconcile(): boolean {
    const hasRoom = this.#queue.scheduledCount === 0 && this.#queue.deferred.size < MAX_DEFERRED_ROWS
    return hasRoom && !this.#reconciliation.isDone
  }

  // Writing

  /** Selects the next rows to write. They are all within a day of the first, which keeps the query in `#writeBatch` small. */
  #selectBatch(): readonly QueuedRow[] {
    // During shutdown, no row waits for its turn.
    const untilMs = this.#state === 'started' ? this.#nowMs : Number.POSITIVE_INFINITY
    const candidates = this.#queue.listDue(untilMs).slice(0, BATCH_SIZE)
    const [first] = candidates
    if (first === undefined) return []

    const firstRound = getQueuedRound(first)
    return candidates.filter((queued) => Math.abs(getQueuedRound(queued) - firstRound) < this.#roundsPerDay)
  }

  async #writeBatch(batch: readonly QueuedRow[]): Promise<void> {
    // Unless this node has the first turn, another node has probably written these rows already.
    if (this.#state === 'started' && batch.some(({ turnDelayMs }) => turnDelayMs > 0)) {
      const rounds = batch.map(getQueuedRound)
      await this.#compareWithTable({ from: Math.min(...rounds) as Round, before: (Math.max(...rounds) + 1) as Round })
    }

    const rows = batch.map(({ row }) => row).filter(({ attestation }) => this.#queue.isScheduled(attestation.id))
    if (rows.length === 0 || this.#hasStopped) return

    const outcomes = await this.write(rows)
    for (const { kind } of outcomes.values()) {
      const isConflict = kind === 'present' || kind === 'slot-taken'
      if (isConflict) this.#options.counters.add('gp_commit_conflicts_total', { outcome: kind })
    }
    if (!this.#hasStopped) this.#outage.recordSuccess(this.#queue.scheduledCount)
  }

  async #insert(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteResult>> {
    try {
      return await this.#options.table.write(rows)
    } catch (error) {
      if (!this.#hasStopped) this.#options.onEvent?.({ kind: 'unanswered', rows })
      throw error
    }
  }

  /** A queued row can always be deferred. A row from a peer's history is deferred only if the writer is running and has room. */
  #canDefer(id: StatementId): boolean {
    if (this.#queue.find(id) !== undefined) return true
    return this.#state === 'started' && this.#queue.deferred.size < MAX_DEFERRED_ROWS
  }

  /** Sets a rejected row aside for a later retry, so that it doesn't hold up the others. */
  #defer(row: PriceRow, reason: string): void {
    const existing = this.#queue.find(row.attestation.id)
    const nowMs = this.#nowMs
    const queued = existing ?? { row, isLost: false, turnDelayMs: 0, waitingSinceMs: nowMs, turnAtMs: nowMs }
    this.#queue.defer(queued, reason)
    this.#options.counters.add('gp_table_failures_total', { code: 'rejected' })
    if (existing === undefined) this.#wake()
  }

  // Reading

  /** Reads the most recent rounds, and reports the rows that other nodes have written. */
  async #pollRecentRounds(): Promise<void> {
    const nextRound = this.#getNextRound()
    // After more than a day without a poll, anything may have changed. Leave the gap to a reconciliation.
    if (nextRound - this.#firstUnpolledRound > this.#roundsPerDay) {
      this.#failovers.reset()
      this.#firstUnpolledRound = nextRound
    }
    this.#nextPollAtMs = this.#nowMs + POLL_INTERVAL_MS

    // Overlap with the previous poll, because rows for its last rounds may have been written since.
    const from = Math.max(0, Math.min(nextRound, this.#firstUnpolledRound) - RECENT_ROUNDS) as Round
    const { committed, disputed } = await this.#compareWithTable({ from, before: nextRound })
    this.#firstUnpolledRound = nextRound

    const toKnownRow = (id: StatementId): KnownRow => ({ id, attestation: this.#options.findAttestation?.(id) })
    this.#reportNewRows('committed', Array.from(committed, toKnownRow))
    this.#reportNewRows('disputed', Array.from(disputed, toKnownRow))

    const isFirstPollAfterOutage = this.#mustPollFirst && this.#outage.reason !== undefined
    if (isFirstPollAfterOutage) this.#queue.restartTurns()
    this.#mustPollFirst = false
  }

  /** Reads a range of rounds, settles the queued rows that the database already has, and queues the rows that it has lost. */
  async #compareWithTable(rounds: RoundRange): Promise<TableContents & { readonly lost: readonly PriceRow[] }> {
    const contents = await this.#options.table.readContents(rounds)
    if (this.#hasStopped) return { ...contents, lost: [] }

    const mayHaveLostRows = this.#failovers.update(contents)
    if (mayHaveLostRows) this.#startReconciliation()

    const { committed, disputed } = contents
    const queuedRows = this.#queue.list().map(({ row }) => row)
    const alreadyStored = queuedRows.filter(({ attestation: { id } }) => committed.has(id) || disputed.has(id))
    this.#settle(alreadyStored, (id) => ({ kind: committed.has(id) ? 'present' : 'slot-taken' }))

    const lost = this.#findLostRows(rounds, contents)
    for (const row of lost) this.enqueue(row, { isLost: true })

    // If there are rows to write, only a successful write proves that an outage is over.
    if (this.#queue.scheduledCount === 0) this.#outage.recordSuccess(0)
    return { ...contents, lost }
  }

  #findLostRows(rounds: RoundRange, { committed, disputed }: TableContents): readonly PriceRow[] {
    const { writtenRows, settings } = this.#options
    if (writtenRows === undefined) return []

    const { network, intervalMs } = settings
    const range = { network, fromMs: rounds.from * intervalMs, untilMs: rounds.before * intervalMs }
    const deferredIds = this.#queue.deferred.list().map(({ row }) => row.attestation.id)
    return writtenRows.findLost(range, new Set([...committed, ...disputed, ...deferredIds]))
  }

  #startReconciliation(): void {
    this.#reconciliation.restart(this.#getNextRound())
    this.#reported.clear()
    this.#options.onEvent?.({ kind: 'invalidated' })
  }

  // Reporting outcomes

  /** Removes rows from the queue and reports their outcomes. Rows without an outcome are skipped. */
  #settle(rows: readonly PriceRow[], getOutcome: (id: StatementId) => WriteOutcome | undefined): void {
    if (this.#hasStopped) return

    const committed: KnownRow[] = []
    const disputed: KnownRow[] = []
    for (const row of rows) {
      const { attestation } = row
      const { id } = attestation
      const outcome = getOutcome(id)
      if (outcome === undefined) continue

      this.#settleRow(row, outcome)
      if (outcome.kind === 'slot-taken') disputed.push({ id, attestation })
      else if (outcome.kind !== 'rejected') committed.push({ id, attestation })
    }

    this.#reportNewRows('committed', committed)
    this.#reportNewRows('disputed', disputed)
  }

  #settleRow(row: PriceRow, outcome: WriteOutcome): void {
    const { logger, counters, onSettled } = this.#options
    const { id } = row.attestation
    const queued = this.#queue.find(id)
    this.#queue.remove(id)

    if (queued !== undefined) counters.add('gp_rows_total', { outcome: OUTCOME_LABELS[outcome.kind] })
    const wasInserted = outcome.kind === 'written' || outcome.kind === 'slot-taken'
    if (wasInserted && queued?.isLost === true) this.#reconciliation.recordRestoredRow()
    if (outcome.kind === 'rejected') {
      const message = 'a row violates a constraint of gossip-price and will not be retried; please report this'
      logger.error(message, { id, reason: outcome.reason })
    }

    try {
      onSettled?.(row, outcome)
    } catch (error) {
      logger.error('unexpected error while processing the outcome of a write; please report this', { id, error })
    }
  }

  /** Emits a table event for those rows that haven't been reported yet. */
  #reportNewRows(kind: 'committed' | 'disputed', rows: readonly KnownRow[]): void {
    const newRows = rows.filter(({ id }) => this.#reported.get(id) !== kind)
    for (const { id } of newRows) this.#reported.set(id, kind)
    if (newRows.length > 0 && !this.#hasStopped) this.#options.onEvent?.({ kind, rows: newRows })
  }
}
