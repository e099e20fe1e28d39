import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { sleepUnlessAborted } from '../../lib/backoff.ts'
import type { Components } from '../../lib/components.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Attestation, StatementId } from '../../protocol/statement.ts'
import type {
  CommittedRound,
  CommittedRow,
  NetworkRound,
  PriceReader,
  PreviousPoll,
  TableChanges,
  WrittenRow,
} from './price-reader.ts'

/** How often to poll the table. A node can poll rarely, because it also polls immediately when it learns of new rows. */
export const POLL_INTERVAL_MS = { command: 1_000, node: 15_000 } as const

/** The shortest pause between two polls, which lets rows that are written together share one poll. */
const MIN_PAUSE_MS = 50
/** The pause between scheduled polls is at least this multiple of a poll's duration, so that slow polls don't overload the database. */
const PAUSE_TO_POLL_RATIO = 10
/** The rows of a round usually arrive within this time. We wait that long, so that the round's price is read only once. */
const ROUND_DEBOUNCE_MS = 500
const RETRY_DELAY_MS = 2_000
const READ_BATCH_SIZE = 500
/** We remember reported rows so that we don't report them twice if the database loses them and the nodes write them again. */
const MAX_REMEMBERED_ROWS = 16_384
const MAX_REMEMBERED_ROUNDS = 1_000

interface PriceFollowerOptions extends Pick<Components, 'clock' | 'logger'> {
  /** The reader for one network, or for all networks. */
  readonly prices: Pick<PriceReader, 'readChanges' | 'getPricesByIds' | 'getRounds'>
  readonly pollIntervalMs: number
  /** If this is set, other pairs are ignored. */
  readonly pair?: string | undefined
  /** Receives every new row once, oldest first. */
  readonly onRows?: (rows: readonly CommittedRow[]) => void | Promise<void>
  /** Receives the rounds whose price is new or has changed, oldest first. */
  readonly onRounds?: (rounds: readonly CommittedRound[]) => void | Promise<void>
  /** If one poll finds more new rows than this, for example after a restore, `onReset` is called instead of reporting them. */
  readonly maxRowsPerPoll?: number
  /** Called when the consumer should reload everything, because rows went unreported or a reported price was withdrawn. */
  readonly onReset: (reason: string) => void
  /** Called before each poll. If it returns false, the follower pauses until it is started again. */
  readonly isNeeded?: () => boolean
}

interface CompletedPoll extends TableChanges {
  /** When the poll started, on the local monotonic clock. */
  readonly startedAtMs: number
}

/** Polls the table `prices`, and reports new rows and changed round prices, no matter which node wrote them. */
export class PriceFollower {
  readonly #options: PriceFollowerOptions
  readonly #stopping = new AbortController()
  /** Aborting this ends the pause before the next poll. */
  #wakeUp = new AbortController()
  #started: Promise<void> | undefined
  #lastPoll: CompletedPoll | undefined
  #lastPollDurationMs = 0
  /** Whether rows may have gone unreported, in which case the next successful poll calls `onReset`. */
  #mayHaveMissedRows = false
  readonly #reportedRows = new RecentMap<StatementId, true>({ limit: MAX_REMEMBERED_ROWS })
  /** The statement that was last reported as the price of each round. The keys of this map and the next are from `getRoundKey`. */
  readonly #reportedPrices = new RecentMap<string, StatementId>({ limit: MAX_REMEMBERED_ROUNDS })
  /** The rounds whose price may have changed. */
  readonly #changedRounds = new Map<string, { readonly round: NetworkRound; readonly noticedAtMs: number }>()

  constructor(options: PriceFollowerOptions) {
    this.#options = options
  }

  /**
   * Follows the table until {@link stop} is called. No row that is written after the returned promise resolves is missed. It is safe to
   * call more than once.
   *
   * @param existing - prices to report before any new ones, newest first
   * @throws {TableUnavailableError} if the first poll fails. The follower still keeps running, and waits for the database.
   */
  start(existing?: AsyncIterable<Attestation>): Promise<void> {
    this.#started ??= this.#start(existing)
    return this.#started
  }

  /** Polls without waiting for the interval. Call it when there is reason to expect new rows. */
  pollNow(): void {
    this.#wakeUp.abort()
  }

  /** Stops all reporting. The connections stay open, because they belong to the caller. It is safe to call more than once. */
  stop(): void {
    this.#stopping.abort()
    this.#wakeUp.abort()
  }

  async #start(existing: AsyncIterable<Attestation> | undefined): Promise<void> {
    try {
      await this.#poll()
      const existingRows = await Array.fromAsync(existing ?? [], ({ id, statement }) => ({ id, ...statement }))

      const oldestFirst = existingRows.toReversed()
      if (this.#options.onRows === undefined) await this.#reportRounds(oldestFirst)
      else await this.#reportRows(oldestFirst)
    } catch (error) {
      this.#reset()
      throw error
    } finally {
      void this.#runPollLoop()
    }
  }

  async #runPollLoop(): Promise<void> {
    const { clock, logger, pollIntervalMs, isNeeded = () => true } = this.#options
    const { signal } = this.#stopping
    let isDatabaseDown = false
    for (;;) {
      const delayMs = isDatabaseDown ? Math.min(RETRY_DELAY_MS, pollIntervalMs) : this.#getNextDelayMs()
      await sleepUnlessAborted(clock, MIN_PAUSE_MS, signal)
      await sleepUnlessAborted(clock, delayMs - MIN_PAUSE_MS, this.#wakeUp.signal)
      if (signal.aborted) return
      this.#wakeUp = new AbortController()

      if (!isNeeded()) {
        this.#reset()
        this.#started = undefined
        return
      }

      try {
        await this.#poll()
        await this.#reportDebouncedRounds()
        isDatabaseDown = false
      } catch (error) {
        if (signal.aborted) return
        if (error instanceof TableUnavailableError) {
          if (!isDatabaseDown) logger.warn('cannot read new prices: retrying until the database responds', { error })
          isDatabaseDown = true
        } else {
          logger.bug('failed to deliver new prices: please report this', { error })
          this.#reset()
        }
      }
    }
  }

  /** Returns the time until the next scheduled poll, or until a changed round's debounce time ends if that is sooner. */
  #getNextDelayMs(): number {
    const { clock, pollIntervalMs } = this.#options
    const { monoMs } = clock.now()
    let delayMs = Math.max(pollIntervalMs, PAUSE_TO_POLL_RATIO * this.#lastPollDurationMs)
    for (const { noticedAtMs } of this.#changedRounds.values()) {
      delayMs = Math.min(delayMs, noticedAtMs + ROUND_DEBOUNCE_MS - monoMs)
    }
    return delayMs
  }

  /** Makes the next poll start from scratch and call `onReset`. */
  #reset(): void {
    this.#lastPoll = undefined
    this.#mayHaveMissedRows = true
    this.#reportedPrices.clear()
    this.#changedRounds.clear()
  }

  async #poll(): Promise<void> {
    const { clock, prices, maxRowsPerPoll = Infinity, onReset } = this.#options
    const startMs = clock.now().monoMs
    const lastPoll = this.#lastPoll
    const since = lastPoll && toPreviousPoll(lastPoll, startMs)
    const changes = await this.#awaitUnlessStopped(prices.readChanges(since))
    this.#lastPollDurationMs = clock.now().monoMs - startMs

    // Consecutive polls overlap, so a row is new only if the previous poll didn't return it. The first poll only sets the baseline.
    const baseline = lastPoll ?? changes
    const newRows = this.#findNewRows(changes.written, baseline.written).filter(({ id }) => !this.#reportedRows.has(id))
    if (newRows.length > maxRowsPerPoll) this.#reset()
    else await this.#reportRows(newRows)
    for (const row of this.#findNewRows(changes.disputed, baseline.disputed)) this.#markRoundChanged(row)
    this.#lastPoll = { ...changes, startedAtMs: startMs }

    if (this.#mayHaveMissedRows) {
      this.#mayHaveMissedRows = false
      onReset('some new prices were not reported')
    }
  }

  /** Returns the rows of the followed pair that are not in the baseline. */
  #findNewRows(rows: readonly WrittenRow[], baseline: readonly WrittenRow[]): readonly WrittenRow[] {
    const { pair } = this.#options
    const knownIds = new Set(baseline.map(({ id }) => id))
    return rows.filter((row) => !knownIds.has(row.id) && (pair === undefined || row.pair === pair))
  }

  async #reportRows(rows: readonly WrittenRow[]): Promise<void> {
    const { prices, onRows } = this.#options
    for (const batch of splitIntoChunks(rows, READ_BATCH_SIZE)) {
      let fullRows: readonly CommittedRow[] = []
      if (onRows !== undefined) {
        fullRows = await this.#awaitUnlessStopped(prices.getPricesByIds(batch.map(({ id }) => id)))
      }
      for (const row of batch) {
        this.#reportedRows.set(row.id, true)
        this.#markRoundChanged(row)
      }
      if (fullRows.length > 0) await onRows?.(fullRows)
    }
  }

  #markRoundChanged(round: NetworkRound): void {
    const key = getRoundKey(round)
    if (this.#options.onRounds === undefined || this.#changedRounds.has(key)) return
    this.#changedRounds.set(key, { round, noticedAtMs: this.#options.clock.now().monoMs })
  }

  /** Reports the changed rounds whose debounce time has passed. */
  async #reportDebouncedRounds(): Promise<void> {
    const cutoffMs = this.#options.clock.now().monoMs - ROUND_DEBOUNCE_MS
    const dueRounds = [...this.#changedRounds.values()].filter(({ noticedAtMs }) => noticedAtMs <= cutoffMs)
    const rounds = dueRounds.map(({ round }) => round)
    await this.#reportRounds(rounds)
    for (const round of rounds) this.#changedRounds.delete(getRoundKey(round))
  }

  /** Reads the current prices of these rounds, and reports those that differ from what was reported before. */
  async #reportRounds(rounds: readonly NetworkRound[]): Promise<void> {
    const { prices, onRounds, onReset } = this.#options
    for (const batch of splitIntoChunks(rounds, READ_BATCH_SIZE)) {
      const pricedRounds = await this.#awaitUnlessStopped(prices.getRounds(batch))
      const currentPrices = new Map<string, StatementId>()
      const changed: CommittedRound[] = []
      for (const pricedRound of pricedRounds) {
        const { id, statement } = pricedRound.price.attestation
        const key = getRoundKey(statement)
        currentPrices.set(key, id)
        if (this.#reportedPrices.get(key) !== id) changed.push(pricedRound)
      }
      for (const [key, id] of currentPrices) this.#reportedPrices.set(key, id)

      for (const { network, pair, round } of batch) {
        const key = getRoundKey({ network, pair, round })
        if (currentPrices.has(key)) continue
        this.#reportedPrices.delete(key)
        onReset(`round ${round} of ${pair} in ${network} no longer has a price: its rows are disputed`)
      }
      if (changed.length > 0) await onRounds?.(changed)
    }
  }

  /** Waits for a query, and throws if the follower was stopped in the meantime, so that nothing is reported after {@link stop}. */
  async #awaitUnlessStopped<T>(query: Promise<T>): Promise<T> {
    const result = await query
    this.#stopping.signal.throwIfAborted()
    return result
  }
}

/** Identifies the time of a poll in two ways: by the database's clock, and by how long ago it was on the local monotonic clock. */
function toPreviousPoll(poll: CompletedPoll, monoMs: number): PreviousPoll {
  const { nowMs: databaseTimeMs, startedAtMs } = poll
  return { nowMs: databaseTimeMs, agoMs: monoMs - startedAtMs }
}

function getRoundKey({ network, pair, round }: NetworkRound): string {
  return `${network} ${pair} ${round}`
}
