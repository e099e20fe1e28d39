import { HOUR_MS } from '../../lib/time.ts'
import type { NetworkSettings } from '../../protocol/network.ts'

// A feed contract accepts any signed price that is younger than its submission window, which the contract calls `maxAge`. Whoever
// submits a price can choose among all prices in that window, so the window should be as short as possible.

type Timing = Pick<NetworkSettings, 'intervalMs' | 'quietPeriodMs'>

/** The time to allow for a transaction to be included in a block: two or three blocks of Ethereum. */
const INCLUSION_MS = 30_000
/** The time to allow for the nodes to collect signatures and write the row, and for `push` to poll them. */
const DELIVERY_MS = 30_000

/**
 * Returns the age that a price reaches before the next one is available: one round, plus the quiet period in which the nodes wait
 * for further signatures. A submission window must be longer than this.
 */
export function getWindowFloorMs({ intervalMs, quietPeriodMs }: Timing): number {
  return intervalMs + quietPeriodMs
}

/** Returns the shortest window, rounded up to whole seconds, with which `push` always has a price that it can submit. */
export function getDefaultWindowMs(timing: Timing): number {
  return Math.ceil((getWindowFloorMs(timing) + DELIVERY_MS + INCLUSION_MS) / 1_000) * 1_000
}

/**
 * Returns the maximum age at which a price is still sent. An older price might arrive too late, revert, and still cost gas. The
 * safety margin never takes up more than a quarter of the window.
 */
export function getMaxSendableAgeMs(windowMs: number): number {
  return windowMs - Math.min(INCLUSION_MS, windowMs / 4)
}

/** Returns how old the network's newest price may be before that counts as a problem. It allows for missed rounds. */
export function getToleratedAgeMs(intervalMs: number): number {
  return Math.max(HOUR_MS, 2 * intervalMs)
}
