import { RecentMap } from '../lib/recent-map.ts'
import type { Address } from './address.ts'
import { toHex } from './hex.ts'
import type { Curve } from './signature.ts'

/**
 * Wraps a curve so that it recovers the signer of each signature only once. Recovery is expensive, and some callers receive the
 * same signatures repeatedly.
 *
 * @param limit - the number of recent signatures to cache
 */
export function createCachingCurve(curve: Curve, limit = 4_096): Curve {
  const cache = new RecentMap<string, Address | undefined>({ limit })
  return {
    recover(digest, signature) {
      const key = toHex(digest) + toHex(signature)
      const signer = cache.has(key) ? cache.get(key) : curve.recover(digest, signature)
      // The key is set even after a cache hit, to mark it as recently used.
      cache.set(key, signer)
      return signer
    },
  }
}
