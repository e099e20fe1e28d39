import type { Price } from './price.ts'
import type { StatementId, VerifiedSignature } from './statement.ts'

/** The reasons that a signer can publish for not co-signing a statement. docs/protocol.md explains each of them. */
export const REFUSAL_REASONS = [
  'deviation',
  'outside-window',
  'feed-down',
  'slot-signed',
  'slot-contested',
  'old-round',
  'no-memory',
  'disk',
  'paused',
] as const

export type RefusalReason = (typeof REFUSAL_REASONS)[number]

export function isRefusalReason(text: string): text is RefusalReason {
  return (REFUSAL_REASONS as readonly string[]).includes(text)
}

/** A signed message that explains why a signer didn't co-sign a statement. It only informs operators, and has no other effect. */
export interface Refusal {
  readonly network: string
  readonly statement: StatementId
  readonly reason: RefusalReason
  /** The price that the refusing signer fetched itself. Only set if the reason is `deviation`. */
  readonly ownPrice: Price | undefined
  /** The statement that the signer has already signed for this pair, round and proposer. Only set for the reason `slot-signed`. */
  readonly signedInstead: StatementId | undefined
  /** Milliseconds since the Unix epoch, according to the refusing signer's clock. */
  readonly refusedAt: number
}

/** A refusal whose signature has been verified. */
export interface SignedRefusal extends VerifiedSignature {
  readonly refusal: Refusal
}
