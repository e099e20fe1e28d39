import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import { getOldestOpenRound } from '../../core/consensus/timing.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import { type HistoryRange, type UtcDayHash, getUtcDay, computeHistoryRoot } from '../../protocol/history.ts'
import type { ConstantsByRound } from '../../protocol/network.ts'
import type { Round } from '../../protocol/statement.ts'
import { HistorySession, type HistorySyncComponents } from './history-session.ts'
import type { RequestOfKind, ResponseTo, SyncPeer } from './sync-peer.ts'
import { SyncError } from './sync-error.ts'

/** A row follows its quorum by so many quiet periods at most. */
const QUIET_PERIODS = 3
/** Days remembered; a hundred years have nine times as many. */
const FRUITLESS_DAYS_LIMIT = 4_096

/** How long rows may take into the table after the end of their round, milliseconds. */
function writingMs(constants: Pick<ConstantsByRound, 'intervalMs' | 'at'>, wallMs: number): number {
  // The newest round that can have ended decides: rounds before it are older by more than a few quiet periods.
  const newest = (getOldestOpenRound(wallMs, constants.intervalMs) - 1) as Round
  return QUIET_PERIODS * constants.at(newest).quietPeriodMs
}

/**
 * The history that a node takes part in, by its own wall clock. It ends where statements may still be collected, which are
 * compared as pending statements, or be on their way into the table.
 *
 * @param options - `historyMs`: how far back; Infinity is all of it
 */
export function getHistoryRange(
  constants: Pick<ConstantsByRound, 'intervalMs' | 'at'>,
  { wallMs, historyMs }: { readonly wallMs: number; readonly historyMs: number },
): HistoryRange {
  const { intervalMs } = constants
  const untilMs = getOldestOpenRound(wallMs - writingMs(constants, wallMs), intervalMs) * intervalMs
  return { fromDay: getUtcDay(Math.max(0, wallMs - historyMs)), untilMs: Math.max(0, untilMs) }
}

/** How far a session is in which histories differ. */
export interface HistoryProgress {
  /** Days that differ, and how many of them are done. */
  readonly days: number
  readonly daysDone: number
  /** What is done, 0 to 1. */
  readonly fraction: number
  /** Rows brought to the table. */
  readonly rows: number
}

interface SessionOptions {
  /** The range of the summary request and its response, when the peer has been asked already. */
  readonly opened?: { readonly range: HistoryRange; readonly summary: ResponseTo<'summary'> }
  readonly onProgress?: (progress: HistoryProgress) => void
}

/** How a session of history with a peer ended. */
export interface HistorySyncResult extends Readonly<HistorySession['rowCounts']> {
  /**
   * - `same`: both hold the same
   * - `shared`: both commit to the same database
   * - `not-served`: the peer has no history to offer, or none of that time
   * - `complete`: all days that differ were compared
   * - `stopped`: it ended before, for `reason`; the next session continues there
   */
  readonly outcome: 'same' | 'shared' | 'not-served' | 'complete' | 'stopped'
  readonly reason: string | undefined
}

/** Takes over what peers have committed and this node has not. */
export class HistorySync {
  readonly #components: HistorySyncComponents
  readonly #historyMs: number
  /**
   * Days that differ and were compared without a gain, by both hashes: the peer lacks something, or has what does not
   * count here. They are skipped until one of the hashes changes.
   */
  readonly #fruitless = new RecentMap<string, true>({ limit: FRUITLESS_DAYS_LIMIT })
  /** Days that sessions with other peers compare, or have compared while any session runs, by the peer's hash. */
  readonly #claimed = new Set<string>()
  #sessions = 0

  /** @param historyMs - how far back history is taken over, milliseconds; Infinity is all of it */
  constructor(components: HistorySyncComponents, historyMs: number) {
    this.#components = components
    this.#historyMs = historyMs
  }

  /**
   * How long it takes until all rounds that have ended are part of history, milliseconds. Until then, peers serve the
   * newest of them neither as pending statements nor as history. Negative when they already are.
   */
  get incompleteForMs(): number {
    const { clock, constants } = this.#components
    const { wallMs } = clock.now()
    return writingMs(constants, wallMs) - (wallMs % constants.intervalMs)
  }

  /** The request that opens a session. */
  createSummaryRequest(): RequestOfKind<'summary'> & { readonly range: HistoryRange } {
    const { clock, table, constants } = this.#components
    const range = getHistoryRange(constants, { wallMs: clock.now().wallMs, historyMs: this.#historyMs })
    return { kind: 'summary', range, mark: table.server }
  }

  /**
   * Compares history with a peer, and takes over what is missing here, the newest day first. Sessions with several peers
   * at a time share the days. Never throws for what a peer or the table does.
   */
  async sync(peer: SyncPeer, { opened, onProgress }: SessionOptions = {}): Promise<HistorySyncResult> {
    const { history, table, logger } = this.#components
    const session = new HistorySession(this.#components, peer)
    const end = (outcome: HistorySyncResult['outcome'], reason?: string): HistorySyncResult => {
      return { ...session.rowCounts, outcome, reason }
    }
    this.#sessions += 1
    try {
      const request = this.createSummaryRequest()
      const { range: asked, summary } = opened ?? { ...request, summary: await peer.request(request) }
      const { shared, mark, range, root } = summary
      if (shared || (mark !== undefined && mark === table.server)) return end('shared')
      if (range === undefined) return end('not-served')
      if (range.fromDay < asked.fromDay || range.untilMs > asked.untilMs) throw peer.penalize('bad-range')
      const own = await history.readDays(range)
      if (computeHistoryRoot(own) === root) return end('same')

      const ownHashes = new Map(own.map(({ day, hash }) => [day, hash]))
      const keyOf = ({ day, hash }: UtcDayHash): string => `${day} ${ownHashes.get(day) ?? ''} ${hash}`
      const theirs = await session.fetchDays(range)
      const differing = theirs.filter((day) => ownHashes.get(day.day) !== day.hash && !this.#fruitless.has(keyOf(day)))
      const report = (daysDone: number, partOfDay = 0): void => {
        const [days, rows] = [differing.length, session.storedRows + session.rowCounts.refused]
        onProgress?.({ days, daysDone, fraction: (daysDone + partOfDay) / days, rows })
      }
      // A new node has current prices first.
      for (const [done, day] of differing.toReversed().entries()) {
        const claim = `${day.day} ${day.hash}`
        if (!this.#claimed.has(claim)) {
          this.#claimed.add(claim)
          const before = session.storedRows
          try {
            await session.syncDay(day.day, range, (part) => report(done, part))
          } catch (error) {
            this.#claimed.delete(claim)
            throw error
          }
          if (session.storedRows === before) this.#fruitless.set(keyOf(day), true)
        }
        report(done + 1)
      }
      return end('complete')
    } catch (error) {
      if (error instanceof SyncError) return end('stopped', error.reason)
      if (error instanceof TableUnavailableError) return end('stopped', 'table')
      if (peer.signal.aborted) return end('stopped', 'stopped')
      logger.error('history was not taken over; please report this', { error })
      return end('stopped', 'internal-error')
    } finally {
      this.#sessions -= 1
      if (this.#sessions === 0) this.#claimed.clear()
    }
  }
}
