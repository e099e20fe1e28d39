import type { NodeView } from '../api/node-view.ts'
import { roundedOrNull } from '../api/price-json.ts'
import type { ApiJson } from '../api/schemas.ts'
import type { NodeDirectory } from '../p2p/notices/node-directory.ts'
import type { ReceivedStatus, StatusReceiver } from '../p2p/notices/status-receiver.ts'
import type { StatementId } from '../protocol/statement.ts'
import { NetworkView, type NetworkViewOptions, type OwnPart } from './network-view.ts'
import { SeenNodes } from './seen-nodes.ts'

/** After a start a node has this long to find others, milliseconds. */
const START_MS = 60_000

interface BootstrapViewOptions extends Omit<NetworkViewOptions, 'seen'> {
  readonly receiver: StatusReceiver
  readonly directory: NodeDirectory
}

/** What a bootstrap node shows through its API: the network, as its nodes describe themselves. It holds no statements. */
export class BootstrapView extends NetworkView implements NodeView {
  readonly #receiver: StatusReceiver
  readonly #seen: SeenNodes
  /** Without a signer set anybody may sign, as far as this node knows. */
  readonly #isOpen: boolean

  constructor(options: BootstrapViewOptions) {
    const { receiver, directory, peerList, clock, constants } = options
    const { open } = constants.signers
    const seen = new SeenNodes({
      directory,
      connections: () => peerList.connections(),
      clock,
      // A peer may sign with any number of keys, and is remembered once.
      keyOf: open ? ({ status }) => status.peerId : undefined,
      own: () => undefined,
    })
    const signerOf: NodeDirectory['signerOf'] = (peerId) =>
      directory.nodes().find(({ status }) => status.peerId === peerId)?.signer
    super({ ...options, seen, directory: open ? { signerOf } : directory })
    this.#receiver = receiver
    this.#seen = seen
    this.#isOpen = open
    receiver.events.subscribe((status) => this.#handle(status))
  }

  statements(): readonly [] {
    return []
  }

  why(id: StatementId): ApiJson<'Story'> {
    const sentence = 'A bootstrap node holds no statements: ask one that signs or observes.'
    return { id, phase: 'unknown', sentences: [sentence], missing: [], wouldPass: null }
  }

  whyRound(): never {
    throw new Error('a bootstrap node has no rounds')
  }

  protected ownPart(): OwnPart {
    return {
      role: 'bootstrap',
      nodes: this.#nodes(),
      outage: null,
      nextPrice: null,
      requests: [],
      clockOffsetMs: roundedOrNull(this.#receiver.clockMonitor.othersAheadMs()),
      sources: [],
    }
  }

  #nodes(): readonly ApiJson<'Node'>[] {
    const nodes = this.#seen.nodes()
    const linked = linkedPeers(nodes)
    return nodes.map((node) => {
      const isStarted = node.uptimeMs !== null && node.uptimeMs > START_MS
      const isAlone = nodes.length > 1 && node.state === 'here' && !linked.has(node.peerId) && isStarted
      const behindBecause = 'It is connected to no other node but bootstrap nodes, and so exchanges no prices.'
      const shown = isAlone ? { state: 'behind' as const, behindBecause } : {}
      return Object.assign({}, node, shown, { listed: node.listed || this.#isOpen })
    })
  }

  #handle({ signed, listed }: ReceivedStatus): void {
    const signer = this.#seen.update(signed, { listed: listed || this.#isOpen })?.signer
    const node = this.#nodes().find((each) => each.signer === signer)
    if (node !== undefined) this.publish({ kind: 'node', data: node })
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
