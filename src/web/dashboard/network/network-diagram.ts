import type { SeenNode } from '../state/api-types.ts'
import { type Content, svg } from '../ui/dom.ts'
import { type SignerNames, shortenHex, shortenPeerId, truncateName } from '../ui/format.ts'
import { CONDITION_LABELS, getBootstrapState, getNodeCondition } from './node-details.ts'
import type { PageState } from '../state/page-state.ts'

/** The side of the square in which nodes are placed, and the radius of their circle. */
export const DIAGRAM_SIZE = 370
export const CIRCLE_RADIUS = 128
const VIEW_BOX_WIDTH = 480
/** With more links, they are paler. */
const DENSE_LINK_COUNT = 30
/** Of a node; less when there are many, so that they do not touch. */
const MAX_NODE_RADIUS = 9
const NODE_RADIUS_TO_SPACING = 0.34
/** Peers without a status: those that most nodes report. Limited, since a node can report any. */
const MAX_SILENT_PEERS = 8

/** The position of a node in the diagram, in units of its view box. */
interface PlacedNode {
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

interface PlacedLink {
  readonly from: PlacedNode
  readonly to: PlacedNode
  /** Through a relay; known only for connections of this node. */
  readonly isRelayed: boolean
}

const getKey = (part: Element): string => part.getAttribute('data-key') ?? ''
const getLinkEnds = (link: Element): readonly string[] => getKey(link).split(' ')

/** Lets the links of a node, and the nodes at their ends, stand out; none when undefined. */
export function highlightLinks(parent: HTMLElement, key = ''): void {
  for (const link of parent.querySelectorAll('.link')) link.classList.toggle('near', getLinkEnds(link).includes(key))
  const near = new Set(Array.from(parent.querySelectorAll('.link.near')).flatMap(getLinkEnds))
  for (const node of parent.querySelectorAll('.node')) node.classList.toggle('near', near.has(getKey(node)))
  parent.classList.toggle('pointed', near.size > 0)
}

/** The network as a diagram. The table beside it has the same information for keyboards and screen readers. */
export function drawNetworkDiagram(state: PageState, summary: string, open: (key: string) => void): SVGElement {
  const nodes = layOutNodes(state)
  const links = layOutLinks(state, nodes)
  const labelled = selectLabeledNodes(nodes)
  const size = Math.min(MAX_NODE_RADIUS, (NODE_RADIUS_TO_SPACING * 2 * Math.PI * CIRCLE_RADIUS) / nodes.length)
  const groups = nodes.map((node) => {
    const attributes = { class: getNodeClasses(node), 'data-key': node.key, onclick: () => open(node.key) }
    const name = labelled.includes(node) && drawLabel(node, state.network?.names)
    return svg('g', attributes, drawNodeShapes(node, size), name)
  })
  // Between the highest and the lowest node, which is not the centre of the circle when their number is odd.
  const heights = nodes.map(({ y }) => y)
  const middle = nodes.length === 0 ? DIAGRAM_SIZE / 2 : (Math.min(...heights) + Math.max(...heights)) / 2
  const viewBox = `${(DIAGRAM_SIZE - VIEW_BOX_WIDTH) / 2} ${Math.round(middle - DIAGRAM_SIZE / 2)} ${VIEW_BOX_WIDTH} ${DIAGRAM_SIZE}`
  const classes = ['picture', links.length > DENSE_LINK_COUNT && 'dense']
  const attributes = { viewBox, role: 'img', class: classes, 'aria-label': `Diagram of the network: ${summary}` }
  return svg('svg', attributes, links.map(drawLink), groups)
}

/** Arranges the nodes in a circle by signer, with this node on top: the same network always has the same layout. */
export function layOutNodes(state: PageState): readonly PlacedNode[] {
  const keys = [...[...state.nodes.keys()].toSorted(), ...listSilentPeers(state)]
  const ownKey = state.network?.self ?? state.selfPeerId ?? ''
  const top = Math.max(0, keys.indexOf(ownKey))
  return keys.map((key, at) => {
    const angle = (2 * Math.PI * (at - top)) / keys.length - Math.PI / 2
    const [cos, sin] = [Math.cos(angle), Math.sin(angle)]
    const [x, y] = [DIAGRAM_SIZE / 2 + CIRCLE_RADIUS * cos, DIAGRAM_SIZE / 2 + CIRCLE_RADIUS * sin]
    const node = state.nodes.get(key)?.node
    const bootstrap = node === undefined ? getBootstrapState(key, state) : undefined
    return { key, node, bootstrap, isSelf: key === ownKey, x, y, cos, sin }
  })
}

/** Peers that send no status: those that nodes report, bootstrap nodes, and maybe this one. */
function listSilentPeers({ nodes, network, bootstraps, selfPeerId }: PageState): readonly string[] {
  const { links = [] } = network ?? {}
  const known = new Set(Array.from(nodes.values(), ({ node }) => node.peerId))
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
    .slice(0, MAX_SILENT_PEERS)
  return [...reported.map(([peerId]) => peerId), ...certain].filter((peerId) => !known.has(peerId)).toSorted()
}

/** A link that both ends report is drawn once. */
export function layOutLinks({ network }: PageState, nodes: readonly PlacedNode[]): readonly PlacedLink[] {
  // Another signer may claim the peer id of this node, whose links are its own.
  const claims = nodes.toSorted((a, b) => Number(a.isSelf) - Number(b.isSelf))
  const places = new Map(claims.map((placed) => [placed.node?.peerId ?? placed.key, placed]))
  const found = new Map<string, PlacedLink>()
  for (const link of network?.links ?? []) {
    const ends = [link.from, link.to].toSorted()
    const [from, to] = ends.map((peerId) => places.get(peerId))
    if (from === undefined || to === undefined || from === to) continue
    const other = from.isSelf ? to : to.isSelf ? from : undefined
    found.set(ends.join(' '), { from, to, isRelayed: other?.node?.connection === 'relayed' })
  }
  return [...found.values()]
}

function drawLink({ from, to, isRelayed }: PlacedLink): SVGElement {
  const isDead = from.node?.state === 'gone' || to.node?.state === 'gone'
  // Curves towards the centre keep links apart from each other.
  const [bendX, bendY] = [(from.x + to.x) / 2, (from.y + to.y) / 2].map(
    (half) => half + (DIAGRAM_SIZE / 2 - half) * 0.35,
  )
  const d = `M${from.x} ${from.y}Q${bendX} ${bendY} ${to.x} ${to.y}`
  const classes = ['link', isDead ? 'dead' : isRelayed && 'relayed']
  return svg('path', { class: classes, 'data-key': `${from.key} ${to.key}`, d })
}

function getNodeClasses({ node, bootstrap, isSelf }: PlacedNode): readonly (string | false)[] {
  const condition = node && getNodeCondition(node)
  const kind = condition ?? (bootstrap === undefined ? 'silent' : `bootstrap ${bootstrap}`)
  return ['node', kind, condition === 'here' && node?.connection === 'indirect' && 'indirect', isSelf && 'self']
}

function drawNodeShapes({ node, bootstrap, x, y, isSelf }: PlacedNode, size: number): Content {
  const condition = node && getNodeCondition(node)
  const centre = { cx: x, cy: y }
  const radius = node === undefined ? 0.55 * size : size
  const diamond = `M${x} ${y - size}l${size} ${size}l${-size} ${size}l${-size} ${-size}z`
  const arm = 0.45 * size
  const cross = `M${x - arm} ${y - arm}l${2 * arm} ${2 * arm}m0 ${-2 * arm}l${-2 * arm} ${2 * arm}`
  return [
    // Pointers reach the node here, too.
    svg('circle', { ...centre, r: 2 * size, fill: 'transparent' }),
    isSelf && svg('circle', { ...centre, r: size + 4.5, fill: 'none', stroke: 'var(--good)', 'stroke-width': 1.2 }),
    bootstrap ? svg('path', { class: 'body', d: diamond }) : svg('circle', { class: 'body', ...centre, r: radius }),
    condition === 'behind' &&
      svg('path', { class: 'half', d: `M${x} ${y - size}a${size} ${size} 0 0 1 0 ${2 * size}z` }),
    condition === 'gone' && svg('path', { d: cross, stroke: 'var(--bad)', 'stroke-width': 1.8 }),
  ]
}

/** With more nodes, only those that differ from others have a label. */
const MAX_NODES_WITH_LABELS = 16
/** Of a label with two lines. */
const LABEL_WIDTH = 95
const LABEL_HEIGHT = 32
const TEXT_HEIGHT = 15
/** Between the centre of a node and its label. */
const LABEL_GAP = 18
/** More characters do not fit beside the diagram. */
const MAX_NAME_LENGTH = 15

/** Nodes with a label. Of many, these are the ones with a problem, this one and bootstrap nodes, unless it covers another one. */
export function selectLabeledNodes(nodes: readonly PlacedNode[]): readonly PlacedNode[] {
  if (nodes.length <= MAX_NODES_WITH_LABELS) return nodes
  const ranked = [
    ...nodes.filter(({ node }) => node !== undefined && getNodeCondition(node) !== 'here'),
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

function drawLabel(placed: PlacedNode, names: SignerNames = {}): SVGElement {
  const { node, key, x, y, cos, sin } = placed
  const known = names[node?.signer ?? '']
  const short = known && truncateName(known, MAX_NAME_LENGTH)
  const name = short ?? (node === undefined ? shortenPeerId(key) : shortenHex(node.signer))
  const second = formatLabelDetail(placed)
  // Away from the centre: beside its node, or near the top and the bottom above or below it.
  const half = (second === '' ? 0.5 : 1) * TEXT_HEIGHT
  const [labelX, top] = [x + LABEL_GAP * cos, y + (LABEL_GAP + half * Math.abs(sin)) * sin - half]
  const anchor = Math.abs(cos) < 0.12 ? 'middle' : cos > 0 ? 'start' : 'end'
  return svg('text', { x: labelX, y: top + 0.8 * TEXT_HEIGHT, 'text-anchor': anchor }, [
    svg('tspan', { class: known === undefined && 'hex' }, name),
    second && svg('tspan', { class: 'second', x: labelX, dy: TEXT_HEIGHT }, second),
  ])
}

/** What distinguishes a node from the others. */
function formatLabelDetail({ node, bootstrap, isSelf }: PlacedNode): string {
  const condition = node === undefined ? bootstrap : getNodeCondition(node)
  const parts = [
    isSelf ? 'this node' : node?.listed === false && 'observer',
    bootstrap && 'bootstrap',
    condition === undefined && !isSelf && 'no status',
    condition !== 'here' && condition !== 'connected' && condition && CONDITION_LABELS[condition],
  ]
  return parts.filter(Boolean).join(', ')
}
