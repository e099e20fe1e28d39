import { getOrInsert } from '../../../lib/memoize.ts'
import type { Address } from '../../../protocol/address.ts'
import type { Attestation, Round, StatementId } from '../../../protocol/statement.ts'

/** A signer is reported after at least this many rounds without its signature. */
export const MIN_MISSED_ROUNDS = 5
/** A working signer can miss statements by chance. A signer is reported only if its streak is less likely than this. */
const MAX_FALSE_ALARM_PROBABILITY = 1e-6

/** A run of statements for one pair that reached a quorum without a signer's signature. */
interface Streak {
  rounds: number
  lastRound: Round
  lastStatement: StatementId
  /** The probability of missing all these statements if their signers had been drawn at random. */
  probability: number
}

/** A pair that a signer has stopped signing. */
export interface MissedPair {
  readonly pair: string
  /** The newest statement that reached a quorum without the signer. */
  readonly lastStatement: StatementId
  readonly lastRound: Round
}

/**
 * Finds signers that are online, but whose signatures appear on none of the statements that reach a quorum.
 *
 * One signature on any such statement shows that a signer works, but a missing signature shows little. A volatile round may
 * have a single row with just a quorum, and in a large network not all signers fit in a row. So the fewer rows there are, and
 * the fewer signers each row has, the longer it takes until a signer is reported. Statements without a quorum are ignored.
 */
export class SignerActivity {
  /** Each online signer's current streaks, by pair. */
  #streaks = new Map<Address, Map<string, Streak>>()

  /** Sets the signers and pairs to watch. Any others are forgotten, so they start afresh if they come back. */
  watch(onlineSigners: readonly Address[], pairs: readonly string[]): void {
    const previous = this.#streaks
    this.#streaks = new Map()
    for (const signer of onlineSigners) {
      const retained = [...(previous.get(signer) ?? [])].filter(([pair]) => pairs.includes(pair))
      this.#streaks.set(signer, new Map(retained))
    }
  }

  /** Records a statement that has a quorum and accepts no more signatures. */
  recordQuorum({ id, statement: { pair, round }, signatures }: Attestation): void {
    // Estimate the chance that a working signer is missing from this statement. The candidates are the signers that could have
    // signed it. The estimate is only used for a signer that didn't sign, so there is at least one more candidate than signatures.
    const candidateCount = Math.max(this.#streaks.size, signatures.size + 1)
    const chanceOfBeingLeftOut = 1 - signatures.size / candidateCount
    for (const [signer, streaks] of this.#streaks) {
      if (signatures.has(signer)) {
        streaks.delete(pair)
        continue
      }

      const streak = getOrInsert(streaks, pair, () => ({
        rounds: 1,
        lastRound: round,
        lastStatement: id,
        probability: 1,
      }))
      if (round > streak.lastRound) streak.rounds += 1
      if (round >= streak.lastRound) {
        streak.lastRound = round
        streak.lastStatement = id
      }
      streak.probability *= chanceOfBeingLeftOut
    }
  }

  /** Finds the signers that have stopped signing, each with the affected pairs. */
  findInactiveSigners(): ReadonlyMap<Address, readonly MissedPair[]> {
    const inactive = new Map<Address, MissedPair[]>()
    for (const [signer, streaks] of this.#streaks) {
      for (const [pair, { rounds, probability, lastStatement, lastRound }] of streaks) {
        if (rounds < MIN_MISSED_ROUNDS || probability >= MAX_FALSE_ALARM_PROBABILITY) continue
        getOrInsert(inactive, signer, () => []).push({ pair, lastStatement, lastRound })
      }
    }
    return inactive
  }
}
