import { DEVIATION_SCALE } from '../protocol/network.ts'
import type { Price } from '../protocol/price.ts'
import type { Round } from '../protocol/statement.ts'
import type { FeedPrice } from './feed-contract.ts'

/** When a feed needs a new price. */
export interface PushRules {
  /** The greatest age of the price in the feed, milliseconds. */
  readonly heartbeatMs: number
  /** The least difference of a new price that is worth a transaction, in parts of {@link DEVIATION_SCALE}. */
  readonly deviation: bigint
}

export type DueReason = 'first price' | 'heartbeat' | 'deviation'

/** Why a feed needs a price now; undefined while it does not, or when the price is not newer than that of the feed. */
export function whyDue(
  stored: FeedPrice | undefined,
  next: { readonly price: Price; readonly round: Round },
  { nowMs, heartbeatMs, deviation }: PushRules & { readonly nowMs: number },
): DueReason | undefined {
  if (stored === undefined) return 'first price'
  if (next.round <= stored.round) return undefined
  if (nowMs - stored.timeMs >= heartbeatMs) return 'heartbeat'
  const difference = next.price > stored.price ? next.price - stored.price : stored.price - next.price
  return difference * DEVIATION_SCALE >= stored.price * deviation ? 'deviation' : undefined
}
