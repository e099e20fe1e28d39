import type { Price } from '../../protocol/price.ts'
import type { Refusal, RefusalReason } from '../../protocol/refusal.ts'
import type { StatementId } from '../../protocol/statement.ts'

/**
 * This node's reason for not signing a statement, with a `message` for the log. An objection stays local, whereas a refusal
 * is the signed message that reports it to the network.
 */
export type Objection = { readonly message: string } & (
  | {
      readonly code: 'deviation'
      /** The price that this node observed. The name matches the field of a refusal. */
      readonly ownPrice: Price
      /** Set if the price is merely one of the highest or lowest in a round that has a quorum. That needs no warning. */
      readonly isRoutine?: boolean
    }
  | { readonly code: 'slot-signed'; readonly signedInstead: StatementId }
  | { readonly code: 'not-a-signer' | 'no-signature' | Exclude<RefusalReason, 'deviation' | 'slot-signed'> }
)

/**
 * Converts an objection to the refusal that reports it to the network. Returns undefined if this node is not a signer, or
 * is unable to sign anything, including a refusal.
 */
export function toRefusal(
  objection: Objection,
  fields: Pick<Refusal, 'network' | 'statement' | 'refusedAt'>,
): Refusal | undefined {
  if (objection.code === 'not-a-signer' || objection.code === 'no-signature') return undefined
  return {
    ...fields,
    reason: objection.code,
    ownPrice: objection.code === 'deviation' ? objection.ownPrice : undefined,
    signedInstead: objection.code === 'slot-signed' ? objection.signedInstead : undefined,
  }
}
