/** The invariants that are checked. */
export const INVARIANTS = {
  'signed-once': 'an honest signer signs one statement of a slot, also after crashes',
  'valid-row': 'a row has a quorum of distinct allowed signers over exactly its content',
  'one-row-a-slot': 'a slot has one row, unless dishonest signers suffice for two quorums',
  'honest-range':
    "a price with a quorum is within 0.1% of the honest proposals' range, unless too many signers are dishonest or late",
  'collected-once': 'a committed statement is not collected again while its collect window is open',
  'not-before-quiet': 'no row is written before its quiet period is over',
  'not-too-late': 'a row is written as soon as the design allows',
  'no-lost-row': 'a row that an honest node stored at quorum is in the table in the end',
  'same-pending': 'honest nodes hold the same pending statements after the faults have ended',
  'same-history': 'honest nodes with tables of their own have the same history after the faults have ended',
  'newest-status': 'nodes accept only newer statuses of a signer, and at most one in half an interval',
  'bounded-memory': 'a node holds a limited number of statements',
  'one-record-a-day': 'a signed day has one record, while fewer than a third of the signers are dishonest',
  'same-days': 'the same signed days count for all honest nodes after the faults have ended',
  'no-internal-error': 'no node has an internal error',
} as const

export type Invariant = keyof typeof INVARIANTS

/** A violated invariant. The message names node, round and id. */
export class Violation extends Error {
  override readonly name = 'Violation'
  readonly invariant: Invariant

  constructor(invariant: Invariant, message: string, options?: ErrorOptions) {
    super(message, options)
    this.invariant = invariant
  }
}
