import { DAY_MS } from '../../lib/time.ts'
import type { Round } from '../../protocol/statement.ts'
import { ROW_RETENTION_MS } from '../consensus/pending-row-store.ts'
import { MAX_LOST_ROWS_PER_QUERY } from '../consensus/pending-rows.ts'
import type { PriceRow, RoundRange } from '../consensus/price-rows.ts'

const RETENTION_DAYS = ROW_RETENTION_MS / DAY_MS

/** Compares a range of rounds in the database with the node's disk, and queues the rows that the database has lost. */
type CompareRounds = (rounds: RoundRange) => Promise<{ readonly lost: readonly PriceRow[] }>

/**
 * The progress of a reconciliation, which searches the last two weeks for rows that the database has lost. It starts with the
 * newest day and handles at most one day at a time, because lost rows stay in memory until they have been rewritten.
 */
export class Reconciliation {
  readonly #roundsPerDay: number
  #remaining: RoundRange = { from: 0 as Round, before: 0 as Round }

  constructor(roundsPerDay: number) {
    this.#roundsPerDay = roundsPerDay
  }

  get isDone(): boolean {
    return this.#remaining.from >= this.#remaining.before
  }

  /** Starts over with the two weeks before `nextRound`. */
  restart(nextRound: Round): void {
    const from = Math.max(0, nextRound - RETENTION_DAYS * this.#roundsPerDay) as Round
    this.#remaining = { from, before: nextRound }
  }

  async compareNextStep(roundsPerStep: number, compare: CompareRounds): Promise<void> {
    const remaining = this.#remaining
    const stepStart = Math.max(remaining.from, remaining.before - roundsPerStep) as Round
    const { lost } = await compare({ from: stepStart, before: remaining.before })

    // If the query for lost rows hit its limit, the step has to be compared again. `lost` can be shorter than the limit even
    // then, because corrupt rows are removed from it afterwards. So only a result far below the limit counts as complete.
    const isStepComplete = lost.length < MAX_LOST_ROWS_PER_QUERY / 2
    // If the comparison revealed another failover, `restart` has replaced the range, which must not be overwritten here.
    const wasRestarted = remaining !== this.#remaining
    if (isStepComplete && !wasRestarted) this.#remaining = { from: remaining.from, before: stepStart }
  }
}
