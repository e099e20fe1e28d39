import { type Content, svg } from '../../site/ui/dom.ts'
import { shortenHex, shortenPeerId, truncateName } from '../../site/ui/format.ts'
import type { PageState } from '../state/page-state.ts'
import {
  CIRCLE_RADIUS,
  DIAGRAM_CENTER,
  DIAGRAM_SIZE,
  type PlacedLink,
  type PlacedNode,
  layOutLinks,
  layOutNodes,
  selectLabeledNodes,
} from './diagram-layout.ts'
import { CONDITION_LABELS, getNodeCondition, isUpToDate, toShownCondition } from './node-condition.ts'

// All lengths are in units of the SVG view box.

/** The view box is wider than the diagram, to leave room for labels on both sides. */
const VIEW_BOX_WIDTH = 480
/** If there are more links than this, they are drawn paler. */
const DENSE_LINK_COUNT = 30
/** How far a link's control point is pulled towards the center. Curving the links keeps them apart from each other. */
const LINK_CURVATURE = 0.35
const MAX_NODE_RADIUS = 9
/** In a large network, a node's radius is limited to this fraction of the distance to its neighbor, so that they don't touch. */
const NODE_RADIUS_TO_SPACING = 0.34
/** The distance between a node and the ring that marks it as the node that serves the page. */
const SELF_RING_GAP = 4.5
/** The size of a peer that sends no status messages (a silent peer), relative to other nodes. */
const SILENT_PEER_SCALE = 0.55
const LINE_HEIGHT = 15
/** The distance from the top of a line to its baseline. */
const BASELINE_OFFSET = 0.8 * LINE_HEIGHT
/** The distance between the center of a node and its label. */
const LABEL_GAP = 18
/** Longer names wouldn't fit next to the diagram. */
const MAX_NAME_LENGTH = 15

/**
 * Draws all nodes and their connections for the network page. The table of nodes provides the same information to keyboard
 * and screen reader users.
 *
 * @param openNode - called with the node's signer address, or with its peer id if it has no signer
 */
export function drawNetworkDiagram(state: PageState, summary: string, openNode: (key: string) => void): SVGElement {
  const nodes = layOutNodes(state)
  const links = layOutLinks(state, nodes)
  const labeledNodes = selectLabeledNodes(nodes)
  const spacing = (2 * Math.PI * CIRCLE_RADIUS) / nodes.length
  const nodeRadius = Math.min(MAX_NODE_RADIUS, NODE_RADIUS_TO_SPACING * spacing)

  const nodeGroups = nodes.map((node) => {
    const attributes = { class: getNodeClasses(node), 'data-key': node.key, onclick: () => openNode(node.key) }
    const label = labeledNodes.includes(node) && drawLabel(node, state)
    return svg('g', attributes, drawNodeShapes(node, nodeRadius), label)
  })
  const attributes = {
    viewBox: computeViewBox(nodes),
    role: 'img',
    class: ['diagram', links.length > DENSE_LINK_COUNT && 'dense'],
    'aria-label': `Diagram of the network: ${summary}`,
  }
  return svg('svg', attributes, links.map(drawLink), nodeGroups)
}

/**
 * Highlights a node's links and the nodes at their ends, and dims the rest of the diagram.
 *
 * @param key - the node's key. If it is omitted, the highlight is removed.
 */
export function highlightLinks(diagram: HTMLElement, key = ''): void {
  const highlightedKeys = new Set<string>()
  for (const link of diagram.querySelectorAll('.link')) {
    // A link's key consists of the keys of its two nodes.
    const endKeys = getKey(link).split(' ')
    const isHighlighted = endKeys.includes(key)
    link.classList.toggle('highlighted', isHighlighted)
    if (isHighlighted) {
      for (const endKey of endKeys) highlightedKeys.add(endKey)
    }
  }

  for (const node of diagram.querySelectorAll('.node')) {
    node.classList.toggle('highlighted', highlightedKeys.has(getKey(node)))
  }
  diagram.classList.toggle('has-highlight', highlightedKeys.size > 0)
}

function getKey(element: Element): string {
  return element.getAttribute('data-key') ?? ''
}

/** Centers the view on the nodes. With an odd number of nodes, their vertical middle is above the center of the circle. */
function computeViewBox(nodes: readonly PlacedNode[]): string {
  const yValues = nodes.map(({ y }) => y)
  const middleY = nodes.length === 0 ? DIAGRAM_CENTER : (Math.min(...yValues) + Math.max(...yValues)) / 2
  const left = DIAGRAM_CENTER - VIEW_BOX_WIDTH / 2
  const top = Math.round(middleY - DIAGRAM_SIZE / 2)
  return `${left} ${top} ${VIEW_BOX_WIDTH} ${DIAGRAM_SIZE}`
}

function drawLink({ from, to, isRelayed }: PlacedLink): SVGElement {
  const hasOfflineEnd = from.node?.state === 'gone' || to.node?.state === 'gone'
  const controlX = pullTowardsCenter((from.x + to.x) / 2)
  const controlY = pullTowardsCenter((from.y + to.y) / 2)
  return svg('path', {
    class: ['link', hasOfflineEnd && 'dead', !hasOfflineEnd && isRelayed && 'relayed'],
    'data-key': `${from.key} ${to.key}`,
    d: `M${from.x} ${from.y}Q${controlX} ${controlY} ${to.x} ${to.y}`,
  })
}

function pullTowardsCenter(coordinate: number): number {
  return coordinate + (DIAGRAM_CENTER - coordinate) * LINK_CURVATURE
}

function getNodeClasses({ node, bootstrap, isSelf }: PlacedNode): readonly string[] {
  const classes = ['node']
  if (node !== undefined) {
    const condition = getNodeCondition(node)
    classes.push(condition)
    if (isUpToDate(condition) && node.connection === 'indirect') classes.push('indirect')
  } else if (bootstrap !== undefined) {
    classes.push('bootstrap', bootstrap)
  } else {
    classes.push('silent')
  }
  if (isSelf) classes.push('self')
  return classes
}

/** Nodes differ in shape as well as color, so that the diagram doesn't depend on color vision. */
function drawNodeShapes({ node, bootstrap, x, y, isSelf }: PlacedNode, radius: number): Content {
  const center = { cx: x, cy: y }
  // An invisible circle makes the node easier to point at.
  const shapes = [svg('circle', { ...center, r: 2 * radius, fill: 'transparent' })]

  if (isSelf) {
    const ringRadius = radius + SELF_RING_GAP
    shapes.push(svg('circle', { ...center, r: ringRadius, fill: 'none', stroke: 'var(--good)', 'stroke-width': 1.2 }))
  }

  if (bootstrap !== undefined) {
    const diamond = `M${x} ${y - radius}l${radius} ${radius}l${-radius} ${radius}l${-radius} ${-radius}z`
    shapes.push(svg('path', { class: 'body', d: diamond }))
  } else if (node === undefined) {
    shapes.push(svg('circle', { class: 'body', ...center, r: SILENT_PEER_SCALE * radius }))
  } else {
    shapes.push(svg('circle', { class: 'body', ...center, r: radius }))
  }

  const condition = node && getNodeCondition(node)
  if (condition === 'behind') {
    // A lagging node is half filled.
    const halfCircle = `M${x} ${y - radius}a${radius} ${radius} 0 0 1 0 ${2 * radius}z`
    shapes.push(svg('path', { class: 'half', d: halfCircle }))
  } else if (condition === 'gone') {
    // An offline node is marked with a cross.
    const arm = 0.45 * radius
    const cross = `M${x - arm} ${y - arm}l${2 * arm} ${2 * arm}m0 ${-2 * arm}l${-2 * arm} ${2 * arm}`
    shapes.push(svg('path', { d: cross, stroke: 'var(--bad)', 'stroke-width': 1.8 }))
  }
  return shapes
}

/** Draws a node's name, with details on a second line. The label is on the side of the node that faces away from the center. */
function drawLabel(placed: PlacedNode, state: PageState): SVGElement {
  const { node, key, x, y, cos, sin } = placed
  const signerName = node && state.network?.names[node.signer]
  const shortId = node === undefined ? shortenPeerId(key) : shortenHex(node.signer)
  const name = signerName === undefined ? shortId : truncateName(signerName, MAX_NAME_LENGTH)
  const detail = formatLabelDetail(placed, state)

  const lineCount = detail === '' ? 1 : 2
  const halfHeight = (lineCount * LINE_HEIGHT) / 2
  const labelX = x + LABEL_GAP * cos
  // Near the top and the bottom of the circle, the label moves further out so that it doesn't cover its node.
  const labelMiddleY = y + (LABEL_GAP + halfHeight * Math.abs(sin)) * sin
  const firstBaselineY = labelMiddleY - halfHeight + BASELINE_OFFSET

  return svg('text', { x: labelX, y: firstBaselineY, 'text-anchor': getTextAnchor(cos) }, [
    svg('tspan', { class: signerName === undefined && 'hex' }, name),
    detail && svg('tspan', { class: 'second-line', x: labelX, dy: LINE_HEIGHT }, detail),
  ])
}

function getTextAnchor(cos: number): 'start' | 'middle' | 'end' {
  // A cosine below 0.12 is within about 7 degrees of the vertical.
  const isAtTopOrBottom = Math.abs(cos) < 0.12
  if (isAtTopOrBottom) return 'middle'
  return cos > 0 ? 'start' : 'end'
}

/** Lists how a node differs from a healthy signer, for example `observer, lagging`. */
function formatLabelDetail({ node, bootstrap, isSelf }: PlacedNode, state: PageState): string {
  const details: string[] = []
  if (isSelf) details.push('this node')
  else if (node?.listed === false) details.push('observer')

  if (node !== undefined) {
    const condition = getNodeCondition(node)
    if (!isUpToDate(condition)) details.push(CONDITION_LABELS[toShownCondition(condition, state)])
  } else if (bootstrap !== undefined) {
    details.push('bootstrap')
    if (bootstrap === 'gone') details.push(CONDITION_LABELS.gone)
  } else if (!isSelf) {
    details.push('no status')
  }
  return details.join(', ')
}
