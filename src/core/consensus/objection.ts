import type { Price } from '../../protocol/price.ts'
import type { Refusal, RefusalReason } from '../../protocol/refusal.ts'
import type { StatementId } from '../../protocol/statement.ts'

/** Why this node does not sign a statement; `message` explains it. */
export type Objection = { readonly message: string } & (
  | {
      readonly code: 'deviation'
      readonly ownPrice: Price
      /** The statement is merely at the edge of a round that has a price, which is no cause for a warning. */
      readonly isRoutine?: boolean
    }
  | { readonly code: 'slot-signed'; readonly signedInstead: StatementId }
  | { readonly code: 'not-a-signer' | 'no-signature' | Exclude<RefusalReason, 'deviation' | 'slot-signed'> }
)

/**
 * The refusal that tells the network about an objection. It is undefined if this node may not sign anyway, or can't sign a
 * refusal either.
 *
 * @param about - `refusedAt`: this node's wall clock, milliseconds since the Unix epoch
 */
export function toRefusal(
  objection: Objection,
  about: Pick<Refusal, 'network' | 'statement' | 'refusedAt'>,
): Refusal | undefined {
  if (objection.code === 'not-a-signer' || objection.code === 'no-signature') return undefined
  return {
    ...about,
    reason: objection.code,
    ownPrice: objection.code === 'deviation' ? objection.ownPrice : undefined,
    signedInstead: objection.code === 'slot-signed' ? objection.signedInstead : undefined,
  }
}
