import type { RoundRange } from '../core/consensus/price-rows.ts'
import type { Components } from '../lib/components.ts'
import { ScheduledTask } from '../lib/scheduled-task.ts'
import { formatCount, formatList, formatUtcTime } from '../lib/text.ts'
import { type DayNumber, formatDay, getDayStartMs } from '../protocol/days/day-record.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import type { Round } from '../protocol/statement.ts'
import type { DayLedger } from './day-ledger.ts'
import { getDayRounds } from './open-days.ts'

/** A round of which the table lacks prices of a pair that were signed. */
export interface IncompleteRound {
  readonly pair: string
  readonly round: Round
}

export interface RoundsTable {
  /** The rounds of a day of which `prices` lacks statements that the record of the day has; `rounds` are all of it. */
  findIncompleteRounds(day: DayNumber, rounds: RoundRange): Promise<readonly IncompleteRound[]>
}

interface IncompleteRoundsComponents extends Pick<Components, 'clock' | 'logger'> {
  readonly table: RoundsTable
  readonly days: Pick<DayLedger, 'getSignedDays' | 'getMissingDays'>
  readonly constants: ConstantsByRound
  /** How old prices are that this node takes over from peers, milliseconds. */
  readonly historyMs: number
}

/** Before, nodes write what they have on their disks, milliseconds. */
export const RESTORE_GRACE_MS = 90_000
/** How often the days that lack prices are compared again, milliseconds. */
const REPEAT_MS = 60_000
/** Earlier days are compared when fewer rounds are incomplete. */
const ROUNDS_LIMIT = 10_000

/**
 * Finds out which prices of signed days the table lacks. Nodes write again what is on their disks; earlier prices can only come
 * from peers with another database, or from a backup, so that operators have to know.
 */
export class IncompleteRoundsMonitor {
  readonly #components: IncompleteRoundsComponents
  readonly #comparing: ScheduledTask
  #days: ReadonlyMap<DayNumber, readonly IncompleteRound[]> = new Map()
  /** The newest first. */
  #withoutRecord: readonly DayNumber[] = []
  /** Whether the other days have been compared. */
  #isCompared = false
  #isStopped = false

  constructor(components: IncompleteRoundsComponents) {
    this.#components = components
    this.#comparing = new ScheduledTask(components, () => void this.#compare())
  }

  /** Compares all signed days: the table may have lost something, or is another one. */
  compareSoon(): void {
    this.#isCompared = false
    this.#comparing.runWithin(RESTORE_GRACE_MS)
  }

  stop(): void {
    this.#isStopped = true
    this.#comparing.cancel()
  }

  getRounds(): readonly IncompleteRound[] {
    return [...this.#days.values()].flat()
  }

  /** What operators have to know; undefined while nothing is missing. */
  describe(): string | undefined {
    const { constants } = this.#components
    if (this.#withoutRecord.length > 0) {
      const names = this.#withoutRecord.map((day) => formatDay(day, constants.network))
      return (
        `the table signed_days lacks the records of ${formatList(names)}, so that prices of these days and of earlier ones ` +
        'cannot be proven. Other nodes send them, or their signers sign them again: see that these are connected. Otherwise, ' +
        'restore the table from a backup'
      )
    }
    const rounds = new Set(this.getRounds().map(({ round }) => round))
    if (rounds.size === 0) return undefined
    const timeOf = (round: number): string => formatUtcTime(round * constants.intervalMs)
    return (
      `the database lacks signed prices of ${formatCount(rounds.size, 'round')} from ${timeOf(Math.min(...rounds))} to ` +
      `${timeOf(Math.max(...rounds))}. They come from nodes with another database: see that one is connected, or restore a ` +
      'backup that has them. gossip-price verify lists these rounds'
    )
  }

  async #compare(): Promise<void> {
    const { clock, table, days, constants, historyMs, logger } = this.#components
    const firstMs = clock.now().wallMs - historyMs
    const incomplete = new Map<DayNumber, readonly IncompleteRound[]>()
    const all = this.#isCompared ? [...this.#days.keys()] : days.getSignedDays().map(({ record }) => record.day)
    const withoutRecord = new Set(days.getMissingDays())
    let count = 0
    // Another server may answer meanwhile.
    this.#isCompared = true
    try {
      for (const day of [...new Set([...withoutRecord, ...all])].toSorted((a, b) => b - a)) {
        if (getDayStartMs(day, constants) < firstMs) break
        const range = getDayRounds(day, constants)
        const rounds = withoutRecord.has(day) ? this.#allOf(range) : await table.findIncompleteRounds(day, range)
        if (rounds.length > 0) incomplete.set(day, rounds)
        count += rounds.length
        if (count >= ROUNDS_LIMIT) break
      }
    } catch (error) {
      if (this.#isStopped) return
      logger.debug('signed days could not be compared with the table', { error })
      this.#isCompared = false
      this.#comparing.runWithin(REPEAT_MS)
      return
    }
    if (this.#isStopped) return
    if (count >= ROUNDS_LIMIT) this.#isCompared = false
    const wasIncomplete = this.describe() !== undefined
    this.#days = incomplete
    this.#withoutRecord = [...withoutRecord].toReversed()
    const description = this.describe()
    if (description !== undefined) this.#comparing.runWithin(REPEAT_MS)
    if (description !== undefined && !wasIncomplete) logger.warn(description)
    if (description === undefined && wasIncomplete) logger.info('the database has all prices of signed days again')
  }

  /** Without the record, nobody knows which of them have prices. */
  #allOf({ from, before }: RoundRange): readonly IncompleteRound[] {
    const { constants } = this.#components
    const rounds = Array.from({ length: before - from }, (_, index) => (from + index) as Round)
    return rounds.flatMap((round) => constants.at(round).pairs.map((pair) => ({ pair, round })))
  }
}
