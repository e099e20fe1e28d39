import type { Link, SeenNode } from './api-types.ts'
import { type PeerDetails, conditionOf } from './node-text.ts'

/** The side of the square in which nodes are placed, and the radius of their circle. */
export const SIZE = 370
export const RADIUS = 128

/** The position of a node in the diagram, in units of its view box. */
export interface PlacedNode {
  /** Its signer; its peer id if it sends no status. */
  readonly key: string
  /** Undefined for a peer that sends no status. */
  readonly node: SeenNode | undefined
  /** Undefined unless it is a bootstrap node. */
  readonly bootstrap: 'connected' | 'gone' | undefined
  readonly isSelf: boolean
  readonly x: number
  readonly y: number
  /** Its direction from the centre. */
  readonly cos: number
  readonly sin: number
}

export interface PlacedLink {
  readonly from: PlacedNode
  readonly to: PlacedNode
  /** Through a relay; known only for connections of this node. */
  readonly isRelayed: boolean
}

export interface NetworkLayout {
  readonly nodes: readonly PlacedNode[]
  readonly links: readonly PlacedLink[]
}

interface NetworkGraph extends Pick<PeerDetails, 'nodes' | 'links' | 'bootstraps'> {
  readonly selfPeerId: string | null
  /** The signer of this node; null when it has none. */
  readonly self: string | null
}

/** Peers without a status: those that most nodes report. Limited, since a node can report any. */
const SILENT_LIMIT = 8

/**
 * Arranges the nodes in a circle by signer, with this node on top: the same network always has the same layout. A link that
 * both ends report is drawn once.
 */
export function networkLayout(graph: NetworkGraph): NetworkLayout {
  const { nodes, links, bootstraps, selfPeerId, self } = graph
  const bySigner = nodes.toSorted((a, b) => (a.signer < b.signer ? -1 : 1))
  const drawn = [
    ...bySigner.map((node) => ({ key: node.signer, node })),
    ...silentPeers(graph).map((key) => ({ key, node: undefined })),
  ]
  const ownKey = self ?? selfPeerId
  const top = drawn.findIndex(({ key }) => key === ownKey)
  const placed = drawn.map(({ key, node }, at): PlacedNode => {
    const angle = (2 * Math.PI * (at - Math.max(0, top))) / drawn.length - Math.PI / 2
    const [cos, sin] = [Math.cos(angle), Math.sin(angle)]
    const bootstrap = node === undefined ? bootstraps.get(key) : undefined
    const [x, y] = [SIZE / 2 + RADIUS * cos, SIZE / 2 + RADIUS * sin]
    return { key, node, bootstrap, isSelf: key === ownKey, x, y, cos, sin }
  })
  // Another signer may claim the peer id of this node, whose links are its own.
  const claims = placed.toSorted((a, b) => Number(a.isSelf) - Number(b.isSelf))
  return {
    nodes: placed,
    links: placedLinks(links, new Map(claims.map((node) => [node.node?.peerId ?? node.key, node]))),
  }
}

/** Peers that send no status: those that nodes report, bootstrap nodes, and maybe this one. */
function silentPeers({ nodes, links, bootstraps, selfPeerId }: NetworkGraph): readonly string[] {
  const known = new Set(nodes.map(({ peerId }) => peerId))
  const certain = new Set([...bootstraps.keys(), ...(selfPeerId === null ? [] : [selfPeerId])])
  const reports = new Map<string, number>()
  for (const { from, to } of links) {
    // What this node reports counts more than all others.
    const weight = from === selfPeerId ? links.length : 1
    for (const peerId of [from, to]) reports.set(peerId, (reports.get(peerId) ?? 0) + weight)
  }
  const reported = [...reports]
    .filter(([peerId]) => !known.has(peerId) && !certain.has(peerId))
    .toSorted((a, b) => b[1] - a[1] || (a[0] < b[0] ? -1 : 1))
    .slice(0, SILENT_LIMIT)
  return [...reported.map(([peerId]) => peerId), ...certain].filter((peerId) => !known.has(peerId)).toSorted()
}

function placedLinks(links: readonly Link[], places: ReadonlyMap<string, PlacedNode>): readonly PlacedLink[] {
  const found = new Map<string, PlacedLink>()
  for (const { from, to } of links) {
    const [a = from, b = to] = [from, to].toSorted()
    const [start, end] = [places.get(a), places.get(b)]
    if (a === b || start === undefined || end === undefined) continue
    const other = start.isSelf ? end : end.isSelf ? start : undefined
    const isRelayed = other?.node?.connection === 'relayed'
    found.set(`${a} ${b}`, { from: start, to: end, isRelayed })
  }
  return [...found.values()]
}

/** With more nodes, only those that differ from others have a label. */
const LABELLED = 16
/** Of a label with two lines. */
const LABEL_WIDTH = 95
const LABEL_HEIGHT = 32

/** Nodes with a label. Of many, these are the ones with a problem, this one and bootstrap nodes, unless it covers another one. */
export function labelledNodes(nodes: NetworkLayout['nodes']): NetworkLayout['nodes'] {
  if (nodes.length <= LABELLED) return nodes
  const hasProblem = ({ node }: PlacedNode): boolean => node !== undefined && conditionOf(node) !== 'here'
  const ranked = [
    ...nodes.filter(hasProblem),
    ...nodes.filter(({ isSelf }) => isSelf),
    ...nodes.filter(({ bootstrap }) => bootstrap),
  ]
  const labelled: PlacedNode[] = []
  for (const node of ranked) {
    const covers = ({ x, y }: PlacedNode): boolean =>
      Math.abs(node.x - x) < LABEL_WIDTH && Math.abs(node.y - y) < LABEL_HEIGHT
    if (!labelled.some(covers)) labelled.push(node)
  }
  return labelled
}
