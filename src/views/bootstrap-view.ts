import { roundOrNull } from '../api/formats/price-json.ts'
import type { ApiJson } from '../api/schemas/api-schemas.ts'
import type { NodeDirectory } from '../p2p/notices/node-directory.ts'
import type { StatusReceiver } from '../p2p/notices/status-receiver.ts'
import { type NetworkViewOptions, type RunningView, createNetworkView } from './network-view.ts'
import { SeenNodes } from './seen-nodes.ts'

/** After a start a node has this long to find others, milliseconds. */
const START_MS = 60_000
const ALONE = {
  state: 'behind',
  behindBecause: 'It is connected to no other nodes except bootstrap nodes, so it cannot exchange prices.',
} as const

interface BootstrapViewOptions extends NetworkViewOptions {
  readonly receiver: StatusReceiver
  readonly directory: NodeDirectory
}

/** What a bootstrap node shows through its API: the network, as its nodes describe themselves. It holds no statements. */
export function createBootstrapView(options: BootstrapViewOptions): RunningView {
  const { receiver, directory, peerList, clock, constants } = options
  // Without a signer set anybody may sign, as far as this node knows.
  const { open } = constants.signers
  // A peer may sign with any number of keys, and is remembered once.
  const seen = new SeenNodes({ directory, peerList, clock, getKey: open ? ({ status }) => status.peerId : undefined })
  const signerOf: NodeDirectory['findSigner'] = (peerId) =>
    directory.getNodes().find(({ status }) => status.peerId === peerId)?.signer

  function shownNodes(): readonly ApiJson<'Node'>[] {
    const nodes = seen.listRecent()
    const linked = linkedPeers(nodes)
    return nodes.map((node) => {
      const isStarted = node.uptimeMs !== null && node.uptimeMs > START_MS
      const isAlone = nodes.length > 1 && node.state === 'here' && !linked.has(node.peerId) && isStarted
      return Object.assign({}, node, isAlone ? ALONE : {}, { listed: node.listed || open })
    })
  }

  const view = createNetworkView(options, {
    directory: open ? { findSigner: signerOf } : directory,
    seen,
    // It waits for nobody.
    getReadinessProblems: () => [],
    describeRole: () => ({
      self: null,
      role: 'bootstrap',
      nodes: shownNodes(),
      outage: null,
      nextPrice: null,
      requests: [],
      clockOffsetMs: roundOrNull(receiver.clockMonitor.getOthersAheadMs()),
      sources: [],
      stampRoots: [],
    }),
  })
  receiver.events.subscribe(({ signed, listed }) => {
    seen.update(signed, { listed: listed || open })
    const node = shownNodes().find(({ signer }) => signer === signed.signer)
    if (node !== undefined) view.publish({ kind: 'node', data: node })
  })
  return {
    ...view,
    getSignedDays: () => [],
    getOverdueDays: () => [],
    getPendingStatements: () => [],
    explainStatement(id) {
      const sentence = 'A bootstrap node has no statements. Query a signer or an observer instead.'
      return { id, phase: 'unknown', sentences: [sentence], missing: [], wouldPass: null }
    },
    explainRound() {
      throw new Error('a bootstrap node has no rounds')
    },
  }
}

/** Peer ids of nodes that are connected to other nodes with a status, as either end reports. */
function linkedPeers(nodes: readonly ApiJson<'Node'>[]): ReadonlySet<string> {
  const known = new Set(nodes.map(({ peerId }) => peerId))
  const linked = new Set<string>()
  for (const { peerId, peers } of nodes) {
    for (const other of peers ?? []) if (other !== peerId && known.has(other)) linked.add(peerId).add(other)
  }
  return linked
}
