import type { PageState } from '../state/page-state.ts'

/** All lengths are in units of the SVG view box, whose origin is the center of the mesh. */
const WIDTH = 400

/** With more signers, labels point away from the center like spokes, and show only the name. */
const MAX_SIGNERS_WITH_DETAILS = 8
/** With more signers, even those labels would overlap, so only signers with a problem have one. */
const MAX_SIGNERS_WITH_LABELS = 48

export interface MeshPoint {
  readonly x: number
  readonly y: number
  /** The direction from the center, in degrees clockwise from the right. */
  readonly angle: number
}

export interface MeshLayout {
  readonly viewBox: string
  readonly labels: 'detailed' | 'radial' | 'problems-only'
  readonly nodeRadius: number
  readonly points: readonly MeshPoint[]
}

/** Arranges the signers in a circle. The layout depends only on their number, so nothing moves during a round. */
export function layOutMesh(count: number): MeshLayout {
  if (count > MAX_SIGNERS_WITH_DETAILS) return layOutLargeMesh(count)
  // A single signer is in the center, with its label below it.
  if (count === 1) {
    return { viewBox: formatViewBox(-50, 130), labels: 'detailed', nodeRadius: 24, points: [{ x: 0, y: 0, angle: 90 }] }
  }
  // An even number of signers has none at the top or bottom, which leaves room for all labels on the sides.
  const isEven = count % 2 === 0
  const points = placeOnCircle(count, count === 4 ? 108 : 88, isEven ? -90 - 180 / count : -90)
  const heights = points.map(({ y }) => y)
  const top = Math.min(0, ...heights) - (isEven ? 34 : 68)
  const bottom = Math.max(0, ...heights) + 38
  return { viewBox: formatViewBox(top, bottom - top), labels: 'detailed', nodeRadius: count <= 6 ? 20 : 16, points }
}

function layOutLargeMesh(count: number): MeshLayout {
  const radius = count <= 16 ? 96 : 116
  const labelSpace = 66
  const spacing = (2 * Math.PI * radius) / count
  return {
    viewBox: formatViewBox(-radius - labelSpace, 2 * (radius + labelSpace)),
    labels: count <= MAX_SIGNERS_WITH_LABELS ? 'radial' : 'problems-only',
    nodeRadius: Math.min(12, 0.37 * spacing),
    points: placeOnCircle(count, radius, -90),
  }
}

function placeOnCircle(count: number, radius: number, firstAngle: number): readonly MeshPoint[] {
  return Array.from({ length: count }, (_, index) => {
    const angle = firstAngle + (360 * index) / count
    const radians = (angle * Math.PI) / 180
    return { x: roundLength(radius * Math.cos(radians)), y: roundLength(radius * Math.sin(radians)), angle }
  })
}

function roundLength(length: number): number {
  return Math.round(length * 10) / 10
}

function formatViewBox(top: number, height: number): string {
  return `${-WIDTH / 2} ${roundLength(top)} ${WIDTH} ${roundLength(height)}`
}

/**
 * The connections between signers, as either end reports them. Each is listed once, with the lower index first.
 *
 * @param addresses - of the signers to connect; undefined for a signer that is offline, whose connections are outdated
 */
export function listConnections(
  { network, nodes }: PageState,
  addresses: readonly (string | undefined)[],
): readonly (readonly [number, number])[] {
  const indexByPeerId = new Map<string, number>()
  for (const [index, address] of addresses.entries()) {
    const peerId = address && nodes.get(address)?.node.peerId
    // Another signer may claim this node's peer id, but this node's connections are its own.
    if (peerId && (!indexByPeerId.has(peerId) || address === network?.self)) indexByPeerId.set(peerId, index)
  }
  const connections = new Map<string, readonly [number, number]>()
  for (const link of network?.links ?? []) {
    const from = indexByPeerId.get(link.from)
    const to = indexByPeerId.get(link.to)
    if (from === undefined || to === undefined || from === to) continue
    const ends = [Math.min(from, to), Math.max(from, to)] as const
    connections.set(ends.join(), ends)
  }
  return [...connections.values()]
}
