import type { PoolView } from '../../core/consensus/statement-pool.ts'
import type { Instant } from '../../lib/clock.ts'
import type { Address } from '../../protocol/address.ts'
import { isRecentSignature } from '../../protocol/status.ts'

/** Finds the signers whose signatures this node has just received. They are online, even if no status from them has arrived yet. */
export function findRecentSignersInPool(pool: Pick<PoolView, 'getIds' | 'get'>, now: Instant): ReadonlySet<Address> {
  const recentSigners = new Set<Address>()
  for (const id of pool.getIds()) {
    for (const [signer, signedAtMs] of pool.get(id)?.snapshot(now).signedAtMs ?? []) {
      if (isRecentSignature(signedAtMs, now.wallMs)) recentSigners.add(signer)
    }
  }
  return recentSigners
}
