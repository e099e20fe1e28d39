import { getOrInsert } from '../lib/memoize.ts'
import type { Address } from '../protocol/address.ts'
import type { Attestation, Round, StatementId } from '../protocol/statement.ts'

/** A signer is reported after at least this many rounds without its signature. */
export const MIN_MISSED_ROUNDS = 5
/** A signer is reported only when a working signer is less likely than this to be left out as often. */
const COINCIDENCE = 1e-6

/** The statements of one pair that reached a quorum since a signer's signature was last on one. */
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
 * Finds signers that are online, but whose signatures are on no statement that reaches a quorum.
 *
 * One signature on any such statement shows that a signer works. A missing signature shows much less: a volatile round may
 * have a single row with just a quorum, and signers take turns in a network that has more of them than fit in a row. So the
 * fewer rows there are, and the fewer of the signers each row has, the longer it takes until a signer is reported. Rounds
 * without a quorum, and proposals that don't reach one, count against nobody.
 */
export class SignerActivity {
  /** By online signer, then by pair. */
  #streaks = new Map<Address, Map<string, Streak>>()

  /** Sets whom and what to watch. A signer that goes offline starts afresh when it returns, and so does a removed pair. */
  watch(onlineSigners: readonly Address[], pairs: readonly string[]): void {
    this.#streaks = new Map(
      onlineSigners.map((signer) => {
        const streaks = [...(this.#streaks.get(signer) ?? [])]
        return [signer, new Map(streaks.filter(([pair]) => pairs.includes(pair)))]
      }),
    )
  }

  /** Records a statement that has a quorum and accepts no more signatures. */
  recordQuorum({ id, statement: { pair, round }, signatures }: Attestation): void {
    const candidates = Math.max(this.#streaks.size, signatures.size + 1)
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
      if (round >= streak.lastRound) Object.assign(streak, { lastRound: round, lastStatement: id })
      streak.probability *= 1 - signatures.size / candidates
    }
  }

  /** The signers that have stopped signing, each with the affected pairs. */
  findInactiveSigners(): ReadonlyMap<Address, readonly MissedPair[]> {
    const found = new Map<Address, MissedPair[]>()
    for (const [signer, streaks] of this.#streaks) {
      for (const [pair, { rounds, probability, lastStatement, lastRound }] of streaks) {
        if (rounds < MIN_MISSED_ROUNDS || probability >= COINCIDENCE) continue
        getOrInsert(found, signer, () => []).push({ pair, lastStatement, lastRound })
      }
    }
    return found
  }
}
