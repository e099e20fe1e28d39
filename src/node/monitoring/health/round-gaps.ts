import { getOrInsert } from '../../../lib/memoize.ts'
import type { PriceStatement, Round } from '../../../protocol/statement.ts'

const RECENT_ROUNDS = 20
/** A pair is reported after this many gaps. One outage causes only one gap however long it lasts, so it is never reported here. */
const MIN_REPORTED_GAPS = 5

/**
 * Notices pairs that keep missing rounds. A *gap* is a run of rounds without a price. Short gaps would otherwise go unnoticed,
 * because each one ends before the price counts as overdue, or before anyone checks.
 */
export class RoundGaps {
  /** For each pair, the recent rounds that have a row. */
  readonly #writtenRounds = new Map<string, Set<number>>()

  recordRow({ pair, round }: Pick<PriceStatement, 'pair' | 'round'>): void {
    const rounds = getOrInsert(this.#writtenRounds, pair, () => new Set())
    rounds.add(round)

    const oldestRound = Math.max(...rounds) - RECENT_ROUNDS
    for (const known of rounds) {
      if (known < oldestRound) rounds.delete(known)
    }
  }

  /** Returns a warning for each pair that has had many separate gaps recently. */
  getWarnings(currentRound: Round): readonly string[] {
    const warnings: string[] = []
    for (const [pair, rounds] of this.#writtenRounds) {
      const gapStarts = findGapStarts(rounds, currentRound)
      if (gapStarts.length < MIN_REPORTED_GAPS) continue

      const summary = `${pair} keeps missing rounds: it had ${gapStarts.length} gaps in the last ${RECENT_ROUNDS} rounds.`
      warnings.push(`${summary} For the cause of the latest, run "gossip-price why ${Math.max(...gapStarts)}".`)
    }
    return warnings
  }
}

/** Finds the first round of each recent gap. Missing rounds after the newest row don't count, since their rows may still come. */
function findGapStarts(writtenRounds: ReadonlySet<number>, currentRound: Round): number[] {
  const newestRound = Math.max(...writtenRounds)
  const recent = [...writtenRounds].filter((round) => round >= currentRound - RECENT_ROUNDS && round < newestRound)
  return recent.map((round) => round + 1).filter((round) => !writtenRounds.has(round))
}
