import type { Random } from '../../src/lib/clock.ts'
import type { GossipPeer } from './gossip-peer.ts'

/** A reordered message is delayed by at most this, microseconds. */
const REORDER_US = 2_000_000

/** One direction of a connection. */
export interface Link {
  readonly to: GossipPeer
  readonly baseLatencyUs: number
  /** Arrival of the last message, virtual microseconds: messages stay in order. */
  lastArrivalUs: number
}

/** The arrival time of a message that is sent now; undefined if it is lost. */
export function drawArrivalUs(
  link: Link,
  {
    from,
    nowUs,
    random,
    faults,
  }: { readonly from: number; readonly nowUs: number; readonly random: Random; readonly faults: NetworkFaults },
): number | undefined {
  if (faults.isPartitioned(from, link.to.index) || (faults.loss > 0 && random() < faults.loss)) return undefined
  const atUs = nowUs + Math.ceil(drawLatency(random, { distanceUs: link.baseLatencyUs, faults }))
  if (faults.reordering > 0 && random() < faults.reordering) return atUs + Math.ceil(random() * REORDER_US)
  link.lastArrivalUs = Math.max(link.lastArrivalUs, atUs)
  return link.lastArrivalUs
}

/** Current faults of the network: probabilities from 0 to 1. */
export interface NetworkFaults {
  loss: number
  duplication: number
  /** Messages that arrive after later ones. */
  reordering: number
  /** Messages that arrive seconds late. */
  delay: number
  /** Whether messages from one place do not reach another. */
  isPartitioned: (from: number, to: number) => boolean
}

export function createNetworkFaults(): NetworkFaults {
  return { loss: 0, duplication: 0, reordering: 0, delay: 0, isPartitioned: () => false }
}

/** Latency between two places, microseconds: from the same building to another continent. */
const NEAREST_US = 2_000
const FURTHEST_US = 80_000
const JITTER_US = 5_000
/** Delays have a Pareto distribution with this exponent, up to minutes. */
const TAIL_EXPONENT = 1.1
const TAIL_FROM_US = 400_000
const TAIL_LIMIT_US = 120_000_000

/** The latency between two places, microseconds. */
export function drawBaseLatencyUs(random: Random): number {
  return NEAREST_US + random() ** 2 * (FURTHEST_US - NEAREST_US)
}

/** The latency of one message, microseconds. */
export function drawLatency(
  random: Random,
  { distanceUs, faults }: { distanceUs: number; faults: NetworkFaults },
): number {
  const usualUs = distanceUs - JITTER_US * Math.log(1 - random())
  if (faults.delay === 0 || random() >= faults.delay) return usualUs
  return usualUs + Math.min(TAIL_LIMIT_US, TAIL_FROM_US * (1 - random()) ** (-1 / TAIL_EXPONENT))
}
