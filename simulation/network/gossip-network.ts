import type { Random } from '../../src/lib/clock.ts'
import { selectPeersToDial } from '../../src/p2p/peer-selection.ts'
import { GossipPeer, type GossipPeerOptions } from './gossip-peer.ts'
import type { RandomStreams } from '../runtime/random-streams.ts'
import type { Scheduler } from '../runtime/scheduler.ts'
import { type NetworkFaults, drawBaseLatencyUs, createNetworkFaults } from './link.ts'

/** How often a node checks its number of connections, microseconds. */
const CONNECT_CHECK_US = 5_000_000
const FIRST_DIAL_US = 50_000

export interface Traffic {
  messages: number
  bytes: number
}

/** The members of the network and their connections. */
export class GossipNetwork {
  readonly faults: NetworkFaults = createNetworkFaults()
  readonly scheduler: Scheduler
  /** What all members have sent since the start, by topic name. Sync requests and responses count as `sync`. */
  readonly traffic = new Map<string, Traffic>()
  /** For the faults of messages. */
  readonly random: Random
  readonly #topology: Random
  readonly #members = new Map<string, GossipPeer>()

  constructor(scheduler: Scheduler, streams: RandomStreams) {
    this.scheduler = scheduler
    this.random = streams('network')
    this.#topology = streams('topology')
  }

  getPeers(): Iterable<GossipPeer> {
    return this.#members.values()
  }

  findPeer(peerId: string): GossipPeer | undefined {
    return this.#members.get(peerId)
  }

  recordSent(channel: string, bytes: number): void {
    const traffic = this.traffic.get(channel) ?? { messages: 0, bytes: 0 }
    traffic.messages += 1
    traffic.bytes += bytes
    this.traffic.set(channel, traffic)
  }

  /** Adds a member, which connects to peers once it is started. */
  join(options: GossipPeerOptions): GossipPeer {
    const member = new GossipPeer(this, options)
    this.#members.set(options.peerId, member)
    return member
  }

  /** Closes all connections of a member and removes it. */
  leave(member: GossipPeer): void {
    if (this.#members.get(member.peerId) === member) this.#members.delete(member.peerId)
    for (const peerId of member.connectedPeers()) this.disconnect(member, peerId)
    member.end()
  }

  /** Regularly opens missing connections of a member. */
  keepConnected(member: GossipPeer): void {
    const look = (): void => {
      if (member.hasEnded) return
      this.#dial(member)
      this.scheduler.after(CONNECT_CHECK_US * (0.75 + this.#topology() / 2), look)
    }
    this.scheduler.after(FIRST_DIAL_US * (1 + this.#topology()), look)
  }

  disconnect(member: GossipPeer, peerId: string): void {
    member.removeLink(peerId)
    this.findPeer(peerId)?.removeLink(member.peerId)
  }

  /** Selects peers by the same rule as a real node. Every member is assumed to have been discovered already. */
  #dial(member: GossipPeer): void {
    const { targetPeers, requiredPeers } = member.getPeerGoal()
    const missingPeers = targetPeers - member.connectedPeers().length
    if (missingPeers <= 0 && requiredPeers.every((peerId) => member.isConnected(peerId))) return
    const candidates = [...this.#members.values()]
      .filter((other) => other !== member && !member.isConnected(other.peerId))
      .map((other) => ({ other, peerId: other.peerId, consecutiveFailures: 0, wasConnected: false }))
    for (const { other } of selectPeersToDial(candidates, { missingPeers, requiredPeers }, this.#topology)) {
      this.#connect(member, other)
    }
  }

  #connect(from: GossipPeer, to: GossipPeer): void {
    if (!from.hasStarted || !to.hasStarted) return
    if (this.faults.isPartitioned(from.index, to.index) || this.faults.isPartitioned(to.index, from.index)) return
    if (from.isBanned(to.peerId) || to.isBanned(from.peerId) || !to.admits(from.peerId)) return
    const distanceUs = drawBaseLatencyUs(this.#topology)
    from.addLink({ to, baseLatencyUs: distanceUs, lastArrivalUs: 0 })
    to.addLink({ to: from, baseLatencyUs: distanceUs, lastArrivalUs: 0 })
    from.notifyConnected(to.peerId)
    to.notifyConnected(from.peerId)
  }
}
