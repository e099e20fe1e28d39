/**
 * The page uses the nodes' time if this computer's clock is wrong. Otherwise, new prices would look outdated, or outdated
 * prices would look new.
 */

import type { Network } from '../../site/api-types.ts'
import { formatDurationRoundedUp } from '../../site/ui/time-format.ts'

/** Smaller differences are ignored, because clocks commonly differ by a few seconds. */
const TOLERANCE_MS = 10_000

/** How far the nodes' clocks are ahead of this computer's clock. */
let networkAheadMs = 0

/** Returns the current time according to the nodes. */
export function getNetworkTimeMs(): number {
  return Date.now() + networkAheadMs
}

/**
 * Measures this computer's clock offset from a response of `/v1/network` that has just arrived.
 *
 * @param requestedAtMs - when the request was sent, according to this computer's clock
 */
export function updateClockOffset({ nodes, self, clockOffsetMs }: Network, requestedAtMs: number): void {
  const localNode = nodes.find(({ signer }) => signer === self)
  // The node's clock can be wrong too, so correct it by the offset that the node has measured against the other nodes.
  const respondedAtMs = Date.parse(localNode?.sentTime ?? '') + (clockOffsetMs ?? 0)

  // If the clocks agree, `respondedAtMs` lies between the time of the request and now. The offset is its distance from that span.
  const distanceBeforeSpanMs = Math.max(0, requestedAtMs - respondedAtMs)
  const distanceAfterSpanMs = Math.max(0, respondedAtMs - Date.now())
  const offsetMs = distanceAfterSpanMs - distanceBeforeSpanMs
  networkAheadMs = Math.abs(offsetMs) > TOLERANCE_MS ? offsetMs : 0
}

/** Returns a warning if this computer's clock is wrong, and an empty string otherwise. */
export function describeClockOffset(): string {
  if (networkAheadMs === 0) return ''
  const amount = formatDurationRoundedUp(Math.abs(networkAheadMs))
  const direction = networkAheadMs < 0 ? 'ahead of' : 'behind'
  return `This computer's clock is ${amount} ${direction} the nodes' clocks. Please correct it. Until then, this page uses the nodes' time.`
}
