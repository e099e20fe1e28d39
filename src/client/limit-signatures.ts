import type { Address } from '../protocol/address.ts'
import { getJsonFields } from '../protocol/json-schemas.ts'

/** An honest node lists one signature per signer. The second allows for a damaged copy before the valid one. */
const MAX_SIGNATURES_PER_SIGNER = 2

/**
 * Limits the work that an untrusted list of signatures can cause, because verifying one takes a millisecond or two.
 * Anybody can create keys, so all signers that aren't trusted share one allowance.
 */
export function limitSignatures<T>(signatures: readonly T[], isTrusted: (signer: Address) => boolean): readonly T[] {
  const countsBySigner = new Map<Address | undefined, number>()
  return signatures.filter((signature) => {
    const signer = getJsonFields(signature)['signer'] as Address
    const trustedSigner = isTrusted(signer) ? signer : undefined
    const count = (countsBySigner.get(trustedSigner) ?? 0) + 1
    countsBySigner.set(trustedSigner, count)
    return count <= MAX_SIGNATURES_PER_SIGNER
  })
}
