import * as noble from '@noble/secp256k1'
import { type Address, publicKeyToAddress } from './address.ts'
import type { Signature } from './statement.ts'

/** `recover` of `Secp256k1`, apart from its other functions: pages that only verify are smaller without them. */
export function recoverAddress(digest: Uint8Array, signature: Signature): Address | undefined {
  // noble puts the recovery byte first; Ethereum puts it last, plus 27.
  const recovered = new Uint8Array(65)
  recovered[0] = (signature[64] ?? 0) - 27
  recovered.set(signature.subarray(0, 64), 1)
  try {
    return publicKeyToAddress(noble.recoverPublicKey(recovered, digest, { prehash: false, isCompressed: false }))
  } catch {
    // r is not that of any point.
    return undefined
  }
}
