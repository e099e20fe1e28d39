import type { Address } from '../../src/protocol/address.ts'
import { equalBytes, toHex } from '../../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../../src/protocol/noble-secp256k1.ts'
import type { Secp256k1 } from '../../src/protocol/signature.ts'

/** Caches are cleared at this size: old rounds are not needed again. */
const MEMORY_LIMIT = 100_000

interface Recovered {
  readonly digest: Uint8Array
  readonly signature: Uint8Array
  readonly signer: Address | undefined
}

/** Recovers each signature once for all nodes. */
export function createMemoizedCurve(curve: Secp256k1): Secp256k1 {
  const recovered = new Map<number, Recovered>()
  const addresses = new Map<string, Address | undefined>()
  return {
    ...curve,
    implementation: curve.implementation,
    sign: (digest, privateKey) => curve.sign(digest, privateKey),
    recover(digest, signature) {
      const key = middleOf(signature)
      const known = recovered.get(key)
      if (known !== undefined && equalBytes(known.signature, signature) && equalBytes(known.digest, digest)) {
        return known.signer
      }
      if (recovered.size >= MEMORY_LIMIT) recovered.clear()
      const signer = curve.recover(digest, signature)
      recovered.set(key, { digest, signature, signer })
      return signer
    },
    getAddress(privateKey) {
      const key = toHex(privateKey)
      if (!addresses.has(key)) addresses.set(key, nobleSecp256k1.getAddress(privateKey))
      return addresses.get(key)
    },
  }
}

/** Four bytes of s, as a hash of the signature. */
function middleOf(signature: Uint8Array): number {
  const [a, b, c, d] = [signature[34] ?? 0, signature[35] ?? 0, signature[36] ?? 0, signature[37] ?? 0]
  return (a << 24) | (b << 16) | (c << 8) | d
}
