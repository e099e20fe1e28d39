import type { Address } from '../../src/protocol/address.ts'
import { equalBytes, toHex } from '../../src/protocol/hex.ts'
import type { Secp256k1 } from '../../src/protocol/signature.ts'

/** The cache is simply emptied at this size, because signatures from old rounds are not needed again. */
const MAX_CACHED_SIGNATURES = 100_000
/** Where the cache key starts in a signature, which consists of r (32 bytes), s (32 bytes) and v. It is within s. */
const CACHE_KEY_OFFSET = 34

interface CachedRecovery {
  readonly digest: Uint8Array
  readonly signature: Uint8Array
  readonly signer: Address | undefined
}

/** Wraps a curve that all simulated nodes share, so that each signature's signer is only recovered once. */
export function createMemoizedCurve(curve: Secp256k1): Secp256k1 {
  const recoveries = new Map<number, CachedRecovery>()
  const addressesByKey = new Map<string, Address | undefined>()
  return {
    ...curve,
    implementation: curve.implementation,
    sign: (digest, privateKey) => curve.sign(digest, privateKey),

    recover(digest, signature) {
      const key = getCacheKey(signature)
      const cached = recoveries.get(key)
      if (cached !== undefined && equalBytes(cached.signature, signature) && equalBytes(cached.digest, digest)) {
        return cached.signer
      }

      if (recoveries.size >= MAX_CACHED_SIGNATURES) recoveries.clear()
      const signer = curve.recover(digest, signature)
      recoveries.set(key, { digest, signature, signer })
      return signer
    },

    getAddress(privateKey) {
      const key = toHex(privateKey)
      if (!addressesByKey.has(key)) addressesByKey.set(key, curve.getAddress(privateKey))
      return addressesByKey.get(key)
    },
  }
}

/** Signatures look random, so four of their bytes make a cheap hash. A collision only causes a cache miss. */
function getCacheKey(signature: Uint8Array): number {
  let key = 0
  for (let index = CACHE_KEY_OFFSET; index < CACHE_KEY_OFFSET + 4; index++) key = (key << 8) | (signature[index] ?? 0)
  return key
}
