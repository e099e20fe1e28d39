// The latency model of the simulated network, and the faults that can affect a message in transit.

import type { Random } from '../../src/lib/clock.ts'

/** The base latency of a link ranges from 2 ms (the same building) to 80 ms (another continent). */
const MIN_BASE_LATENCY_US = 2_000
const MAX_BASE_LATENCY_US = 80_000
/** Every message has exponentially distributed jitter with this mean. */
const MEAN_JITTER_US = 5_000
/** The `delay` fault adds a Pareto-distributed delay, which is usually about a second but can reach minutes. */
const DELAY_PARETO_SHAPE = 1.1
const MIN_DELAY_US = 400_000
export const MAX_DELAY_US = 120_000_000
const MAX_REORDER_DELAY_US = 2_000_000

/** One direction of a connection. */
export interface Link<Peer extends { readonly index: number }> {
  readonly to: Peer
  readonly baseLatencyUs: number
  /** When the previous message arrives. The next one can't arrive earlier, unless it is reordered. */
  lastArrivalUs: number
}

/** A message on its way between two peer ids. */
interface Hop {
  readonly from: string
  readonly to: string
}

/** One copy of a gossip message. */
export interface GossipHop extends Hop {
  readonly topic: string
}

/** The network's current faults. The numbers are probabilities per message. */
export interface NetworkFaults {
  loss: number
  duplication: number
  /** The message is held back, so that later messages overtake it. */
  reordering: number
  /** The message arrives seconds to minutes late, and holds up those behind it. */
  delay: number
  /** Returns true if messages from one node can't reach another. A partition may only affect one direction. */
  isPartitioned: (fromIndex: number, toIndex: number) => boolean
  /** Returns how long an attacker holds a gossip message back, or Infinity if it drops the message. This doesn't affect other messages. */
  getGossipDelayUs: (hop: GossipHop) => number
  /** The same for a request or a response. */
  getRequestDelayUs: (hop: Hop) => number
}

interface SendContext {
  readonly fromIndex: number
  readonly nowUs: number
  readonly random: Random
  readonly faults: NetworkFaults
}

/** Returns the state of a network without any faults. */
export function createNetworkFaults(): NetworkFaults {
  return {
    loss: 0,
    duplication: 0,
    reordering: 0,
    delay: 0,
    isPartitioned: () => false,
    getGossipDelayUs: () => 0,
    getRequestDelayUs: () => 0,
  }
}

/** Draws the latency of a new link. Short latencies are more likely than long ones. */
export function drawBaseLatencyUs(random: Random): number {
  return MIN_BASE_LATENCY_US + random() ** 2 * (MAX_BASE_LATENCY_US - MIN_BASE_LATENCY_US)
}

/** Returns the arrival time of a message that is sent now, or undefined if it is lost. Updates `link.lastArrivalUs`. */
export function drawArrivalUs(
  link: Link<{ readonly index: number }>,
  { fromIndex, nowUs, random, faults }: SendContext,
): number | undefined {
  if (faults.isPartitioned(fromIndex, link.to.index)) return undefined
  if (drawFault(random, faults.loss)) return undefined

  const arrivalUs = nowUs + Math.ceil(drawLatencyUs(random, link.baseLatencyUs, faults))
  if (drawFault(random, faults.reordering)) return arrivalUs + Math.ceil(random() * MAX_REORDER_DELAY_US)

  link.lastArrivalUs = Math.max(link.lastArrivalUs, arrivalUs)
  return link.lastArrivalUs
}

/** Decides whether a fault hits one message. No random number is used up while the fault is off. */
export function drawFault(random: Random, probability: number): boolean {
  return probability > 0 && random() < probability
}

function drawLatencyUs(random: Random, baseLatencyUs: number, faults: NetworkFaults): number {
  const normalLatencyUs = baseLatencyUs - MEAN_JITTER_US * Math.log(1 - random())
  if (!drawFault(random, faults.delay)) return normalLatencyUs

  const delayUs = MIN_DELAY_US * (1 - random()) ** (-1 / DELAY_PARETO_SHAPE)
  return normalLatencyUs + Math.min(MAX_DELAY_US, delayUs)
}
