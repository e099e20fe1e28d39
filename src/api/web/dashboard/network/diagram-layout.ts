/** Decides which nodes, links and labels the network diagram shows, and where. Lengths are in units of the SVG view box. */

import type { SeenNode } from '../../site/api-types.ts'
import { compareByName } from '../signers/signer-order.ts'
import type { PageState } from '../state/page-state.ts'
import { type BootstrapState, getBootstrapState, getNodeCondition, isUpToDate } from './node-condition.ts'

/** The nodes lie on a circle, which is centered in a square of this size. */
export const DIAGRAM_SIZE = 370
export const CIRCLE_RADIUS = 128
export const DIAGRAM_CENTER = DIAGRAM_SIZE / 2

/** A silent peer is one that sends no status messages. Only a few are shown, because a node could report made-up peer ids. */
const MAX_SILENT_PEERS = 8
/** In a larger network, only noteworthy nodes get a label. */
const MAX_NODES_WITH_LABELS = 16
/** The approximate size of a two-line label. */
const LABEL_WIDTH = 95
const LABEL_HEIGHT = 32

export interface PlacedNode {
  /** The node's signer address, or the peer id of a silent peer. */
  readonly key: string
  /** Undefined for a silent peer. */
  readonly node: SeenNode | undefined
  /** Set only for bootstrap nodes. */
  readonly bootstrap: BootstrapState | undefined
  /** Whether this is the node that serves the page. */
  readonly isSelf: boolean
  readonly x: number
  readonly y: number
  /** The cosine and sine of the node's direction from the center. */
  readonly cos: number
  readonly sin: number
}

export interface PlacedLink {
  readonly from: PlacedNode
  readonly to: PlacedNode
  /** Whether the connection goes through a relay. This is known only for this node's connections. */
  readonly isRelayed: boolean
}

/** Arranges the nodes in a circle with this node at the top. They are sorted, so that a network always gets the same layout. */
export function layOutNodes(state: PageState): readonly PlacedNode[] {
  const signers = [...state.nodes.keys()].toSorted().toSorted(compareByName(state.network?.names))
  const keys = [...signers, ...listSilentPeers(state)]
  const selfKey = state.network?.self ?? state.selfPeerId ?? ''
  const topIndex = Math.max(0, keys.indexOf(selfKey))

  return keys.map((key, index) => {
    // Angles run clockwise from the right, so subtracting a quarter turn makes them start at the top.
    const angle = (2 * Math.PI * (index - topIndex)) / keys.length - Math.PI / 2
    const cos = Math.cos(angle)
    const sin = Math.sin(angle)
    const node = state.nodes.get(key)?.node
    return {
      key,
      node,
      bootstrap: node === undefined ? getBootstrapState(key, state) : undefined,
      isSelf: key === selfKey,
      x: DIAGRAM_CENTER + CIRCLE_RADIUS * cos,
      y: DIAGRAM_CENTER + CIRCLE_RADIUS * sin,
      cos,
      sin,
    }
  })
}

/** Lists the silent peers to show: this node and the bootstrap nodes if they are silent, plus the peers with the most links. */
function listSilentPeers(state: PageState): readonly string[] {
  const peersWithStatus = new Set(Array.from(state.nodes.values(), ({ node }) => node.peerId))
  const alwaysShown = new Set(state.bootstraps.keys())
  if (state.selfPeerId !== null) alwaysShown.add(state.selfPeerId)

  const mostLinked = rankPeersByLinkCount(state)
    .filter((peerId) => !peersWithStatus.has(peerId) && !alwaysShown.has(peerId))
    .slice(0, MAX_SILENT_PEERS)
  return [...mostLinked, ...alwaysShown].filter((peerId) => !peersWithStatus.has(peerId)).toSorted()
}

/** Lists the peers that appear in the links (connections) that nodes have reported, starting with the peer that has the most. */
function rankPeersByLinkCount({ network, selfPeerId }: PageState): readonly string[] {
  const links = network?.links ?? []
  const scores = new Map<string, number>()
  for (const { from, to } of links) {
    // A link that this node reports outweighs the reports of all other nodes together.
    const weight = from === selfPeerId ? links.length : 1
    for (const peerId of [from, to]) scores.set(peerId, (scores.get(peerId) ?? 0) + weight)
  }

  const ranked = [...scores].toSorted(([peerA, scoreA], [peerB, scoreB]) => {
    if (scoreA !== scoreB) return scoreB - scoreA
    return peerA < peerB ? -1 : 1
  })
  return ranked.map(([peerId]) => peerId)
}

/** Lists the links between the placed nodes. A link that both ends report is listed once. */
export function layOutLinks({ network }: PageState, nodes: readonly PlacedNode[]): readonly PlacedLink[] {
  // Another signer could claim this node's peer id. The last entry of a map wins, so this node goes last to keep its links.
  const selfLast = nodes.toSorted((a, b) => Number(a.isSelf) - Number(b.isSelf))
  const nodesByPeerId = new Map(selfLast.map((placed) => [placed.node?.peerId ?? placed.key, placed]))

  const links = new Map<string, PlacedLink>()
  for (const link of network?.links ?? []) {
    const peerIds = [link.from, link.to].toSorted()
    const [from, to] = peerIds.map((peerId) => nodesByPeerId.get(peerId))
    if (from === undefined || to === undefined || from === to) continue
    links.set(peerIds.join(' '), { from, to, isRelayed: isRelayedLink(from, to) })
  }
  return [...links.values()]
}

function isRelayedLink(from: PlacedNode, to: PlacedNode): boolean {
  if (from.isSelf) return to.node?.connection === 'relayed'
  if (to.isSelf) return from.node?.connection === 'relayed'
  return false
}

/**
 * Selects the nodes that get a label. In a large network, these are the nodes with a problem, this node and the bootstrap
 * nodes, in order of priority. If two labels would overlap, the label with the lower priority is omitted.
 */
export function selectLabeledNodes(nodes: readonly PlacedNode[]): readonly PlacedNode[] {
  if (nodes.length <= MAX_NODES_WITH_LABELS) return nodes

  const candidates = [
    ...nodes.filter(({ node }) => node !== undefined && !isUpToDate(getNodeCondition(node))),
    ...nodes.filter(({ isSelf }) => isSelf),
    ...nodes.filter(({ bootstrap }) => bootstrap !== undefined),
  ]
  const labeled: PlacedNode[] = []
  for (const candidate of candidates) {
    if (!labeled.some((other) => wouldLabelsOverlap(candidate, other))) labeled.push(candidate)
  }
  return labeled
}

function wouldLabelsOverlap(a: PlacedNode, b: PlacedNode): boolean {
  return Math.abs(a.x - b.x) < LABEL_WIDTH && Math.abs(a.y - b.y) < LABEL_HEIGHT
}
