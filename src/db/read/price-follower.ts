import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { sleepUnlessAborted } from '../../lib/backoff.ts'
import type { Components } from '../../lib/components.ts'
import { splitIntoChunks } from '../../lib/lists.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { Attestation, StatementId } from '../../protocol/statement.ts'
import type {
  CommittedRow,
  CommittedRound,
  PriceReader,
  NetworkRound,
  TableChanges,
  WrittenRow,
} from './price-reader.ts'

/** How often the table is looked at, milliseconds. A node also looks at once when it learns that there are new rows. */
export const POLL_INTERVAL_MS = { command: 1_000, node: 15_000 } as const

interface PriceFollowerOptions extends Pick<Components, 'clock' | 'logger'> {
  /** Those of one network, or of all. */
  readonly prices: Pick<PriceReader, 'readChanges' | 'getPricesByIds' | 'getRounds'>
  readonly pollIntervalMs: number
  /** Rows and rounds of this pair only. @default all */
  readonly pair?: string | undefined
  /** Called with new rows, each once, oldest observed first. */
  readonly onRows?: (rows: readonly CommittedRow[]) => void | Promise<void>
  /** Called with rounds that got or changed their price, oldest first. */
  readonly onRounds?: (rounds: readonly CommittedRound[]) => void | Promise<void>
  /** More rows that are written at once, as by a restored backup, are not reported: a reset follows. @default any number */
  readonly maxRowsPerPoll?: number
  /** Called when what was reported is outdated, and no further report will show it. */
  readonly onReset: (reason: string) => void
  /** Whether to go on; asked before each look. @default always */
  readonly isNeeded?: () => boolean
}

/** Between two looks, milliseconds: rows that are written together share one. */
const LEAST_PAUSE_MS = 50
/** Without a reason to look, the pause is at least so many times as long as the last look took, for tables without an index. */
const REST = 10
/** All rows of a round are usually written within this time, milliseconds: its price is then read once. */
const COLLECT_MS = 500
const RETRY_MS = 2_000
const READ_AT_ONCE = 500
/** Rows that a database had lost are written again, and are not new. */
const KNOWN_ROWS = 16_384
const KNOWN_ROUNDS = 1_000

/** Reports what is written to the table, whoever writes it. */
export class PriceFollower {
  readonly #options: PriceFollowerOptions
  readonly #stopping = new AbortController()
  #hint = new AbortController()
  #started: Promise<void> | undefined
  /** What the last look found, and when it was on the monotonic clock. */
  #last: (TableChanges & { readonly atMs: number }) | undefined
  /** Whether something may have been written of which the next first look does not tell. */
  #hasMissed = false
  /** How long it took. */
  #tookMs = 0
  readonly #rows = new RecentMap<StatementId, true>({ limit: KNOWN_ROWS })
  /** The price of each round as it was reported. */
  readonly #prices = new RecentMap<string, StatementId>({ limit: KNOWN_ROUNDS })
  /** Rounds that may have another price, and when that was noticed. */
  readonly #changed = new Map<string, { readonly round: WrittenRow; readonly atMs: number }>()

  constructor(options: PriceFollowerOptions) {
    this.#options = options
  }

  /**
   * Follows the table until {@link stop}; idempotent. From the moment at which it resolves, nothing new is missed.
   *
   * @param existing - prices that are reported first; newest first
   * @throws {TableUnavailableError} when the database does not answer now; it is waited for all the same
   */
  start(existing?: AsyncIterable<Attestation>): Promise<void> {
    return (this.#started ??= this.#start(existing))
  }

  /** Looks at once, since there may be something new. */
  pollNow(): void {
    this.#hint.abort()
  }

  /** Nothing is reported any more; idempotent. Who has opened the connections closes them. */
  stop(): void {
    this.#stopping.abort()
    this.#hint.abort()
  }

  async #start(existing: AsyncIterable<Attestation> | undefined): Promise<void> {
    try {
      await this.#look()
      const found: WrittenRow[] = []
      for await (const { id, statement } of existing ?? []) found.push({ id, ...statement })
      if (this.#options.onRows === undefined) await this.#reportRounds(found.toReversed())
      else await this.#reportRows(found.toReversed())
    } catch (error) {
      this.#forget()
      throw error
    } finally {
      void this.#follow()
    }
  }

  async #follow(): Promise<void> {
    const { clock, logger, pollIntervalMs: everyMs, isNeeded = () => true } = this.#options
    const { signal } = this.#stopping
    let isLost = false
    for (;;) {
      const delayMs = isLost ? Math.min(RETRY_MS, everyMs) : this.#nextMs()
      await sleepUnlessAborted(clock, LEAST_PAUSE_MS, signal)
      await sleepUnlessAborted(clock, delayMs - LEAST_PAUSE_MS, this.#hint.signal)
      if (signal.aborted) return
      this.#hint = new AbortController()
      if (!isNeeded()) {
        this.#forget()
        this.#started = undefined
        return
      }
      try {
        await this.#look()
        await this.#reportChanged()
        isLost = false
      } catch (error) {
        if (signal.aborted) return
        if (error instanceof TableUnavailableError) {
          if (!isLost) logger.warn('new prices cannot be read now: they come when the database answers', { error })
          isLost = true
        } else {
          logger.error('new prices could not be reported: please report this', { error })
          this.#forget()
        }
      }
    }
  }

  /** Milliseconds until the next look, without a hint. */
  #nextMs(): number {
    const { clock, pollIntervalMs: everyMs } = this.#options
    const { monoMs } = clock.now()
    const pauseMs = Math.max(everyMs, REST * this.#tookMs)
    return Math.min(pauseMs, ...Array.from(this.#changed.values(), ({ atMs }) => atMs + COLLECT_MS - monoMs))
  }

  /** The next look begins anew. */
  #forget(): void {
    this.#last = undefined
    this.#hasMissed = true
    this.#prices.clear()
    this.#changed.clear()
  }

  async #look(): Promise<void> {
    const { clock, prices, pair, maxRowsPerPoll: atMost = Infinity, onReset } = this.#options
    const { monoMs: atMs } = clock.now()
    const last = this.#last
    const since = last && { nowMs: last.nowMs, agoMs: atMs - last.atMs }
    const changes = await this.#read(prices.readChanges(since))
    this.#tookMs = clock.now().monoMs - atMs
    const newOf = (kind: 'written' | 'disputed'): readonly WrittenRow[] => {
      // The first look only finds out what is there.
      const known = new Set((last ?? changes)[kind].map(({ id }) => id))
      return changes[kind].filter((row) => !known.has(row.id) && (pair ?? row.pair) === row.pair)
    }
    const found = newOf('written').filter(({ id }) => !this.#rows.has(id))
    if (found.length > atMost) this.#forget()
    else await this.#reportRows(found)
    for (const row of newOf('disputed')) this.#note(row)
    this.#last = { ...changes, atMs }
    if (!this.#hasMissed) return
    this.#hasMissed = false
    onReset('prices were written that are not reported')
  }

  async #reportRows(rows: readonly WrittenRow[]): Promise<void> {
    const { prices, onRows } = this.#options
    for (const some of splitIntoChunks(rows, READ_AT_ONCE)) {
      const found = onRows === undefined ? [] : await this.#read(prices.getPricesByIds(some.map(({ id }) => id)))
      for (const row of some) {
        this.#rows.set(row.id, true)
        this.#note(row)
      }
      if (found.length > 0) await onRows?.(found)
    }
  }

  #note(round: WrittenRow): void {
    const key = getRoundKey(round)
    if (this.#options.onRounds === undefined || this.#changed.has(key)) return
    this.#changed.set(key, { round, atMs: this.#options.clock.now().monoMs })
  }

  async #reportChanged(): Promise<void> {
    const untilMs = this.#options.clock.now().monoMs - COLLECT_MS
    const due = Array.from(this.#changed).filter(([, { atMs }]) => atMs <= untilMs)
    await this.#reportRounds(due.map(([, { round }]) => round))
    for (const [key] of due) this.#changed.delete(key)
  }

  async #reportRounds(rounds: readonly WrittenRow[]): Promise<void> {
    const { prices, onRounds, onReset } = this.#options
    for (const some of splitIntoChunks(rounds, READ_AT_ONCE)) {
      const found = await this.#read(prices.getRounds(some))
      const ids = new Map(
        found.map(({ price: { attestation } }) => [getRoundKey(attestation.statement), attestation.id]),
      )
      const changed = found.filter(({ price: { attestation } }) => {
        return this.#prices.get(getRoundKey(attestation.statement)) !== attestation.id
      })
      for (const [key, id] of ids) this.#prices.set(key, id)
      for (const { network, pair, round } of some.filter((each) => !ids.has(getRoundKey(each)))) {
        this.#prices.delete(getRoundKey({ network, pair, round }))
        onReset(`round ${round} of ${pair} in ${network} has no price any more: its rows are disputed`)
      }
      if (changed.length > 0) await onRounds?.(changed)
    }
  }

  async #read<T>(answer: Promise<T>): Promise<T> {
    const found = await answer
    this.#stopping.signal.throwIfAborted()
    return found
  }
}

function getRoundKey({ network, pair, round }: NetworkRound): string {
  return `${network} ${pair} ${round}`
}
