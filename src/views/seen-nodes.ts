import { roundOrNull, formatApiTime } from '../api/formats/price-json.ts'
import type { ApiJson } from '../api/schemas/api-schemas.ts'
import { MAX_CO_SIGN_AHEAD_MS } from '../core/consensus/timing.ts'
import type { Clock } from '../lib/clock.ts'
import { RecentMap } from '../lib/recent-map.ts'
import { findReachablePeers } from '../monitoring/reachability.ts'
import type { KnownNode, NodeDirectory } from '../p2p/notices/node-directory.ts'
import type { PeerList } from '../p2p/connected-peers.ts'
import { getRoundAt } from '../protocol/statement.ts'
import type { AgreedConstants, NodeStatus, SignedStatus } from '../protocol/status.ts'

type SeenNode = ApiJson<'Node'>

/** A node, and what its newest status says; this node is described as if it had just sent itself one. */
interface DescribedNode extends Pick<KnownNode, 'signer' | 'listed' | 'receivedAtMs'> {
  readonly status: Omit<NodeStatus, 'instance' | 'sequence' | 'constants'> & Partial<Pick<NodeStatus, 'constants'>>
}

/** Offline signers that are shown, and for how long, milliseconds. */
const OFFLINE_LIMIT = 256
const OFFLINE_MS = 24 * 3_600_000
/** A status that is later than this was missed. */
const MISSED_INTERVALS = 1.5
/** A row follows its quorum by at most so many quiet periods. */
const QUIET_PERIODS = 3

export interface SeenNodesOptions {
  readonly directory: NodeDirectory
  readonly peerList: Pick<PeerList, 'connections'>
  readonly clock: Clock
  /** What identifies a node that is offline. @default its signer */
  readonly getKey?: ((signed: SignedStatus) => string) | undefined
  /** Of the network now. @default what each node reports */
  readonly getTiming?: () => Pick<AgreedConstants, 'intervalMs' | 'quietPeriodMs'>
  /** This node, if it sends statuses. */
  readonly getLocalNode?: () => DescribedNode
}

/** The nodes of the network, online or not long offline, as their newest statuses describe them. */
export class SeenNodes {
  readonly #options: SeenNodesOptions
  readonly #keyOf: (signed: SignedStatus) => string
  readonly #last = new RecentMap<string, KnownNode>({ limit: OFFLINE_LIMIT })
  /** When connections to nodes in `#last` ended, by peer id; monotonic clock. */
  readonly #lostAtMs = new RecentMap<string, number>({ limit: OFFLINE_LIMIT })

  constructor(options: SeenNodesOptions) {
    this.#options = options
    this.#keyOf = options.getKey ?? (({ signer }) => signer)
  }

  /** Takes a valid status. @returns the node, unless it is this one */
  update({ signer, status, signature }: SignedStatus, { listed }: { readonly listed: boolean }): SeenNode | undefined {
    const own = this.#options.getLocalNode?.()
    if (signer === own?.signer) return undefined
    const node = { signer, status, signature, listed, receivedAtMs: this.#options.clock.now().monoMs }
    if (listed) this.#last.set(this.#keyOf(node), node)
    return this.#show([node], own)[0]
  }

  /** A connection of this node has begun or ended. */
  recordConnection(peerId: string, isConnected: boolean): void {
    // Unknown peers could otherwise push out the others.
    if (![...this.#last.values()].some(({ status }) => status.peerId === peerId)) return
    if (isConnected) this.#lostAtMs.delete(peerId)
    else this.#lostAtMs.set(peerId, this.#options.clock.now().monoMs)
  }

  /** This node first, if it sends statuses, then the others in order of signers. */
  listRecent(): readonly SeenNode[] {
    return this.listAll().filter(({ heardAgoMs }) => heardAgoMs <= OFFLINE_MS)
  }

  /** As {@link listRecent}, with those that have been offline for longer, as far as this node remembers. */
  listAll(): readonly SeenNode[] {
    const own = this.#options.getLocalNode?.()
    const online = this.#options.directory.getNodes().filter(({ signer }) => signer !== own?.signer)
    const keys = new Set(online.flatMap((node) => [node.signer, this.#keyOf(node)]))
    const offline = [...this.#last.values()].filter((node) => !keys.has(node.signer) && !keys.has(this.#keyOf(node)))
    const bySigner = new Map([...offline, ...online].map((node) => [node.signer, node]))
    const sorted = [...bySigner.values()].toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
    return this.#show(own === undefined ? sorted : [own, ...sorted], own)
  }

  /**
   * When the newest row was observed that at least half of the nodes have, including those that know of no row. So a few
   * false reports, or a clock that is ahead, make nobody look late.
   */
  #newestRowMs(own: DescribedNode | undefined): number | undefined {
    const others = this.#options.directory.getNodes().filter(({ signer }) => signer !== own?.signer)
    const listed = others.filter((node) => node.listed)
    // Signers outside the set cost nothing, and count only where no set is known.
    const nodes = own === undefined ? (listed.length === 0 ? others : listed) : [...listed, own]
    const latestMs = this.#options.clock.now().wallMs + MAX_CO_SIGN_AHEAD_MS
    const newestFirst = nodes
      .flatMap(({ status }) => status.report.lastCommittedAtMs ?? [])
      .filter((ms) => ms <= latestMs)
      .toSorted((a, b) => b - a)
    return newestFirst[Math.ceil(nodes.length / 2) - 1]
  }

  #show(nodes: readonly DescribedNode[], own: DescribedNode | undefined): readonly SeenNode[] {
    const { directory, peerList, clock } = this.#options
    const { monoMs, wallMs } = clock.now()
    const newestMs = this.#newestRowMs(own)
    const connections = peerList.connections()
    let reached: ReadonlySet<string> | undefined
    const throughOthers = (peerId: string): 'indirect' | 'none' => {
      reached ??= findReachablePeers(connections.keys(), directory.getNodes())
      return reached.has(peerId) ? 'indirect' : 'none'
    }
    return nodes.map((node) => {
      const { peerId, agent, sentAt, report } = node.status
      const heardAgoMs = monoMs - node.receivedAtMs
      const lostAtMs = this.#lostAtMs.get(peerId) ?? -Infinity
      const isLost = lostAtMs >= node.receivedAtMs
      const isOffline =
        heardAgoMs > (isLost ? MISSED_INTERVALS * directory.getStatusIntervalMs() : directory.getOfflineAfterMs())
      const behindBecause = isOffline ? undefined : this.#whyBehind(node, heardAgoMs, newestMs)
      return {
        signer: node.signer,
        peerId,
        agent,
        listed: node.listed,
        connection: node === own ? null : (connections.get(peerId) ?? throughOthers(peerId)),
        heardAgoMs: Math.round(heardAgoMs),
        lostTime: isLost ? formatApiTime(wallMs - (monoMs - lostAtMs)) : null,
        sentTime: formatApiTime(sentAt),
        uptimeMs: report.uptimeMs,
        peers: report.peers,
        clockOffsetMs: roundOrNull(report.clockOffsetMs),
        received: report.received,
        outbox: report.outbox,
        lastCommittedTime: report.lastCommittedAtMs === undefined ? null : formatApiTime(report.lastCommittedAtMs),
        historyRoot: report.historyRoot ?? null,
        state: isOffline ? 'gone' : behindBecause === undefined ? 'here' : 'behind',
        behindBecause: behindBecause ?? null,
      }
    })
  }

  /**
   * Why a status is late, or the newest row in it is older than that of the others; undefined when neither is. One round is
   * allowed, since rows come at another moment everywhere, and the time that a quiet period and a status of it may take.
   */
  #whyBehind({ status }: DescribedNode, heardAgoMs: number, newestMs: number | undefined): string | undefined {
    const statusMs = this.#options.directory.getStatusIntervalMs()
    if (heardAgoMs > MISSED_INTERVALS * statusMs) {
      return `Its last status message arrived ${Math.round(heardAgoMs / 1_000)} s ago, but one is expected every ${statusMs / 1_000} s.`
    }
    const timing = this.#options.getTiming?.() ?? status.constants
    if (newestMs === undefined || timing === undefined) return undefined
    const { intervalMs, quietPeriodMs } = timing
    const { lastCommittedAtMs, uptimeMs } = status.report
    // A node that has just started need not know what was there before.
    const rounds =
      getRoundAt(newestMs, intervalMs) - getRoundAt(lastCommittedAtMs ?? status.sentAt - uptimeMs, intervalMs)
    if (rounds * intervalMs <= intervalMs + QUIET_PERIODS * quietPeriodMs + MISSED_INTERVALS * statusMs)
      return undefined
    return lastCommittedAtMs === undefined
      ? `It has not seen a price in its database since it started. The other nodes have a price from ${rounds} rounds after its start.`
      : `The latest price in its database is ${rounds} rounds behind the other nodes.`
  }
}
