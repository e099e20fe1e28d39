import { svg } from './dom.ts'
import { type SignerNames, shortHex, shortPeerId } from './format.ts'
import { type NetworkLayout, type PlacedNode, RADIUS, SIZE, labelledNodes } from './network-layout.ts'
import { CONDITION_TEXTS, conditionOf } from './node-text.ts'

const WIDTH = 480
const DENSE = 30
const TEXT_HEIGHT = 15
/** Between the centre of a node and its label. */
const LABEL_GAP = 18
/** Of a node; less when there are many, so that they do not touch. */
const MAXIMUM_RADIUS = 9
const CLEARANCE = 0.34

/** Highlights a node and its connections; none when undefined. */
export function highlight(parent: HTMLElement, key = ''): void {
  const parts = Array.from(parent.querySelectorAll<SVGElement>('[data-key]'), (part) => {
    return { part, ends: part.dataset['key']?.split(' ') ?? [] }
  })
  const links = parts.filter(({ ends }) => ends.length === 2 && ends.includes(key))
  const near = new Set(links.flatMap(({ ends }) => ends))
  parent.firstElementChild?.classList.toggle('pointed', links.length > 0)
  for (const { part, ends } of parts) {
    part.classList.toggle('near', ends.length === 2 ? ends.includes(key) : near.has(ends.join()))
  }
}

/** The key of the node at which an event happened. */
export function keyOf({ target }: Event): string | undefined {
  return target instanceof Element ? target.closest<SVGElement>('.node')?.dataset['key'] : undefined
}

/** The network as a diagram. The table beside it has the same information for keyboards and screen readers. */
export function networkPicture({ nodes, links }: NetworkLayout, summary: string, names: SignerNames): SVGElement {
  const margin = (WIDTH - SIZE) / 2
  const root = svg('svg', {
    viewBox: `${-margin} ${Math.round(middleOf(nodes) - SIZE / 2)} ${WIDTH} ${SIZE}`,
    role: 'img',
    class: links.length > DENSE ? 'dense' : undefined,
    'aria-label': `Diagram of the network: ${summary}`,
  })
  for (const { from, to, isRelayed } of links) {
    const isDead = from.node?.state === 'gone' || to.node?.state === 'gone'
    // Curves towards the centre keep links apart from each other.
    const [bendX, bendY] = [(from.x + to.x) / 2, (from.y + to.y) / 2].map((half) => half + (SIZE / 2 - half) * 0.35)
    root.append(
      svg('path', {
        class: `link${isDead ? ' dead' : isRelayed ? ' relayed' : ''}`,
        'data-key': `${from.key} ${to.key}`,
        d: `M${from.x} ${from.y}Q${bendX} ${bendY} ${to.x} ${to.y}`,
      }),
    )
  }
  const labelled = labelledNodes(nodes)
  const size = Math.min(MAXIMUM_RADIUS, (CLEARANCE * 2 * Math.PI * RADIUS) / nodes.length)
  for (const node of nodes) {
    const group = nodeElement(node, size)
    if (labelled.includes(node)) group.append(label(node, names))
    root.append(group)
  }
  return root
}

/** Between the highest and the lowest node, which is not the centre of the circle when their number is odd. */
function middleOf(nodes: NetworkLayout['nodes']): number {
  const heights = nodes.map(({ y }) => y)
  return nodes.length === 0 ? SIZE / 2 : (Math.min(...heights) + Math.max(...heights)) / 2
}

function nodeElement(placed: PlacedNode, size: number): SVGElement {
  const { key, node, bootstrap, x, y, isSelf } = placed
  const condition = node && conditionOf(node)
  const kind = condition ?? (bootstrap === undefined ? 'silent' : `bootstrap ${bootstrap}`)
  const indirect = condition === 'here' && node?.connection === 'indirect' ? ' indirect' : ''
  const group = svg('g', { class: `node ${kind}${indirect}${isSelf ? ' self' : ''}`, 'data-key': key })
  group.append(svg('circle', { class: 'reach', cx: x, cy: y, r: 2 * size }))
  if (isSelf) group.append(svg('circle', { class: 'halo', cx: x, cy: y, r: size + 4.5 }))
  const circle = { class: 'body', cx: x, cy: y, r: node === undefined ? 0.55 * size : size }
  const diamond = { class: 'body', d: `M${x} ${y - size}l${size} ${size}l${-size} ${size}l${-size} ${-size}z` }
  group.append(bootstrap === undefined ? svg('circle', circle) : svg('path', diamond))
  if (condition === 'behind')
    group.append(svg('path', { class: 'half', d: `M${x} ${y - size}a${size} ${size} 0 0 1 0 ${2 * size}z` }))
  if (condition === 'gone') {
    const arm = 0.45 * size
    const d = `M${x - arm} ${y - arm}l${2 * arm} ${2 * arm}m0 ${-2 * arm}l${-2 * arm} ${2 * arm}`
    group.append(svg('path', { class: 'gone-cross', d }))
  }
  return group
}

/** More characters do not fit beside the diagram. */
const NAME_LENGTH = 15

function label(placed: PlacedNode, names: SignerNames): SVGElement {
  const { node, key, x, y, cos, sin } = placed
  const known = names[node?.signer ?? '']
  const characters = Array.from(new Intl.Segmenter().segment(known ?? ''), ({ segment }) => segment)
  const short = characters.length > NAME_LENGTH ? `${characters.slice(0, NAME_LENGTH - 1).join('')}…` : known
  const name = short ?? (node === undefined ? shortPeerId(key) : shortHex(node.signer))
  const second = secondLine(placed)
  // Away from the centre: beside its node, or near the top and the bottom above or below it.
  const half = (second === '' ? 0.5 : 1) * TEXT_HEIGHT
  const [labelX, top] = [x + LABEL_GAP * cos, y + (LABEL_GAP + half * Math.abs(sin)) * sin - half]
  return svg(
    'text',
    {
      x: labelX,
      y: top + 0.8 * TEXT_HEIGHT,
      'text-anchor': Math.abs(cos) < 0.12 ? 'middle' : cos > 0 ? 'start' : 'end',
    },
    svg('tspan', { class: known === undefined ? 'hex' : undefined }, name),
    ...(second === '' ? [] : [svg('tspan', { class: 'second', x: labelX, dy: TEXT_HEIGHT }, second)]),
  )
}

/** What distinguishes a node from the others. */
function secondLine({ node, bootstrap, isSelf }: PlacedNode): string {
  const condition = node === undefined ? undefined : conditionOf(node)
  return [
    ...(isSelf ? ['this node'] : node?.listed === false ? ['observer'] : []),
    ...(bootstrap === undefined ? [] : ['bootstrap']),
    ...(bootstrap === 'gone' ? [CONDITION_TEXTS.gone] : []),
    ...(condition === undefined || condition === 'here' ? [] : [CONDITION_TEXTS[condition]]),
    ...(node === undefined && bootstrap === undefined && !isSelf ? ['no status'] : []),
  ].join(', ')
}
