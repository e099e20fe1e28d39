import { RecentMap } from '../lib/recent-map.ts'
import type { Address } from './address.ts'
import { toHex } from './hex.ts'
import type { Curve } from './signature.ts'

/** Recovers each signature once, for those who receive the same ones again and again. @param limit - how many are remembered */
export function createCachingCurve(curve: Curve, limit = 4_096): Curve {
  const known = new RecentMap<string, Address | undefined>({ limit })
  return {
    recover(digest, signature) {
      const key = toHex(digest) + toHex(signature)
      const signer = known.has(key) ? known.get(key) : curve.recover(digest, signature)
      known.set(key, signer)
      return signer
    },
  }
}
