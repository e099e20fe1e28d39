import { toWholeMsOrNull, formatApiTime } from '../../api/formats/price-json.ts'
import type { ApiJson } from '../../api/schemas/api-schemas.ts'
import { MAX_CO_SIGN_AHEAD_MS } from '../../core/consensus/timing.ts'
import type { Clock } from '../../lib/clock.ts'
import { RecentMap } from '../../lib/recent-map.ts'
import type { KnownNode, NodeDirectory } from '../../p2p/notices/node-directory.ts'
import type { PeerList } from '../../p2p/peers/connected-peers.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { isFormerSigner } from '../../protocol/signer-set.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import type { StatusSettings, NodeStatus, SignedStatus } from '../../protocol/status.ts'
import { findReachablePeers } from '../monitoring/reachability.ts'

type SeenNode = ApiJson<'Node'>

/** A node with its newest status message. The local node is represented as if it had just received its own status. */
interface NodeWithStatus extends Pick<KnownNode, 'signer' | 'listed' | 'receivedAtMs'> {
  readonly status: Omit<NodeStatus, 'instance' | 'sequence' | 'constants'> & Partial<Pick<NodeStatus, 'constants'>>
}

const MAX_REMEMBERED_NODES = 256
/** How long a node stays in `listRecent` after its last status message. */
const MAX_OFFLINE_MS = 24 * 3_600_000
/** If no status message has arrived for this many status intervals, we assume that the node has missed one. */
const MISSED_STATUS_INTERVALS = 1.5
/** A row is written at most this many quiet periods (GP_QUIETPERIOD) after its statement reaches a quorum. */
const MAX_QUIET_PERIODS = 3

export interface SeenNodesOptions {
  readonly directory: NodeDirectory
  readonly peerList: Pick<PeerList, 'connections'>
  readonly clock: Clock
  /** Returns the key under which a node is remembered after it goes offline. By default, that is its signer. */
  readonly getKey?: ((signed: SignedStatus) => string) | undefined
  /** Returns the network's round length and quiet period. If this is omitted, we use the values that each node reports. */
  readonly getTiming?: () => Pick<StatusSettings, 'intervalMs' | 'quietPeriodMs'>
  /** The network's signers, with the rounds in which they may sign. */
  readonly settings: Pick<SettingsByRound, 'signers' | 'intervalMs'>
  /** Undefined on a bootstrap node. */
  readonly localSigner?: Address
  /** Returns the local node. A bootstrap node leaves this out, because it sends no status messages. */
  readonly getLocalNode?: () => NodeWithStatus
}

/**
 * Lists the network's nodes for the API, based on the status messages that every node sends regularly. Each node is `here` (online),
 * `behind` (online but lagging) or `gone` (offline). Unlike `NodeDirectory`, this class also remembers nodes that have gone offline.
 */
export class SeenNodes {
  readonly #options: SeenNodesOptions
  readonly #getKey: (signed: SignedStatus) => string
  /** The last status of each node that is `listed`, which means that it is allowed to sign. */
  readonly #rememberedNodes = new RecentMap<string, KnownNode>({ limit: MAX_REMEMBERED_NODES })
  /** When our connection to a remembered node ended, by peer id, on the monotonic clock. */
  readonly #disconnectedAtMs = new RecentMap<string, number>({ limit: MAX_REMEMBERED_NODES })

  constructor(options: SeenNodesOptions) {
    this.#options = options
    this.#getKey = options.getKey ?? (({ signer }) => signer)
  }

  /** Records a validated status message. */
  record(signed: SignedStatus, { listed }: { readonly listed: boolean }): void {
    if (!listed || signed.signer === this.#options.localSigner) return
    this.#rememberedNodes.set(this.#getKey(signed), {
      ...signed,
      listed,
      receivedAtMs: this.#options.clock.now().monoMs,
    })
  }

  /** Describes the sender of a status message that has just arrived. Returns undefined if the status is from our own signer. */
  describe(signed: SignedStatus, { listed }: { readonly listed: boolean }): SeenNode | undefined {
    if (signed.signer === this.#options.localSigner) return undefined
    const node = { ...signed, listed, receivedAtMs: this.#options.clock.now().monoMs }
    const localNode = this.#options.getLocalNode?.()
    return this.#toSeenNodes([node], localNode)[0]
  }

  /** Records that a peer has connected to this node or disconnected from it. */
  recordConnection(peerId: string, isConnected: boolean): void {
    // Unknown peers are ignored, because they could otherwise evict the entries of known nodes.
    const isRemembered = [...this.#rememberedNodes.values()].some(({ status }) => status.peerId === peerId)
    if (!isRemembered) return
    if (isConnected) this.#disconnectedAtMs.delete(peerId)
    else this.#disconnectedAtMs.set(peerId, this.#options.clock.now().monoMs)
  }

  /** Like {@link listAll}, but without the nodes that have been offline for more than a day, or are offline and have been removed. */
  listRecent(): readonly SeenNode[] {
    return this.listAll().filter(({ signer, state, heardAgoMs }) => {
      const hasLeft = state === 'gone' && this.#isRemoved(signer as Address)
      return heardAgoMs <= MAX_OFFLINE_MS && !hasLeft
    })
  }

  /** Returns the local node first, followed by all other known nodes in order of their signers. */
  listAll(): readonly SeenNode[] {
    const localNode = this.#options.getLocalNode?.()
    const onlineNodes = this.#listOtherOnlineNodes(localNode)
    const onlineKeys = new Set(onlineNodes.flatMap((node) => [node.signer, this.#getKey(node)]))
    const offlineNodes = [...this.#rememberedNodes.values()].filter(
      (node) => !onlineKeys.has(node.signer) && !onlineKeys.has(this.#getKey(node)),
    )

    const nodesBySigner = new Map([...offlineNodes, ...onlineNodes].map((node) => [node.signer, node]))
    const nodes: NodeWithStatus[] = [...nodesBySigner.values()].toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
    if (localNode !== undefined) nodes.unshift(localNode)
    return this.#toSeenNodes(nodes, localNode)
  }

  /** A node's `listed` dates from its last status, and the members may have removed it since. */
  #isRemoved(signer: Address): boolean {
    const { clock, settings } = this.#options
    return isFormerSigner(settings.signers, signer, getRoundAt(clock.now().wallMs, settings.intervalMs))
  }

  #listOtherOnlineNodes(localNode: NodeWithStatus | undefined): readonly KnownNode[] {
    return this.#options.directory.getNodes().filter(({ signer }) => signer !== localNode?.signer)
  }

  /**
   * Returns the time of the newest row that at least half of the nodes have reported. Nodes that report no row still count towards the
   * number of nodes. Because this is a median, a few false reports or a clock that is ahead can't make everybody else look behind.
   */
  #findMajorityRowTimeMs(localNode: NodeWithStatus | undefined): number | undefined {
    const otherNodes = this.#listOtherOnlineNodes(localNode)
    let comparedNodes: readonly NodeWithStatus[] = otherNodes.filter(({ listed }) => listed)
    // Anybody can create nodes that aren't allowed to sign, so we only compare with such nodes if we know of no others.
    if (localNode !== undefined) comparedNodes = [...comparedNodes, localNode]
    else if (comparedNodes.length === 0) comparedNodes = otherNodes

    const maxPlausibleMs = this.#options.clock.now().wallMs + MAX_CO_SIGN_AHEAD_MS
    const rowTimes: number[] = []
    for (const { status } of comparedNodes) {
      const { lastCommittedAtMs } = status.report
      if (lastCommittedAtMs !== undefined && lastCommittedAtMs <= maxPlausibleMs) rowTimes.push(lastCommittedAtMs)
    }
    rowTimes.sort((a, b) => b - a)
    return rowTimes[Math.ceil(comparedNodes.length / 2) - 1]
  }

  #toSeenNodes(nodes: readonly NodeWithStatus[], localNode: NodeWithStatus | undefined): readonly SeenNode[] {
    const { directory, peerList, clock } = this.#options
    const { monoMs, wallMs } = clock.now()
    const majorityRowTimeMs = this.#findMajorityRowTimeMs(localNode)
    const connections = peerList.connections()

    // Finding all reachable peers requires a graph search, so we only do it once we meet a node that we aren't connected to.
    let reachablePeers: ReadonlySet<string> | undefined
    function getConnection(peerId: string): SeenNode['connection'] {
      const connection = connections.get(peerId)
      if (connection !== undefined) return connection
      reachablePeers ??= findReachablePeers(connections.keys(), directory.getNodes())
      return reachablePeers.has(peerId) ? 'indirect' : 'none'
    }

    return nodes.map((node) => {
      const { peerId, agent, sentAt, report } = node.status
      const heardAgoMs = monoMs - node.receivedAtMs
      const disconnectedAtMs = this.#disconnectedAtMs.get(peerId) ?? -Infinity
      const isDisconnected = disconnectedAtMs >= node.receivedAtMs
      // If the node has disconnected since its last status, one missed status is enough to consider it offline.
      const offlineAfterMs = isDisconnected ? this.#getMissedStatusMs() : directory.getOfflineAfterMs()
      const isOffline = heardAgoMs > offlineAfterMs
      const behindBecause = isOffline ? undefined : this.#explainWhyBehind(node, heardAgoMs, majorityRowTimeMs)
      const onlineState = behindBecause === undefined ? 'here' : 'behind'

      return {
        signer: node.signer,
        peerId,
        agent,
        listed: node.listed && !this.#isRemoved(node.signer),
        connection: node === localNode ? null : getConnection(peerId),
        heardAgoMs: Math.round(heardAgoMs),
        lostTime: isDisconnected ? formatApiTime(wallMs - (monoMs - disconnectedAtMs)) : null,
        sentTime: formatApiTime(sentAt),
        uptimeMs: report.uptimeMs,
        peers: report.peers,
        clockOffsetMs: toWholeMsOrNull(report.clockOffsetMs),
        received: report.received,
        outbox: report.outbox,
        lastCommittedTime: report.lastCommittedAtMs === undefined ? null : formatApiTime(report.lastCommittedAtMs),
        historyRoot: report.historyRoot ?? null,
        state: isOffline ? 'gone' : onlineState,
        behindBecause: behindBecause ?? null,
      }
    })
  }

  #getMissedStatusMs(): number {
    return MISSED_STATUS_INTERVALS * this.#options.directory.getStatusIntervalMs()
  }

  /** Explains why a node is behind: its status is late, or its newest row is too old. Returns undefined if it is up to date. */
  #explainWhyBehind(
    { status }: NodeWithStatus,
    heardAgoMs: number,
    majorityRowTimeMs: number | undefined,
  ): string | undefined {
    if (heardAgoMs > this.#getMissedStatusMs()) {
      const ageSeconds = Math.round(heardAgoMs / 1_000)
      const intervalSeconds = this.#options.directory.getStatusIntervalMs() / 1_000
      return `Its last status message arrived ${ageSeconds} s ago, but one is expected every ${intervalSeconds} s.`
    }

    const timing = this.#options.getTiming?.() ?? status.constants
    if (majorityRowTimeMs === undefined || timing === undefined) return undefined
    const { intervalMs, quietPeriodMs } = timing
    const { lastCommittedAtMs, uptimeMs } = status.report
    // For a node that hasn't seen a row yet, we use its start time instead, because it isn't expected to know about earlier rows.
    const upToDateAsOfMs = lastCommittedAtMs ?? status.sentAt - uptimeMs
    const roundsBehind = getRoundAt(majorityRowTimeMs, intervalMs) - getRoundAt(upToDateAsOfMs, intervalMs)

    // Nodes see a row at different times, so we allow for one round, plus the time to write a row and report it in a status.
    const allowedLagMs = intervalMs + MAX_QUIET_PERIODS * quietPeriodMs + this.#getMissedStatusMs()
    if (roundsBehind * intervalMs <= allowedLagMs) return undefined
    if (lastCommittedAtMs !== undefined) {
      return `The latest price in its database is ${roundsBehind} rounds behind the other nodes.`
    }
    return (
      'It has not seen a price in its database since it started. The other nodes have a price from ' +
      `${roundsBehind} rounds after its start.`
    )
  }
}
