import { toWholeMsOrNull } from '../../api/formats/price-json.ts'
import type { ApiJson } from '../../api/schemas/api-schemas.ts'
import type { NodeDirectory } from '../../p2p/notices/node-directory.ts'
import type { StatusReceiver } from '../../p2p/notices/status-receiver.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import type { SignedStatus } from '../../protocol/status.ts'
import type { Problem } from '../monitoring/health/problems.ts'
import { type NetworkViewOptions, type RunningView, createNetworkView } from './network-view.ts'
import { SeenNodes } from './seen-nodes.ts'

/** A node that has just started gets this long to find other nodes before it is reported as isolated. */
const STARTUP_GRACE_MS = 60_000
const ISOLATED_REASON = 'It is connected to no other nodes except bootstrap nodes, so it cannot exchange prices.'

interface BootstrapViewOptions extends NetworkViewOptions {
  readonly receiver: StatusReceiver
  readonly directory: NodeDirectory
  /** Returns the network that each connected peer claims to be in. */
  readonly listPeerNetworks: () => readonly string[]
}

/**
 * Creates the view behind a bootstrap node's HTTP API. A bootstrap node only helps other nodes find each other. It has no statements,
 * rounds or database, so it can only show what the other nodes report in their status messages.
 */
export function createBootstrapView(options: BootstrapViewOptions): RunningView {
  const { receiver, directory, peerList, clock, settings } = options
  // A bootstrap node without a list of signers has to assume that anybody may sign.
  const isOpenNetwork = settings.signers.open
  // In an open network one peer can sign with any number of keys, so nodes are remembered by peer id instead of by signer.
  const getKey = isOpenNetwork ? ({ status }: SignedStatus) => status.peerId : undefined
  const seenNodes = new SeenNodes({ directory, peerList, clock, settings, getKey })

  /** Returns a peer's signer. Unlike the directory's `findSigner`, this also finds keys that aren't in the network's list of signers. */
  function findAnySigner(peerId: string): Address | undefined {
    return directory.getNodes().find(({ status }) => status.peerId === peerId)?.signer
  }

  function listNodes(): readonly ApiJson<'Node'>[] {
    const nodes = seenNodes.listRecent()
    const linkedPeers = findLinkedPeers(nodes)

    function toShownNode(node: ApiJson<'Node'>): ApiJson<'Node'> {
      // In the API, `listed` means that the node is allowed to sign, and the state `here` means that it is online.
      const listed = node.listed || isOpenNetwork
      const isOnline = node.state === 'here'
      const isPastStartup = node.uptimeMs !== null && node.uptimeMs > STARTUP_GRACE_MS
      const isIsolated = nodes.length > 1 && isOnline && isPastStartup && !linkedPeers.has(node.peerId)
      if (isIsolated) return { ...node, listed, state: 'behind', behindBecause: ISOLATED_REASON }
      return { ...node, listed }
    }
    return nodes.map(toShownNode)
  }

  /** Anybody can connect and claim any network. So this is only a warning, and only while no node of this network is online. */
  function findOtherNetworkProblems(): readonly Problem[] {
    const otherNetworks = options.listPeerNetworks().filter((network) => network !== settings.network)
    if (otherNetworks.length === 0 || seenNodes.listRecent().some(({ state }) => state !== 'gone')) return []
    return [{ code: 'other-settings', reason: describeOtherNetworks(otherNetworks, settings) }]
  }

  const view = createNetworkView(options, {
    directory: isOpenNetwork ? { findSigner: findAnySigner } : directory,
    seenNodes,
    // A bootstrap node doesn't depend on anything, so it is always ready.
    getReadinessProblems: () => [],
    getProblems: findOtherNetworkProblems,
    describeRole: () => ({
      self: null,
      role: 'bootstrap',
      nodes: listNodes(),
      outage: null,
      nextPrice: null,
      // The offset is positive if this node's clock is behind the signers' clocks.
      clockOffsetMs: toWholeMsOrNull(receiver.clockMonitor.getOthersAheadMs()),
      sources: [],
      waitingChanges: [],
      stampRoots: [],
      voidDays: [],
    }),
  })

  receiver.events.subscribe(({ signed, listed }) => {
    seenNodes.record(signed, { listed: listed || isOpenNetwork })
    if (!view.hasSubscribers()) return
    const node = listNodes().find(({ signer }) => signer === signed.signer)
    if (node !== undefined) view.publish({ kind: 'node', data: node })
  })

  return {
    ...view,
    getSigningFailures: () => ['A bootstrap node does not sign.'],
    getSignedDays: () => [],
    getOverdueDays: () => [],
    getPendingStatements: () => [],
    explainStatement(id) {
      const explanation = 'A bootstrap node has no statements. Query a signer or an observer instead.'
      return { id, phase: 'unknown', sentences: [explanation], missing: [], wouldPass: null }
    },
    explainRound() {
      throw new Error('a bootstrap node has no rounds')
    },
  }
}

/** Names the network that most of the peers are in, and how to join it. */
function describeOtherNetworks(networks: readonly string[], settings: SettingsByRound): string {
  const groups = [...Map.groupBy(networks, (network) => network)]
  const [network, nodes] = groups.reduce((largest, group) => (group[1].length > largest[1].length ? group : largest))
  const subject = nodes.length === 1 ? '1 connected node belongs' : `${nodes.length} connected nodes belong`
  // Signed settings override GP_NETWORK.
  const step = settings.hasVersions()
    ? "start this node with that network's invitation as GP_JOIN, and a new GP_DATADIR"
    : `restart this node with GP_NETWORK=${network}`
  return (
    `${subject} to another network, ${network}. This node is in ${settings.network}, so it cannot list that network's nodes. ` +
    `If ${network} is your network, ${step}`
  )
}

/** Returns the peer ids of the given nodes that are connected to another given node. It is enough if one end reports the connection. */
function findLinkedPeers(nodes: readonly ApiJson<'Node'>[]): ReadonlySet<string> {
  const knownPeerIds = new Set(nodes.map(({ peerId }) => peerId))
  const linkedPeers = new Set<string>()
  for (const { peerId, peers } of nodes) {
    for (const otherPeerId of peers ?? []) {
      if (otherPeerId === peerId || !knownPeerIds.has(otherPeerId)) continue
      linkedPeers.add(peerId)
      linkedPeers.add(otherPeerId)
    }
  }
  return linkedPeers
}
