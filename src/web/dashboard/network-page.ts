import { sourceText } from '../../exchanges/exchanges.ts'
import { counted } from '../../lib/text.ts'
import type { Network } from './api-types.ts'
import { copyButton, factList, list, paragraph } from './dialog.ts'
import { type Content, byId, el, patch, setAttributes, setText } from './dom.ts'
import { duration, formatInterval, localText, shortHex, shortPeerId, unbroken, zoneOf } from './format.ts'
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
import { attendanceOf, faultsOf, getPriceProblems, isNotSigning, signersAt, waitText } from './signers.ts'
import { drawStatementGroups } from './statement-groups.ts'
import { type Line, section, signerCell, table } from './table-view.ts'

const HINT = 'Select a node to see its details.'

const ROLE_NAMES = { signer: 'a signer', observer: 'an observer', bootstrap: 'a bootstrap node' } as const

/** The signer address or peer id of the node that is hovered or focused. */
let highlightedKey: string | undefined
/** The data of the last diagram. A large network has hundreds of links, so it is redrawn only when that data changes. */
let drawnKey = ''

/** Adds the page's listeners. Hovering over a node in the table or the diagram highlights its connections. */
export function initNetworkPage(currentPage: () => Page): void {
  byId('fingerprint').after(' ', copyButton(byId('fingerprint'), 'Copy'))
  const updateHighlight = ({ type, target }: Event): void => {
    const isEntering = (type === 'pointerover' || type === 'focusin') && target instanceof Element
    const key = isEntering ? target.closest<HTMLElement | SVGElement>('#nodes tr, .node')?.dataset['key'] : undefined
    if (key !== highlightedKey) highlightNode(currentPage(), key)
  }
  for (const type of ['pointerover', 'pointerleave', 'focusin', 'focusout']) {
    byId('network').addEventListener(type, updateHighlight)
  }
}

function highlightNode(state: PageState, key: string | undefined): void {
  const peerId = key && (state.nodes.get(key)?.node.peerId ?? key)
  highlightedKey = key
  highlight(byId('picture'), key)
  setText(byId('network-hint'), peerId ? unbroken(peerSummary(peerId, state)) : HINT)
}

/** Shows the page for operators: this node's health, the network's settings, all nodes, and the recent rounds. */
export function renderNetwork(page: Page, network: Network): void {
  const seen = Array.from(page.nodes.values(), ({ node }) => node)
  const summary = networkSummary(seen, attendanceOf(page).conditions)
  const open = (key: string): void => page.open((current) => nodeDetails(current, key))
  setText(byId('network-name'), network.network)
  renderHealth(page, network)
  patch(byId('settings'), drawSettings(page, network))
  byId('fingerprint-line').hidden = network.version === null
  setText(byId('fingerprint'), network.version?.id ?? '')
  patch(byId('node-list'), section('nodes', 'Nodes', paragraph(summary, 'soft'), drawNodeTable(page, network, open)))
  patch(byId('network-details'), network.role !== 'bootstrap' && drawStatementGroups(page), drawFooter(network, page))

  const nodes = seen.map(({ peerId, signer, state, listed, connection }) => [peerId, signer, state, listed, connection])
  const key = JSON.stringify([nodes, network.links, network.names, [...page.bootstraps], page.selfPeerId, summary])
  if (key === drawnKey) return
  drawnKey = key
  patch(byId('picture'), networkPicture(page, summary, open))
  highlightNode(page, highlightedKey)
}

function renderHealth(state: PageState, { requests, role, health, self }: Network): void {
  const isLost = state.connection === 'lost'
  const { own, others } = faultsOf(state)
  const localize = (message: string): string => localText(message, state.nowMs)
  const priceProblems = getPriceProblems(state)
  const problems = isLost
    ? ['The node is not responding, so this page may be out of date.']
    : [...own, ...priceProblems.map(({ sentence }) => sentence)].map(localize)
  // An overdue price is not necessarily caused by this node.
  const isOnlyOverdue = !isLost && own.length === 0 && priceProblems.every(({ code }) => code === 'overdue')
  const headline = isOnlyOverdue ? 'Prices are overdue.' : 'This node needs attention.'
  const healthy =
    role === 'observer'
      ? paragraph('This node is healthy. It is an observer, so it does not sign prices.')
      : paragraph('This node is healthy.', 'works')
  const waiting = isLost ? '' : waitText(state) || localize(others.join(' '))
  const inactiveSigners = isLost ? [] : health.notSigning.filter(({ signer }) => signer !== self)
  const warnings = [waiting, ...inactiveSigners.map(({ sentence }) => localize(sentence))]
  setAttributes(byId('health'), { class: problems.length > 0 && 'verdict' })
  patch(
    byId('health'),
    problems.length === 0 ? healthy : paragraph(headline, 'bad strong'),
    list(problems),
    warnings.map((warning) => paragraph(warning, 'warn strong')),
    list(requests),
  )
}

/** A bootstrap node without a list of signers doesn't know the network's settings. */
function drawSettings(state: PageState, { constants }: Network): Content {
  if (constants === null) return null
  const { pairs, source, intervalMs, quietPeriodMs, minimumSigners, maxDeviationPercent } = constants
  const signerCount = signersAt(state, state.nowMs)?.length
  return factList({
    [pairs.length === 1 ? 'Pair' : 'Pairs']: pairs.join(', '),
    Source: sourceText(source),
    Rounds: `every ${formatInterval(intervalMs)}`,
    Quorum: signerCount
      ? `${minimumSigners} of ${counted(signerCount, 'signer')}`
      : counted(minimumSigners, 'signature'),
    'Quiet period': duration(quietPeriodMs),
    'Maximum deviation': `${maxDeviationPercent}%`,
  })
}

/** `open` is called with the signer address of a node, or the peer id of a bootstrap node. */
function drawNodeTable(state: PageState, { self, names, links }: Network, open: (key: string) => void): HTMLElement {
  const sorted = [...state.nodes.values()].toSorted((a, b) => (a.node.signer < b.node.signer ? -1 : 1))
  const nodes = sorted.map((held): Line => {
    const { node } = held
    const name = signerCell(node.signer, names)
    const condition = conditionOf(node)
    const role = node.listed ? 'signer' : 'observer'
    const isInactive = condition === 'here' && isNotSigning(state, node.signer)
    const cells = [
      name,
      node.signer === self ? 'this node' : role,
      isInactive ? NOT_SIGNING : CONDITION_TEXTS[condition],
      condition !== 'unconnected' && condition !== 'gone' && node.connection,
      ...nodeCells(held, state),
    ]
    const label = `${name.textContent}, ${isInactive ? NOT_SIGNING : conditionText(node)}. Show details`
    const button = { label, open: () => open(node.signer) }
    return { key: node.signer, cells, button, state: isInactive ? 'behind' : condition }
  })
  const bootstraps = Array.from(state.bootstraps, ([peerId, { isConnected }]): Line => {
    const name = shortPeerId(peerId)
    const status = isConnected ? 'online' : 'offline'
    const measurements = ['–', '–', String(peersOf(peerId, links).length), '–', '–', '–', '–']
    const button = { label: `Bootstrap node ${name}, ${status}. Show details`, open: () => open(peerId) }
    return { key: peerId, cells: [name, 'bootstrap', status, '', ...measurements], button }
  })
  // Narrow screens leave out columns. The dialog of a node has all of them.
  const columns = {
    Node: 'who',
    Role: '',
    Status: 'state',
    Connection: 'from-tablet',
    'Last seen': 'from-tablet',
    Clock: 'number from-tablet',
    Peers: 'number',
    'Unwritten rows': 'number from-laptop',
    'Messages received': 'number from-laptop',
    [`Latest price (${zoneOf(state.nowMs)})`]: 'number from-laptop',
    Uptime: 'number from-tablet',
  }
  return table('nodes', columns, [...nodes, ...bootstraps])
}

function drawFooter(network: Network, { selfPeerId }: PageState): HTMLElement {
  const self = paragraph(`This node is ${ROLE_NAMES[network.role]}. Its peer id is ${selfPeerId ?? 'unknown'}.`)
  return el('footer', {}, self, el('p', {}, el('a', { href: 'metrics' }, 'Metrics'), ' ', drawPinLink(network)))
}

/** With this link, prices are verified against the members of this network version and its successors. */
function drawPinLink({ version }: Network): Content {
  if (version === null) return null
  const { pin } = readLink()
  const link = new URL(location.href)
  link.searchParams.set('pin', pin ?? version.id)
  return el('a', { id: 'pin', href: link.href }, pin === null ? 'Pin this fingerprint' : `Pinned: ${shortHex(pin)}`)
}
