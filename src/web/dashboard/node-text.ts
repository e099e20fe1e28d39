import { clockError, counted, enumerated } from '../../lib/text.ts'
import type { Link, NodeState, SeenNode } from './api-types.ts'
import { type DialogContent, type FactList, factList } from './dialog.ts'
import { el, table } from './dom.ts'
import { type SignerNames, ago, duration, formatTime, shortPeerId, signerText, timeCell } from './format.ts'
import { networkNow } from './network-time.ts'
import type { BootstrapNode, HeldNode, PageState } from './page-state.ts'
import { signerCell } from './table-view.ts'

/** The condition of a node as seen by this page's node. */
export type NodeCondition = NodeState | 'unconnected' | 'unknown'

export function conditionOf({ state, connection }: Pick<SeenNode, 'state' | 'connection'>): NodeCondition {
  return connection === 'none' && state !== 'gone' ? 'unconnected' : state
}

export const CONDITION_TEXTS: Readonly<Record<NodeCondition, string>> = {
  here: 'online',
  behind: 'behind',
  gone: 'offline',
  unconnected: 'not connected',
  unknown: 'not seen yet',
}

/**
 * How many nodes are online, and what is wrong with the others. Observers count while they are online.
 *
 * @param signers - their conditions: the head of the page has the same numbers
 */
export function networkSummary(nodes: readonly SeenNode[], signers: ReadonlyMap<string, NodeCondition>): string {
  const observers = nodes.filter((node) => !signers.has(node.signer) && conditionOf(node) === 'here')
  const all = [...signers.values(), ...observers.map(conditionOf)]
  if (all.length === 0) return 'No nodes yet'
  const count = (condition: NodeCondition): number => all.filter((each) => each === condition).length
  const others = (['behind', 'unknown', 'unconnected', 'gone'] as const)
    .filter((each) => count(each) > 0)
    .map((each) => `${count(each)} ${each === 'behind' ? 'of them ' : ''}${CONDITION_TEXTS[each]}`)
  return [`${count('here') + count('behind')} of ${counted(all.length, 'node')} online`, ...others].join(', ')
}

/** What is known about the peers of a network. */
export interface PeerDetails {
  readonly nodes: readonly SeenNode[]
  /** By peer id. */
  readonly bootstraps: ReadonlyMap<string, 'connected' | 'gone'>
  readonly links: readonly Link[]
  readonly names?: SignerNames | undefined
}

/** @returns bootstrap nodes that are or were connected, and this page's node if it is one, among the others */
export function peerDetailsOf({ network, nodes, bootstraps, selfPeerId }: PageState): PeerDetails {
  const states = new Map<string, 'connected' | 'gone'>()
  for (const [peerId, { isConnected }] of bootstraps) states.set(peerId, isConnected ? 'connected' : 'gone')
  if (network?.role === 'bootstrap' && selfPeerId !== null) states.set(selfPeerId, 'connected')
  const { links = [], names } = network ?? {}
  return { nodes: Array.from(nodes.values(), ({ node }) => node), bootstraps: states, links, names }
}

/** The peers that a peer is connected to, as either side reports. */
export function peersOf(peerId: string, links: readonly Link[]): readonly string[] {
  const ends = links.flatMap(({ from, to }) => (from === peerId ? [to] : to === peerId ? [from] : []))
  return [...new Set(ends)].filter((other) => other !== peerId)
}

/** A peer by its signer, or by its peer id. */
function nameOf(peerId: string, { nodes, bootstraps, names }: PeerDetails): string {
  const node = nodes.find((known) => known.peerId === peerId)
  if (node !== undefined) return signerText(node.signer, names)
  return `${bootstraps.has(peerId) ? 'bootstrap node' : 'peer'} ${shortPeerId(peerId)}`
}

/** A peer and its connections in one sentence. */
export function peerSummary(peerId: string, known: PeerDetails): string {
  const node = known.nodes.find((each) => each.peerId === peerId)
  const peers = peersOf(peerId, known.links).map((peer) => nameOf(peer, known))
  const connections = peers.length === 0 ? 'no known connections' : `connected to ${enumerated(peers)}`
  const condition =
    node === undefined ? (known.bootstraps.has(peerId) ? '' : ', no status') : `, ${conditionText(node)}`
  return `${nameOf(peerId, known)}${condition}: ${connections}.`
}

const CONNECTION_TEXTS = {
  direct: 'direct connection',
  relayed: 'through a relay',
  indirect: 'no connection; other nodes forward its messages',
  none: 'no connection; only its status arrives, through other nodes',
} as const

/** The condition of a node with its reason. */
export function conditionText(node: SeenNode): string {
  const { behindBecause } = node
  return `${CONDITION_TEXTS[conditionOf(node)]}${behindBecause === null ? '' : ` (${behindBecause.replace(/\.$/, '')})`}`
}

/** The cells of a node in the table after its name and condition. */
export function nodeCells({ node, receivedAtMs }: HeldNode, self: string | null, nowMs: number): readonly string[] {
  const { clockOffsetMs, lastCommittedTime, uptimeMs, received } = node
  const elapsedMs = nowMs - receivedAtMs
  return [
    node.signer === self ? '–' : ago(node.heardAgoMs + elapsedMs),
    clockOffsetMs === null ? '–' : clockError(clockOffsetMs),
    String(node.peers?.length ?? '–'),
    String(node.outbox ?? '–'),
    received?.reduce((sum, each) => sum + each.statements + each.signatures, 0).toLocaleString('en') ?? '–',
    lastCommittedTime === null ? '–' : timeCell(Date.parse(lastCommittedTime), nowMs),
    uptimeMs === null ? '–' : duration(uptimeMs + elapsedMs),
  ]
}

/** Everything that is known about a node. */
export function nodeFacts(
  { node, receivedAtMs }: HeldNode,
  self: string | null,
  known: PeerDetails,
  nowMs: number,
): FactList {
  const elapsedMs = nowMs - receivedAtMs
  const { connection, uptimeMs, clockOffsetMs, outbox, lastCommittedTime, historyRoot, peers } = node
  const facts: readonly (readonly [string, string | null])[] = [
    ['State', `${conditionText(node)}${node.signer === self ? ', this node' : ''}`],
    ['Connection', typeof connection === 'string' ? CONNECTION_TEXTS[connection] : null],
    ['Name', known.names?.[node.signer] ?? null],
    ['Signer', `${node.signer}${node.listed ? '' : ' (observer: not in the signer set)'}`],
    ['Peer id', node.peerId],
    ['Software', node.agent],
    ['Last status', node.signer === self ? null : ago(node.heardAgoMs + elapsedMs)],
    ['Uptime', uptimeMs === null ? null : duration(uptimeMs + elapsedMs)],
    ['Clock', clockOffsetMs === null ? null : `${clockError(clockOffsetMs)}, compared with other nodes`],
    ['Outbox', outbox === null ? null : `${counted(outbox, 'row')} not written yet`],
    ['Last price', lastCommittedTime === null ? null : `observed ${formatTime(Date.parse(lastCommittedTime), nowMs)}`],
    ['History root', historyRoot],
    ['Peers', peers === null ? null : peers.map((peer) => nameOf(peer, known)).join(', ') || 'none'],
  ]
  return facts.flatMap(([name, value]) => (value === null ? [] : [[name, value] as const]))
}

export function bootstrapFacts({ peer, isConnected }: BootstrapNode, known: PeerDetails, nowMs: number): FactList {
  const peers = peersOf(peer.peerId, known.links).map((other) => nameOf(other, known))
  return [
    ['State', isConnected ? `connected since ${formatTime(Date.parse(peer.connectedSince), nowMs)}` : 'disconnected'],
    ['Peer id', peer.peerId],
    ['Software', peer.agent ?? 'unknown'],
    ['Addresses', peer.addresses.join(', ') || 'unknown'],
    ['Peers', peers.join(', ') || 'none'],
  ]
}

/** All that is known about a node. @param key - its signer, or the peer id of a bootstrap node */
export function nodeDetails(state: PageState, key: string): DialogContent | undefined {
  const { self = null, names } = state.network ?? {}
  const known = peerDetailsOf(state)
  const held = state.nodes.get(key)
  const bootstrap = state.bootstraps.get(key)
  if (held !== undefined) {
    const facts = factList(nodeFacts(held, self, known, networkNow()))
    return { title: `Node ${signerText(key, names)}`, parts: [facts, ...receivedParts(held.node, names)] }
  }
  return (
    bootstrap && {
      title: `Bootstrap node ${shortPeerId(key)}`,
      parts: [factList(bootstrapFacts(bootstrap, known, networkNow()))],
    }
  )
}

/** The messages that a node received, by signer. */
function receivedParts({ received }: SeenNode, names: SignerNames | undefined): readonly HTMLElement[] {
  if (received === null || received.length === 0) return []
  const rows = received
    .toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
    .map(({ signer, statements, signatures }) => {
      return [signerCell(signer, names), statements.toLocaleString('en'), signatures.toLocaleString('en')]
    })
  return [el('h3', {}, 'Received messages'), table(['Signer', 'Statements', 'Signatures'], rows)]
}
