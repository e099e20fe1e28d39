/**
 * Lays out the mesh, which is the drawing of the signers and their connections in the round panel. All lengths are in units
 * of the SVG view box, whose origin is the center of the mesh.
 */

import type { PageState } from '../state/page-state.ts'

const VIEW_BOX_WIDTH = 400
/** The angle that points straight up. */
const TOP_ANGLE = -90

/** With more signers than this, labels show only the name, and point away from the center like spokes. */
const MAX_SIGNERS_WITH_DETAILS = 8
/** With more signers than this, even name-only labels would overlap, so only signers with a problem get a label. */
const MAX_SIGNERS_WITH_LABELS = 48
/** In a large mesh, a node's radius is limited to this fraction of the distance to its neighbor, so that they don't touch. */
const NODE_RADIUS_TO_SPACING = 0.37
const MAX_NODE_RADIUS_IN_LARGE_MESH = 12

export interface MeshPoint {
  readonly x: number
  readonly y: number
  /** The direction from the center, in degrees clockwise from the right. */
  readonly angle: number
}

export interface MeshLayout {
  readonly viewBox: string
  /** `detailed` labels have a name and a price or status. `radial` labels have only a name. `problems-only` omits healthy signers. */
  readonly labels: 'detailed' | 'radial' | 'problems-only'
  readonly nodeRadius: number
  readonly points: readonly MeshPoint[]
}

/** A connection between two signers, as their indexes in ascending order. */
export type MeshConnection = readonly [fromIndex: number, toIndex: number]

/** Arranges the signers in a circle. The layout depends only on their number, so nothing moves during a round. */
export function layOutMesh(count: number): MeshLayout {
  if (count > MAX_SIGNERS_WITH_DETAILS) return layOutLargeMesh(count)
  // A single signer is in the center, with its label below it.
  if (count === 1) {
    const viewBox = formatViewBox({ top: -50, height: 130 })
    return { viewBox, labels: 'detailed', nodeRadius: 24, points: [{ x: 0, y: 0, angle: 90 }] }
  }

  // An even number of signers is rotated by half a step. Then no signer is at the very top or bottom, and all labels fit
  // on the sides.
  const isEven = count % 2 === 0
  const halfStepDegrees = 180 / count
  const firstAngle = isEven ? TOP_ANGLE - halfStepDegrees : TOP_ANGLE
  // Four signers form a square, which doesn't reach the sides of its circle, so the circle can be larger.
  const radius = count === 4 ? 108 : 88
  const points = placeOnCircle(count, radius, firstAngle)

  // With an odd number of signers, the label of the top signer needs room above it.
  const topMargin = isEven ? 34 : 68
  const bottomMargin = 38
  const yValues = points.map(({ y }) => y)
  const top = Math.min(0, ...yValues) - topMargin
  const bottom = Math.max(0, ...yValues) + bottomMargin
  // Seven or eight signers are closer together, so their nodes are smaller.
  const nodeRadius = count <= 6 ? 20 : 16
  return { viewBox: formatViewBox({ top, height: bottom - top }), labels: 'detailed', nodeRadius, points }
}

function layOutLargeMesh(count: number): MeshLayout {
  // More signers get a larger circle.
  const radius = count <= 16 ? 96 : 116
  const labelSpace = 66
  const outerRadius = radius + labelSpace
  const spacing = (2 * Math.PI * radius) / count
  return {
    viewBox: formatViewBox({ top: -outerRadius, height: 2 * outerRadius }),
    labels: count <= MAX_SIGNERS_WITH_LABELS ? 'radial' : 'problems-only',
    nodeRadius: Math.min(MAX_NODE_RADIUS_IN_LARGE_MESH, NODE_RADIUS_TO_SPACING * spacing),
    points: placeOnCircle(count, radius, TOP_ANGLE),
  }
}

function placeOnCircle(count: number, radius: number, firstAngle: number): readonly MeshPoint[] {
  return Array.from({ length: count }, (_, index) => {
    const angle = firstAngle + (360 * index) / count
    const radians = (angle * Math.PI) / 180
    return { x: roundLength(radius * Math.cos(radians)), y: roundLength(radius * Math.sin(radians)), angle }
  })
}

/** Rounds to one decimal, which keeps the SVG attributes short. */
function roundLength(length: number): number {
  return Math.round(length * 10) / 10
}

function formatViewBox({ top, height }: { readonly top: number; readonly height: number }): string {
  return `${-VIEW_BOX_WIDTH / 2} ${roundLength(top)} ${VIEW_BOX_WIDTH} ${roundLength(height)}`
}

/**
 * Lists the connections between signers. Each is listed once, even if both ends report it.
 *
 * @param addresses - the signers in the order of the mesh. Pass undefined for an offline signer, whose connections are outdated.
 */
export function listConnections(
  { network, nodes }: PageState,
  addresses: readonly (string | undefined)[],
): readonly MeshConnection[] {
  const indexByPeerId = new Map<string, number>()
  for (const [index, address] of addresses.entries()) {
    const peerId = address && nodes.get(address)?.node.peerId
    if (!peerId) continue
    // Another signer could claim this node's peer id. This node takes precedence, so that it keeps its own connections.
    if (!indexByPeerId.has(peerId) || address === network?.self) indexByPeerId.set(peerId, index)
  }

  const connections = new Map<string, MeshConnection>()
  for (const link of network?.links ?? []) {
    const from = indexByPeerId.get(link.from)
    const to = indexByPeerId.get(link.to)
    if (from === undefined || to === undefined || from === to) continue
    const ends = [Math.min(from, to), Math.max(from, to)] as const
    connections.set(ends.join(), ends)
  }
  return [...connections.values()]
}
