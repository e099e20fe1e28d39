import type { Random } from '../../src/lib/clock.ts'
import { MAX_PAUSE_MS, type Machine } from '../machine/machine.ts'
import { drawInteger, drawOne, drawSome } from '../runtime/random-streams.ts'
import type { World } from '../world.ts'
import { DROP, PASS, SCATTER, SHUFFLE, STEADY_DELAYS, type Treatment, drawDelayUs } from './gossip-control.ts'
import { isLiarPeer } from './liar.ts'

const REQUEST_TREATMENTS = [PASS, DROP, DROP, SHUFFLE, SCATTER, ...STEADY_DELAYS]
/** The earliest that the liar acts after the start of a round. */
const MIN_OFFSET_MS = 10
/** The liar chooses other links to cut after at most this time. */
const MAX_OUTAGE_US = 100_000_000

/** How the liar delays the honest nodes in one run, in addition to controlling their gossip. */
export interface DelayPlan {
  /** What happens to each request and response between honest nodes. */
  readonly requests: Treatment
  /** How often in a round the liar pauses some of the nodes. */
  readonly pausesPerRound: number
  /** How often in a round the liar closes all connections between one node and the other honest ones. */
  readonly disconnectsPerRound: number
  /** Whether the liar also keeps honest nodes from reconnecting, so that they hold their proposals. */
  readonly causesOutages?: boolean
}

export function drawDelayPlan(random: Random): DelayPlan {
  return {
    requests: drawOne(random, REQUEST_TREATMENTS),
    pausesPerRound: drawOne(random, [0, 1, 1, 2, 4]),
    disconnectsPerRound: drawOne(random, [0, 0, 2, 10]),
  }
}

/** Lets the liar pause the honest nodes, delay and drop their requests, and close their connections, for `durationMs` from now. */
export function takeControlOfDelays(
  world: World,
  plan: DelayPlan,
  { machines, durationMs }: { readonly machines: readonly Machine[]; readonly durationMs: number },
): void {
  const { network, scheduler, settings, trace } = world
  const random = world.streams('control of delays')
  const endUs = scheduler.nowUs + durationMs * 1_000
  trace.record('liar', `controls delays with ${JSON.stringify(plan)}`)

  network.faults.getRequestDelayUs = ({ from, to }) => {
    const isAffected = scheduler.nowUs < endUs && !isLiarPeer(from) && !isLiarPeer(to)
    return isAffected ? drawDelayUs(random, plan.requests) : 0
  }

  function pauseNodes(): void {
    const pauseUs = Math.min(random() * MAX_PAUSE_MS * 1_000, endUs - scheduler.nowUs)
    for (const machine of drawSome(random, machines, drawInteger(random, 1, machines.length))) machine.pause(pauseUs)
  }

  function disconnectNode(): void {
    const peer = drawOne(random, machines).process?.peer
    if (peer === undefined) return
    for (const peerId of peer.connectedPeers()) {
      if (!isLiarPeer(peerId)) network.disconnect(peer, peerId)
    }
  }

  /** Cuts off some honest nodes from the others, and some of those from the liar too. It repeats until the end. */
  function changeOutage(): void {
    if (scheduler.nowUs >= endUs) {
      network.faults.isPartitioned = () => false
      return
    }
    const honest = machines.map(({ index }) => index)
    const separated = drawSome(random, honest, drawInteger(random, 0, honest.length))
    const isolated = separated.filter(() => random() < 0.5)
    network.faults.isPartitioned = (...ends) => {
      const cutOff = ends.every((index) => honest.includes(index)) ? separated : isolated
      return ends.some((index) => cutOff.includes(index))
    }
    network.closePartitionedConnections()
    scheduler.after(Math.min(random() * MAX_OUTAGE_US, endUs - scheduler.nowUs), changeOutage)
  }

  /** Most happens just after a round's start, so the times are spread evenly on a logarithmic scale. */
  function scheduleInRound(roundStartUs: number, action: () => void): void {
    const atUs = roundStartUs + 1_000 * MIN_OFFSET_MS * (settings.intervalMs / MIN_OFFSET_MS) ** random()
    if (atUs >= scheduler.nowUs && atUs < endUs) scheduler.after(atUs - scheduler.nowUs, action)
  }

  if (plan.causesOutages === true) changeOutage()
  const roundUs = settings.intervalMs * 1_000
  for (let startUs = scheduler.nowUs - (scheduler.nowUs % roundUs); startUs < endUs; startUs += roundUs) {
    for (let count = 0; count < plan.pausesPerRound; count++) scheduleInRound(startUs, pauseNodes)
    for (let count = 0; count < plan.disconnectsPerRound; count++) scheduleInRound(startUs, disconnectNode)
  }
}
