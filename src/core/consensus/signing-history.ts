import type { Attestation, Round, Slot, StatementId } from '../../protocol/statement.ts'

/**
 * The number of rounds that the signing history keeps. A signer refuses to sign any round that it has pruned. This margin lets
 * a signer whose clock was ahead by up to this many rounds sign again as soon as the clock is corrected.
 */
export const RETAINED_ROUNDS = 100

/**
 * The on-disk record of what one key has signed. It keeps a node from signing two statements for a slot across restarts. Any method
 * throws if the disk fails.
 */
export interface SigningHistory {
  /**
   * The wall-clock time from which this history is complete. Earlier rounds may have been signed with the same key from
   * another data directory. It is 0 if the key and the history were created together.
   */
  readonly completeFromMs: number
  /** Returns the id of the statement that was signed for a slot, if any. */
  findSignedInSlot(slot: Slot): StatementId | undefined
  /** Returns the newest round that was deleted from the history for this proposer and pair, or -1 if there is none. */
  getLowWaterMark(slot: Omit<Slot, 'round'>): Round
  /**
   * Atomically records statements with all their known signatures, including this key's. They are on disk when this returns.
   *
   * @throws if the disk fails, in which case the signatures must not be used
   */
  record(attestations: readonly Attestation[]): void
  /** Loads everything that was signed in this round or later, so that it can be republished after a restart. */
  loadSince(network: string, round: Round): Attestation[]
  /** Loads everything that was signed in one round, without reading the others. */
  loadRound(network: string, round: Round): Attestation[]
  /**
   * Records the promise to sign nothing more in a round. It is on disk when this returns.
   *
   * @returns the statements that were signed in the round, or undefined if the round may have been pruned
   */
  closeRound(network: string, round: Round): readonly StatementId[] | undefined
  /** A promise outlasts pruning, which may extend it to all earlier rounds. */
  isClosed(network: string, round: Round): boolean
  /** Deletes all rounds before this one, and raises the low-water marks so that those rounds can't be signed again. */
  forgetBefore(network: string, round: Round): void
}
