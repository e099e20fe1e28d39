import { formatClockOffset, formatCount, formatList } from '../../../lib/text.ts'
import type { Network, SeenNode } from '../state/api-types.ts'
import { type DialogContent, type Facts, createFactList } from '../ui/dialog.ts'
import { type Content, el } from '../ui/dom.ts'
import {
  type SignerNames,
  formatAge,
  formatDuration,
  formatTime,
  shortenPeerId,
  formatSigner,
  formatTableTime,
} from '../ui/format.ts'
import type { BootstrapNode, NodeSnapshot, PageState } from '../state/page-state.ts'
import { createSignerCell, createTable } from '../ui/table.ts'

/** The condition of a node as seen by this page's node. */
export type NodeCondition = SeenNode['state'] | 'unconnected' | 'unknown'

export function getNodeCondition({ state, connection }: Pick<SeenNode, 'state' | 'connection'>): NodeCondition {
  return connection === 'none' && state !== 'gone' ? 'unconnected' : state
}

export const CONDITION_LABELS: Readonly<Record<NodeCondition, string>> = {
  here: 'online',
  behind: 'lagging',
  gone: 'offline',
  unconnected: 'not connected',
  unknown: 'not seen yet',
}

/** Shown instead of "online" for a signer whose signatures don't count. */
export const NOT_SIGNING_LABEL = 'not signing'

/**
 * How many nodes are online, and what is wrong with the others. Observers count while they are online.
 *
 * @param signers - their conditions: the head of the page has the same numbers
 */
export function summarizeNetwork(nodes: readonly SeenNode[], signers: ReadonlyMap<string, NodeCondition>): string {
  const observers = nodes.filter((node) => !signers.has(node.signer) && getNodeCondition(node) === 'here')
  const all = [...signers.values(), ...observers.map(getNodeCondition)]
  if (all.length === 0) return 'No nodes yet'
  const count = (condition: NodeCondition): number => all.filter((each) => each === condition).length
  const others = (['behind', 'unknown', 'unconnected', 'gone'] as const)
    .filter((each) => count(each) > 0)
    .map((each) => `${count(each)} ${each === 'behind' ? 'of them ' : ''}${CONDITION_LABELS[each]}`)
  return [`${count('here') + count('behind')} of ${formatCount(all.length, 'node')} online`, ...others].join(', ')
}

/** Of a bootstrap node that is or was connected, or is this page's node; undefined for other peers. */
export function getBootstrapState(
  peerId: string,
  { network, bootstraps, selfPeerId }: PageState,
): 'connected' | 'gone' | undefined {
  const known = bootstraps.get(peerId)
  if (network?.role === 'bootstrap' && peerId === selfPeerId) return 'connected'
  return known && (known.isConnected ? 'connected' : 'gone')
}

/** The peers that a peer is connected to, as either side reports. */
export function listConnectedPeers(peerId: string, links: Network['links'] = []): readonly string[] {
  const ends = links.flatMap(({ from, to }) => (from === peerId ? [to] : to === peerId ? [from] : []))
  return [...new Set(ends)].filter((other) => other !== peerId)
}

function findNodeByPeerId(peerId: string, { nodes }: PageState): SeenNode | undefined {
  return [...nodes.values()].find(({ node }) => node.peerId === peerId)?.node
}

/** A peer by its signer, or by its peer id. */
function formatPeerName(peerId: string, state: PageState): string {
  const node = findNodeByPeerId(peerId, state)
  if (node !== undefined) return formatSigner(node.signer, state.network?.names)
  return `${getBootstrapState(peerId, state) ? 'bootstrap node' : 'peer'} ${shortenPeerId(peerId)}`
}

/** A peer and its connections in one sentence. */
export function summarizePeer(peerId: string, state: PageState): string {
  const node = findNodeByPeerId(peerId, state)
  const peers = listConnectedPeers(peerId, state.network?.links).map((peer) => formatPeerName(peer, state))
  const connections = peers.length === 0 ? 'no known connections' : `connected to ${formatList(peers)}`
  const withoutStatus = getBootstrapState(peerId, state) ? '' : ', no status'
  return `${formatPeerName(peerId, state)}${node === undefined ? withoutStatus : `, ${describeCondition(node)}`}: ${connections}.`
}

const CONNECTION_LABELS = {
  direct: 'direct',
  relayed: 'through a relay',
  indirect: 'indirect: other nodes forward its messages',
  none: 'none: only its status messages arrive, through other nodes',
} as const

/** The condition of a node with its reason. */
export function describeCondition(node: SeenNode): string {
  const { behindBecause } = node
  return `${CONDITION_LABELS[getNodeCondition(node)]}${behindBecause === null ? '' : ` (${behindBecause.replace(/\.$/, '')})`}`
}

/** The cells of a node in the table after its name and condition. */
export function formatNodeCells(
  { node, receivedAtMs }: NodeSnapshot,
  { network, nowMs }: PageState,
): readonly string[] {
  const { clockOffsetMs, lastCommittedTime, uptimeMs, received } = node
  const elapsedMs = nowMs - receivedAtMs
  return [
    node.signer === network?.self ? '–' : formatAge(node.heardAgoMs + elapsedMs),
    clockOffsetMs === null ? '–' : formatClockOffset(clockOffsetMs),
    String(node.peers?.length ?? '–'),
    String(node.outbox ?? '–'),
    received?.reduce((sum, each) => sum + each.statements + each.signatures, 0).toLocaleString('en') ?? '–',
    lastCommittedTime === null ? '–' : formatTableTime(Date.parse(lastCommittedTime), nowMs),
    uptimeMs === null ? '–' : formatDuration(uptimeMs + elapsedMs),
  ]
}

/** Everything that is known about a node. */
export function getNodeFacts({ node, receivedAtMs }: NodeSnapshot, state: PageState): Facts {
  const { network, nowMs } = state
  const [isSelf, elapsedMs] = [node.signer === network?.self, nowMs - receivedAtMs]
  const { connection, uptimeMs, clockOffsetMs, outbox, lastCommittedTime, peers } = node
  return {
    Status: `${describeCondition(node)}${isSelf ? ', this node' : ''}`,
    Connection: connection ? CONNECTION_LABELS[connection] : null,
    Name: network?.names[node.signer] ?? null,
    Signer: `${node.signer}${node.listed ? '' : ' (an observer, not one of the signers)'}`,
    'Peer id': node.peerId,
    Software: node.agent,
    'Last seen': isSelf ? null : formatAge(node.heardAgoMs + elapsedMs),
    Uptime: uptimeMs === null ? null : formatDuration(uptimeMs + elapsedMs),
    Clock: clockOffsetMs === null ? null : `${formatClockOffset(clockOffsetMs)}, compared with other nodes`,
    'Unwritten rows': outbox?.toLocaleString('en') ?? null,
    'Latest price': lastCommittedTime && `observed ${formatTime(Date.parse(lastCommittedTime), nowMs)}`,
    'History root': node.historyRoot,
    Peers: peers && formatPeerNames(peers, state),
  }
}

export function getBootstrapFacts({ peer, isConnected }: BootstrapNode, state: PageState): Facts {
  return {
    Status: isConnected
      ? `connected since ${formatTime(Date.parse(peer.connectedSince), state.nowMs)}`
      : 'disconnected',
    'Peer id': peer.peerId,
    Software: peer.agent ?? 'unknown',
    Addresses: peer.addresses.join(', ') || 'unknown',
    Peers: formatPeerNames(listConnectedPeers(peer.peerId, state.network?.links), state),
  }
}

function formatPeerNames(peerIds: readonly string[], state: PageState): string {
  return peerIds.map((peerId) => formatPeerName(peerId, state)).join(', ') || 'none'
}

/** All that is known about a node. @param key - its signer, or the peer id of a bootstrap node */
export function getNodeDialog(state: PageState, key: string): DialogContent | undefined {
  const { names } = state.network ?? {}
  const [held, bootstrap] = [state.nodes.get(key), state.bootstraps.get(key)]
  if (held === undefined) {
    return (
      bootstrap && {
        title: `Bootstrap node ${shortenPeerId(key)}`,
        body: createFactList(getBootstrapFacts(bootstrap, state)),
      }
    )
  }
  const parts = [createFactList(getNodeFacts(held, state)), drawReceivedMessages(held.node, names)]
  return { title: `Node ${formatSigner(key, names)}`, body: parts }
}

/** The messages that a node received, by signer. */
function drawReceivedMessages({ received }: SeenNode, names: SignerNames | undefined): Content {
  const lines = (received ?? [])
    .toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
    .map(({ signer, statements, signatures }) => {
      const cells = [createSignerCell(signer, names), statements.toLocaleString('en'), signatures.toLocaleString('en')]
      return { key: signer, cells }
    })
  const heading = el('h3', { id: 'received-title' }, 'Messages received')
  return (
    lines.length > 0 && [
      heading,
      createTable('received', { Signer: '', Statements: 'number', Signatures: 'number' }, lines),
    ]
  )
}
