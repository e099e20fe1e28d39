import { getOrInsert } from '../lib/memoize.ts'
import type { PriceStatement, Round } from '../protocol/statement.ts'

const RECENT_ROUNDS = 20
/** One outage, however long, makes one gap. This many mean that prices keep stopping. */
const MIN_REPORTED_GAPS = 5

/** Notices pairs that keep missing rounds, even if each gap ends before the price is overdue or before anyone checks. */
export class RoundGaps {
  /** By pair: the recent rounds that have a row. */
  readonly #writtenRounds = new Map<string, Set<number>>()

  recordRow({ pair, round }: Pick<PriceStatement, 'pair' | 'round'>): void {
    const rounds = getOrInsert(this.#writtenRounds, pair, () => new Set())
    rounds.add(round)
    const oldest = Math.max(...rounds) - RECENT_ROUNDS
    for (const known of rounds) if (known < oldest) rounds.delete(known)
  }

  /** A warning for each pair that has had many separate gaps recently. */
  getWarnings(currentRound: Round): readonly string[] {
    return [...this.#writtenRounds].flatMap(([pair, rounds]) => {
      const newest = Math.max(...rounds)
      const recent = [...rounds].filter((round) => round >= currentRound - RECENT_ROUNDS && round < newest)
      const gapStarts = recent.map((round) => round + 1).filter((round) => !rounds.has(round))
      if (gapStarts.length < MIN_REPORTED_GAPS) return []
      const summary = `${pair} keeps missing rounds: it had ${gapStarts.length} gaps in the last ${RECENT_ROUNDS} rounds.`
      return [`${summary} For the cause of the latest, run "gossip-price why ${Math.max(...gapStarts)}".`]
    })
  }
}
