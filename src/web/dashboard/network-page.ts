import { sourceText } from '../../exchanges/exchanges.ts'
import type { Network } from './api-types.ts'
import { copyButton, list, paragraph } from './dialog.ts'
import { type Content, byId, el, patch, setAttributes, setText } from './dom.ts'
import { duration, localText, shortHex, shortPeerId, unbroken, zoneOf } from './format.ts'
import { highlight, networkPicture } from './network-picture.ts'
import {
  CONDITION_TEXTS,
  NOT_SIGNING,
  conditionOf,
  conditionText,
  networkSummary,
  nodeCells,
  nodeDetails,
  peerSummary,
  peersOf,
} from './node-text.ts'
import { readLink } from './page-link.ts'
import type { Page, PageState } from './page-state.ts'
import { statementsTable } from './price-tables.ts'
import { attendanceOf, faultsOf, getPriceProblems, isNotSigning, waitText } from './signers.ts'
import { type Line, section, signerCell, table } from './table-view.ts'

const HINT = 'Point at a node for its connections; open it for details.'

/** The signer or peer id of the node that the pointer or the focus is at. */
let pointed: string | undefined
/** What the diagram was drawn from. It has hundreds of links in a large network, so it is drawn only when that changes. */
let drawn = ''

/** Adds the listeners of the view. A node is pointed at in the table or in the diagram. */
export function initNetworkPage(currentPage: () => Page): void {
  byId('fingerprint-line').append(' ', copyButton(byId('fingerprint'), 'Copy'))
  const point = ({ type, target }: Event): void => {
    const isAt = (type === 'pointerover' || type === 'focusin') && target instanceof Element
    const key = isAt ? target.closest<HTMLElement | SVGElement>('#nodes tr, .node')?.dataset['key'] : undefined
    if (key !== pointed) showPointed(currentPage(), key)
  }
  for (const type of ['pointerover', 'pointerleave', 'focusin', 'focusout'])
    byId('network').addEventListener(type, point)
}

function showPointed(state: PageState, key: string | undefined): void {
  const peerId = key && (state.nodes.get(key)?.node.peerId ?? key)
  pointed = key
  highlight(byId('picture'), key)
  setText(byId('network-hint'), peerId ? unbroken(peerSummary(peerId, state)) : HINT)
}

/** Shows the health of this node, and all nodes as a table and a diagram, for operators. */
export function renderNetwork(page: Page, network: Network): void {
  const seen = Array.from(page.nodes.values(), ({ node }) => node)
  const summary = networkSummary(seen, attendanceOf(page).conditions)
  const open = (key: string): void => page.open((now) => nodeDetails(now, key))
  setText(byId('network-name'), network.network)
  renderHealth(page, network)
  byId('fingerprint-line').hidden = network.version === null
  setText(byId('fingerprint'), network.version?.id ?? '')
  const nodeList = scrolling(nodesTable(page, network, open))
  const statements = network.role !== 'bootstrap' && scrolling(statementsTable(page))
  patch(byId('node-list'), section('nodes', 'Nodes', paragraph(summary, 'soft'), nodeList))
  patch(byId('network-details'), statements && section('statements', 'Statements', statements), footer(network, page))
  const nodes = seen.map(({ peerId, signer, state, listed, connection }) => [peerId, signer, state, listed, connection])
  const shown = JSON.stringify([nodes, network.links, network.names, [...page.bootstraps], page.selfPeerId, summary])
  if (shown === drawn) return
  drawn = shown
  patch(byId('picture'), networkPicture(page, summary, open))
  showPointed(page, pointed)
}

/** Keyboards can scroll a wide table, too. */
function scrolling(wide: HTMLElement): HTMLElement {
  return el('div', { class: 'scroll', tabindex: 0, role: 'group', 'aria-labelledby': `${wide.id}-title` }, wide)
}

function renderHealth(state: PageState, { requests, role, health, self }: Network): void {
  const isLost = state.connection === 'lost'
  const { own, others } = faultsOf(state)
  const local = (text: string): string => localText(text, state.nowMs)
  const priceProblems = getPriceProblems(state)
  const problems = isLost
    ? ['It does not respond: this page may be outdated.']
    : [...own, ...priceProblems.map(({ sentence }) => sentence)].map(local)
  // An overdue price need not be the fault of this node.
  const isOnlyOverdue = !isLost && own.length === 0 && priceProblems.every(({ code }) => code === 'overdue')
  const headline = isOnlyOverdue ? 'Prices are overdue.' : 'This node has problems.'
  const isObserver = role === 'observer'
  const works = paragraph(`This node works${isObserver ? ', and signs no prices' : ''}.`, isObserver ? '' : 'works')
  const verdict = problems.length === 0 ? works : paragraph(headline, 'bad strong')
  const waiting = isLost ? '' : waitText(state) || local(others.join(' '))
  const otherSigners = isLost ? [] : health.notSigning.filter(({ signer }) => signer !== self)
  const warnings = [waiting, ...otherSigners.map(({ sentence }) => local(sentence))]
  setAttributes(byId('health'), { class: problems.length > 0 && 'verdict' })
  patch(
    byId('health'),
    verdict,
    list(problems),
    warnings.map((text) => paragraph(text, 'warn strong')),
    list(requests),
  )
}

/** @param open - called with the signer of a node, or the peer id of a bootstrap node */
function nodesTable(state: PageState, { self, names, links }: Network, open: (key: string) => void): HTMLElement {
  const all = [...state.nodes.values()].toSorted((a, b) => (a.node.signer < b.node.signer ? -1 : 1))
  const nodes = all.map((held): Line => {
    const { node } = held
    const name = signerCell(node.signer, names)
    const condition = conditionOf(node)
    const role = node.signer === self ? 'this node' : node.listed ? 'signer' : 'observer'
    const connection = condition !== 'unconnected' && node.connection
    const isInactive = condition === 'here' && isNotSigning(state, node.signer)
    const cells = [
      name,
      role,
      isInactive ? NOT_SIGNING : CONDITION_TEXTS[condition],
      connection,
      ...nodeCells(held, state),
    ]
    const label = `${name.textContent}, ${isInactive ? NOT_SIGNING : conditionText(node)}. Details`
    const button = { label, open: () => open(node.signer) }
    return { key: node.signer, cells, button, state: isInactive ? 'behind' : condition }
  })
  const bootstraps = Array.from(state.bootstraps, ([peerId, { isConnected }]): Line => {
    const name = shortPeerId(peerId)
    const condition = isConnected ? 'online' : 'offline'
    const measurements = ['–', '–', String(peersOf(peerId, links).length), '–', '–', '–', '–']
    const button = { label: `Bootstrap node ${name}, ${condition}. Details`, open: () => open(peerId) }
    return { key: peerId, cells: [name, 'bootstrap', condition, '', ...measurements], button }
  })
  const numbers = ['Clock', 'Peers', 'Outbox', 'Received', `Last price ${zoneOf(state.nowMs)}`, 'Uptime']
  const texts = { Node: 'who', Role: '', State: 'state', Connection: '', 'Last seen': '' }
  const columns = { ...texts, ...Object.fromEntries(numbers.map((heading) => [heading, 'number'])) }
  return table('nodes', columns, [...nodes, ...bootstraps])
}

function footer(network: Network, { selfPeerId }: PageState): HTMLElement {
  const links = [el('a', { href: 'docs' }, 'API reference'), ' ', el('a', { href: 'metrics' }, 'Metrics'), ' ']
  return el('footer', {}, paragraph(constantsText(network, selfPeerId)), el('p', {}, links, pinLink(network)))
}

/** With this link, prices are verified by the members of this version and of those that they agree on later. */
function pinLink({ version }: Network): Content {
  if (version === null) return null
  const { pin } = readLink()
  const link = new URL(location.href)
  link.searchParams.set('pin', pin ?? version.id)
  return el('a', { id: 'pin', href: link.href }, pin === null ? 'Pin the newest version' : `Pinned: ${shortHex(pin)}`)
}

function constantsText({ role, constants }: Network, selfPeerId: string | null): string {
  const self = `This node: ${role}${selfPeerId === null ? '' : `, peer ${selfPeerId}`}`
  if (constants === null) return self
  const { intervalMs, quietPeriodMs, minimumSigners, maxDeviationPercent, source } = constants
  return [
    `Interval ${duration(intervalMs)}`,
    `quorum ${minimumSigners}`,
    `quiet period ${duration(quietPeriodMs)}`,
    `maximum deviation ${maxDeviationPercent} %`,
    `source ${sourceText(source)}`,
    self,
  ].join(' · ')
}
