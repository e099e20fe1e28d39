import type { Network } from './api-types.ts'
import { duration } from './format.ts'

/** Clocks of computers often differ by some seconds. */
const TOLERANCE_MS = 10_000

/** How far the clocks of the nodes are ahead of the one of this computer, milliseconds. */
let aheadMs = 0

/** Now, by the clocks of the nodes: with a wrong clock, new prices would seem to be old, or old ones new. */
export function networkNow(): number {
  return Date.now() + aheadMs
}

/**
 * Compares the clocks. That of the node can be wrong, too: it compares itself with the others.
 *
 * @param askedMs - when the node was asked, by the clock of this computer
 */
export function compareClocks({ nodes, self, clockOffsetMs }: Network, askedMs: number): void {
  const sentMs = Date.parse(nodes.find(({ signer }) => signer === self)?.sentTime ?? '') + (clockOffsetMs ?? 0)
  // It answered at some time until now.
  const differenceMs = Math.min(0, sentMs - askedMs) + Math.max(0, sentMs - Date.now())
  aheadMs = Math.abs(differenceMs) > TOLERANCE_MS ? differenceMs : 0
}

/** Which clock is wrong; empty if none is. */
export function clockText(): string {
  if (aheadMs === 0) return ''
  const difference = `${duration(Math.abs(aheadMs) + 999)} ${aheadMs < 0 ? 'ahead of' : 'behind'}`
  return `This computer's clock is ${difference} the nodes' clocks. Please correct it. Until then, this page uses the nodes' time.`
}
