import { HOUR_MS } from '../lib/time.ts'
import type { NetworkConstants } from '../protocol/network.ts'

// A feed accepts any signed price that is younger than its submission window, which the contract calls `maxAge`. Whoever
// submits can choose among those prices, so the window should be as short as possible.

type Timing = Pick<NetworkConstants, 'intervalMs' | 'quietPeriodMs'>

/** The time to allow for a transaction to be included in a block: two or three blocks of Ethereum. */
const INCLUSION_MS = 30_000
/** The time to allow for the nodes to collect signatures and write the row, and for `push` to poll them. */
const DELIVERY_MS = 30_000

/** The age that a price reaches, at the very least, before the next one is written. A window must be longer than this. */
export function getWindowFloorMs({ intervalMs, quietPeriodMs }: Timing): number {
  return intervalMs + quietPeriodMs
}

/** The shortest window, in whole seconds, with which `push` has a price that it can submit at any time. */
export function getDefaultWindowMs(timing: Timing): number {
  return Math.ceil((getWindowFloorMs(timing) + DELIVERY_MS + INCLUSION_MS) / 1_000) * 1_000
}

/** The age after which a price is no longer sent, because the transaction might arrive too late, revert, and still cost gas. */
export function getMaxSendableAgeMs(windowMs: number): number {
  return windowMs - Math.min(INCLUSION_MS, windowMs / 4)
}

/** How old the network's newest price may be before that counts as a problem. It allows for missed rounds. */
export function getToleratedAgeMs(intervalMs: number): number {
  return Math.max(HOUR_MS, 2 * intervalMs)
}
