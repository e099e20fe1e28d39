/**
 * Decides whether a price that misses its quorum may still be genuine. It may if nobody has signed the quorum of its round, because
 * the verifier then applies a later one, which may be higher. Such a price is never accepted.
 */
import type { PriceRules } from '../price-rules.ts'
import type { SignerSet } from '../signer-set.ts'
import type { Round } from '../statement.ts'
import { getLargestSizeUpTo } from './quorum-history.ts'

/**
 * - `may-be-genuine`: its signers were probably a quorum at the time. Call the price not checked.
 * - `unlikely`: it is genuine only if the quorum was unusually low. Call the price invalid, but don't delete it.
 * - `invalid`: no other quorum can explain it.
 */
export type Rejection = 'may-be-genuine' | 'unlikely' | 'invalid'

/**
 * Classifies a price that a verifier has rejected.
 *
 * @param problems - everything that is wrong with the price
 * @param signerCount - how many trusted signers have signed it
 */
export function classifyRejection(
  problems: readonly { readonly code: string }[],
  signerCount: number,
  { lowestLikelyQuorum }: PriceRules,
): Rejection {
  const hasOnlyTooFewSigners = problems.every(({ code }) => code === 'below-threshold')
  if (lowestLikelyQuorum === undefined || !hasOnlyTooFewSigners) return 'invalid'
  return signerCount >= lowestLikelyQuorum ? 'may-be-genuine' : 'unlikely'
}

/**
 * Returns the lowest quorum that a statically configured network is likely to have had in a round. Its operators can choose any, but
 * one stolen key must not make a forgery look merely doubtful, unless that key may have been the only signer.
 */
export function getLowestLikelyStaticQuorum(signers: SignerSet, round: Round): number {
  return signers.open ? 1 : Math.min(2, getLargestSizeUpTo(signers, round))
}
