import type { Network } from './api-types.ts'
import { formatDuration } from '../ui/format.ts'

/** Clocks of computers often differ by some seconds. */
const TOLERANCE_MS = 10_000

/** How far the clocks of the nodes are ahead of the one of this computer, milliseconds. */
let networkAheadMs = 0

/** Now, by the clocks of the nodes: with a wrong clock, new prices would seem to be old, or old ones new. */
export function getNetworkTimeMs(): number {
  return Date.now() + networkAheadMs
}

/**
 * Compares the clocks. That of the node can be wrong, too: it compares itself with the others.
 *
 * @param askedMs - when the node was asked, by the clock of this computer
 */
export function updateClockOffset({ nodes, self, clockOffsetMs }: Network, askedMs: number): void {
  const sentMs = Date.parse(nodes.find(({ signer }) => signer === self)?.sentTime ?? '') + (clockOffsetMs ?? 0)
  // It answered at some time until now.
  const differenceMs = Math.min(0, sentMs - askedMs) + Math.max(0, sentMs - Date.now())
  networkAheadMs = Math.abs(differenceMs) > TOLERANCE_MS ? differenceMs : 0
}

/** Which clock is wrong; empty if none is. */
export function describeClockOffset(): string {
  if (networkAheadMs === 0) return ''
  const difference = `${formatDuration(Math.abs(networkAheadMs) + 999)} ${networkAheadMs < 0 ? 'ahead of' : 'behind'}`
  return `This computer's clock is ${difference} the nodes' clocks. Please correct it. Until then, this page uses the nodes' time.`
}
