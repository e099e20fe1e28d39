import { type Content, getElement, patchChildren, svg } from '../../site/ui/dom.ts'
import { formatSigner, shortenHex, truncateName } from '../../site/ui/format.ts'
import { openSignerDialog } from '../signers/signer-dialog.ts'
import { type Page, getSettings } from '../state/page-state.ts'
import { formatProposedPrice, getStatusLabel, needsAttention, summarizeSigner } from './live-round-labels.ts'
import type { LiveRound, SignerInRound, SignerStatus } from './live-round.ts'
import { type MeshConnection, type MeshLayout, type MeshPoint, layOutMesh, listConnections } from './mesh-layout.ts'

// SVG paths for the symbols inside a node.
const CHECK = 'M-4.2 0.3L-1.3 3.2L4.3-3'
const CROSS = 'M-3.4-3.4L3.4 3.4M3.4-3.4L-3.4 3.4'
const EXCLAMATION_MARK = 'M0-4.5V1M0 4.4v0.1'
const DASH = 'M-4 0H4'

/** A node's shapes are drawn at this radius, and then scaled to the layout's size. */
const BASE_RADIUS = 10

/** The SVG path inside each node, so that statuses differ in shape as well as color. The paths fit `BASE_RADIUS`. */
const SYMBOLS: Readonly<Record<SignerStatus, string>> = {
  waiting: '',
  proposed: '',
  'co-signed': CHECK,
  quorum: CHECK,
  written: CHECK,
  'left-out': DASH,
  'no-quorum': EXCLAMATION_MARK,
  disputed: EXCLAMATION_MARK,
  rejected: EXCLAMATION_MARK,
  'no-proposal': EXCLAMATION_MARK,
  'not-signing': EXCLAMATION_MARK,
  offline: CROSS,
}

/** The space between a node and its label. */
const LABEL_GAP = 9
const LINE_HEIGHT = 17
/** Shifts the baseline of a label that is beside its node, so that the two line up. */
const SIDE_LABEL_OFFSET_Y = -3
/** Shifts the baseline of a label that is below its node, so that the two don't overlap. */
const BOTTOM_LABEL_OFFSET_Y = 12
/** How many characters of a name fit next to the mesh, for each style of label. */
const MAX_NAME_LENGTHS = { detailed: 11, radial: 8, 'problems-only': 8 } as const
/** How many characters fit on a label's second line at the normal font size. */
const MAX_DETAIL_LENGTH = 13

/** Everything that is drawn for one signer. */
interface MeshNode {
  readonly address: string
  readonly status: SignerStatus
  /** The number of signatures on the signer's proposal, as a fraction of the quorum from 0 to 1. */
  readonly progress: number
  readonly name: string | undefined
  /** The second line of the label, which is the proposed price or the signer's problem. */
  readonly detail: string
  /** The tooltip, which screen readers also use as the node's name. */
  readonly description: string
  readonly needsAttention: boolean
}

/** The serialized input of the last drawing. The page renders every second, but the mesh changes only a few times per round. */
let lastMeshInput = ''

/** Lets the keyboard activate the signers, which are SVG elements and not native buttons. */
export function initMesh(): void {
  getElement('mesh').addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' && event.key !== ' ') return
    event.preventDefault()
    event.target?.dispatchEvent(new MouseEvent('click'))
  })
}

/**
 * Draws the mesh in the round panel: the signers, their connections, and the state of each signer's proposal. Messages are not
 * animated along the connections, because no event reports which path a message took.
 */
export function renderMesh(page: Page, round: LiveRound): void {
  const nodes = round.signers.map((signer) => toMeshNode(signer, page))
  const onlineAddresses = nodes.map(({ address, status }) => (status === 'offline' ? undefined : address))
  const connections = listConnections(page, onlineAddresses)
  const meshInput = JSON.stringify([round.number, nodes, connections])
  if (meshInput === lastMeshInput) return
  lastMeshInput = meshInput

  const layout = layOutMesh(nodes.length)
  const signers = layout.points.map((point, index) => {
    const node = nodes[index]
    if (node === undefined) return null
    const open = (): void => openSignerDialog(page, node.address)
    return drawSigner(node, point, { layout, round: round.number, open })
  })
  const attributes = { viewBox: layout.viewBox, role: 'group', 'aria-label': 'Signers', 'data-labels': layout.labels }
  patchChildren(getElement('mesh'), svg('svg', attributes, drawConnections(connections, layout), signers))
}

function toMeshNode(signer: SignerInRound, page: Page): MeshNode {
  const { address, status } = signer
  const names = page.network?.names
  const price = needsAttention(signer) ? undefined : formatProposedPrice(signer, page)
  const selfSuffix = address === page.network?.self ? ' (this node)' : ''
  return {
    address,
    status,
    progress: getProgress(signer, getSettings(page).minimumSigners),
    name: names?.[address],
    detail: price ?? getStatusLabel(signer),
    description: `${formatSigner(address, names)}${selfSuffix}: ${summarizeSigner(signer, page)}`,
    needsAttention: needsAttention(signer),
  }
}

function getProgress({ status, statement }: SignerInRound, minimumSigners: number): number {
  if (status === 'quorum' || status === 'written') return 1
  if (status !== 'proposed') return 0
  const signatureCount = statement?.signers.length ?? 0
  return Math.min(1, signatureCount / minimumSigners)
}

/** Draws all connections as a single path, because a large network has hundreds of them. */
function drawConnections(connections: readonly MeshConnection[], { points, labels }: MeshLayout): SVGElement {
  // Each curve's control point is the midpoint of its ends, scaled towards the center. A scale of 1 gives a straight line.
  // In a large mesh, connections curve inwards so that they don't run through neighboring nodes.
  const midpointScale = labels === 'detailed' ? 1 : 0.55
  const segments = connections.map(([fromIndex, toIndex]) => {
    const from = points[fromIndex]
    const to = points[toIndex]
    if (from === undefined || to === undefined) return ''
    const controlX = (midpointScale * (from.x + to.x)) / 2
    const controlY = (midpointScale * (from.y + to.y)) / 2
    return `M${from.x} ${from.y}Q${controlX.toFixed(1)} ${controlY.toFixed(1)} ${to.x} ${to.y}`
  })
  // The more connections there are, the thinner they are drawn, within limits that keep them visible but unobtrusive.
  const idealWidth = 4.5 / Math.sqrt(connections.length)
  const width = Math.max(0.25, Math.min(1.2, idealWidth))
  return svg('path', { class: 'connections', d: segments.join(''), 'stroke-width': width.toFixed(2) })
}

interface SignerOptions {
  readonly layout: MeshLayout
  readonly round: number
  readonly open: () => void
}

function drawSigner(node: MeshNode, point: MeshPoint, { layout, round, open }: SignerOptions): SVGElement {
  const { labels, nodeRadius } = layout
  const attributes = {
    class: 'signer',
    'data-key': node.address,
    'data-status': node.status,
    transform: `translate(${point.x} ${point.y})`,
    role: 'button',
    'aria-haspopup': 'dialog',
    // Dozens of tab stops would get in the way. Keyboard users can reach all signers in the round's dialog.
    tabindex: labels === 'detailed' || node.needsAttention ? 0 : -1,
    onclick: open,
  }
  // Using the round as the key makes `patchChildren` replace the shapes in each round, which restarts the ring's animation.
  const shapes = svg('g', { 'data-key': round, transform: `scale(${(nodeRadius / BASE_RADIUS).toFixed(2)})` }, [
    svg('circle', { class: 'halo', r: 13.5 }),
    svg('circle', { class: 'disc', r: BASE_RADIUS }),
    svg('circle', { class: 'progress', r: BASE_RADIUS, pathLength: 1, '--progress': node.progress.toFixed(2) }),
    svg('path', { class: 'symbol', d: SYMBOLS[node.status] }),
  ])
  const label = labels === 'detailed' ? drawDetailedLabel(node, point, layout) : drawRadialLabel(node, point, layout)
  return svg('g', attributes, svg('title', {}, node.description), shapes, label)
}

/** Draws the signer's name, with the proposed price or the problem below it. */
function drawDetailedLabel(node: MeshNode, point: MeshPoint, { nodeRadius }: MeshLayout): Content {
  const name = node.name === undefined ? shortenHex(node.address) : truncateName(node.name, MAX_NAME_LENGTHS.detailed)
  const position = getLabelPosition(point, nodeRadius + LABEL_GAP)
  // Long prices get a smaller font instead of being cut off.
  const detailSize = Math.min(1, MAX_DETAIL_LENGTH / node.detail.length).toFixed(2)
  return [
    svg('text', { ...position, class: ['name', node.name === undefined && 'unnamed'] }, name),
    svg('text', { ...position, y: position.y + LINE_HEIGHT, class: 'detail', '--size': detailSize }, node.detail),
  ]
}

/** Returns the position of a label's first line relative to its node, on the side that faces away from the center. */
function getLabelPosition({ x, angle }: MeshPoint, distance: number) {
  if (x > 0) return { x: distance, y: SIDE_LABEL_OFFSET_Y, 'text-anchor': 'start' }
  if (x < 0) return { x: -distance, y: SIDE_LABEL_OFFSET_Y, 'text-anchor': 'end' }
  const isAtTop = angle < 0
  if (isAtTop) return { x: 0, y: -distance - LINE_HEIGHT, 'text-anchor': 'middle' }
  return { x: 0, y: distance + BOTTOM_LABEL_OFFSET_Y, 'text-anchor': 'middle' }
}

/** Draws only the signer's name, rotated so that it points away from the center. */
function drawRadialLabel(node: MeshNode, { x, angle }: MeshPoint, { nodeRadius, labels }: MeshLayout): Content {
  if (labels === 'problems-only' && !node.needsAttention) return null
  const addressPrefix = node.address.slice(0, '0x1234'.length)
  const name = node.name === undefined ? addressPrefix : truncateName(node.name, MAX_NAME_LENGTHS[labels])

  const distance = nodeRadius + LABEL_GAP / 2
  let placement = { transform: `rotate(${angle.toFixed(1)})`, x: distance, 'text-anchor': 'start' }
  // Labels on the left are flipped, so that none is upside down.
  if (x < 0) placement = { transform: `rotate(${(angle + 180).toFixed(1)})`, x: -distance, 'text-anchor': 'end' }

  // `dy` centers the text vertically on the node.
  return svg('text', { class: ['name', node.name === undefined && 'unnamed'], ...placement, dy: '0.35em' }, name)
}
