import { formatSource } from '../../../sources/exchanges.ts'
import { formatCount } from '../../../lib/text.ts'
import type { Network } from '../state/api-types.ts'
import { createCopyButton, createFactList, createList, createParagraph } from '../ui/dialog.ts'
import { type Content, getElement, el, patchChildren, setAttributes, setText } from '../ui/dom.ts'
import {
  formatDuration,
  formatInterval,
  localizeMessage,
  shortenHex,
  shortenPeerId,
  preventLineBreaks,
  formatTimeZone,
} from '../ui/format.ts'
import { highlightLinks, drawNetworkDiagram } from './network-diagram.ts'
import {
  CONDITION_LABELS,
  NOT_SIGNING_LABEL,
  getNodeCondition,
  describeCondition,
  summarizeNetwork,
  formatNodeCells,
  getNodeDialog,
  summarizePeer,
  listConnectedPeers,
} from './node-details.ts'
import { parsePageLink } from '../state/page-link.ts'
import type { Page, PageState } from '../state/page-state.ts'
import {
  getSignerAvailability,
  getReadinessProblems,
  getPriceProblems,
  isNotSigning,
  getSignersAt,
  describeAwaitedSigners,
} from '../signers/signer-status.ts'
import { drawStatementGroups } from './statement-groups.ts'
import { type TableRow, createSection, createSignerCell, createTable } from '../ui/table.ts'

const HINT = 'Select a node to see its details.'

const ROLE_NAMES = { signer: 'a signer', observer: 'an observer', bootstrap: 'a bootstrap node' } as const

/** The signer address or peer id of the node that is hovered or focused. */
let highlightedKey: string | undefined
/** The data of the last diagram. A large network has hundreds of links, so it is redrawn only when that data changes. */
let drawnKey = ''

/** Adds the page's listeners. Hovering over a node in the table or the diagram highlights its connections. */
export function initNetworkPage(currentPage: () => Page): void {
  getElement('fingerprint').after(' ', createCopyButton(getElement('fingerprint'), 'Copy'))
  const updateHighlight = ({ type, target }: Event): void => {
    const isEntering = (type === 'pointerover' || type === 'focusin') && target instanceof Element
    const key = isEntering ? target.closest<HTMLElement | SVGElement>('#nodes tr, .node')?.dataset['key'] : undefined
    if (key !== highlightedKey) highlightNode(currentPage(), key)
  }
  for (const type of ['pointerover', 'pointerleave', 'focusin', 'focusout']) {
    getElement('network').addEventListener(type, updateHighlight)
  }
}

function highlightNode(state: PageState, key: string | undefined): void {
  const peerId = key && (state.nodes.get(key)?.node.peerId ?? key)
  highlightedKey = key
  highlightLinks(getElement('picture'), key)
  setText(getElement('network-hint'), peerId ? preventLineBreaks(summarizePeer(peerId, state)) : HINT)
}

/** Shows the page for operators: this node's health, the network's settings, all nodes, and the recent rounds. */
export function renderNetworkPage(page: Page, network: Network): void {
  const seen = Array.from(page.nodes.values(), ({ node }) => node)
  const summary = summarizeNetwork(seen, getSignerAvailability(page).conditions)
  const open = (key: string): void => page.openDialog((current) => getNodeDialog(current, key))
  setText(getElement('network-name'), network.network)
  renderHealth(page, network)
  patchChildren(getElement('settings'), drawSettings(page, network))
  getElement('fingerprint-line').hidden = network.version === null
  setText(getElement('fingerprint'), network.version?.id ?? '')
  patchChildren(
    getElement('node-list'),
    createSection('nodes', 'Nodes', createParagraph(summary, 'soft'), drawNodeTable(page, network, open)),
  )
  patchChildren(
    getElement('network-details'),
    network.role !== 'bootstrap' && drawStatementGroups(page),
    drawFooter(network, page),
  )

  const nodes = seen.map(({ peerId, signer, state, listed, connection }) => [peerId, signer, state, listed, connection])
  const key = JSON.stringify([nodes, network.links, network.names, [...page.bootstraps], page.selfPeerId, summary])
  if (key === drawnKey) return
  drawnKey = key
  patchChildren(getElement('picture'), drawNetworkDiagram(page, summary, open))
  highlightNode(page, highlightedKey)
}

function renderHealth(state: PageState, { requests, role, health, self }: Network): void {
  const isLost = state.connection === 'lost'
  const { own, others } = getReadinessProblems(state)
  const localize = (message: string): string => localizeMessage(message, state.nowMs)
  const priceProblems = getPriceProblems(state)
  const problems = isLost
    ? ['The node is not responding, so this page may be out of date.']
    : [...own, ...priceProblems.map(({ sentence }) => sentence)].map(localize)
  // An overdue price is not necessarily caused by this node.
  const isOnlyOverdue = !isLost && own.length === 0 && priceProblems.every(({ code }) => code === 'overdue')
  const headline = isOnlyOverdue ? 'Prices are overdue.' : 'This node needs attention.'
  const healthy =
    role === 'observer'
      ? createParagraph('This node is healthy. It is an observer, so it does not sign prices.')
      : createParagraph('This node is healthy.', 'works')
  const waiting = isLost ? '' : describeAwaitedSigners(state) || localize(others.join(' '))
  const inactiveSigners = isLost ? [] : health.notSigning.filter(({ signer }) => signer !== self)
  const warnings = [waiting, ...inactiveSigners.map(({ sentence }) => localize(sentence))]
  setAttributes(getElement('health'), { class: problems.length > 0 && 'verdict' })
  patchChildren(
    getElement('health'),
    problems.length === 0 ? healthy : createParagraph(headline, 'bad strong'),
    createList(problems),
    warnings.map((warning) => createParagraph(warning, 'warn strong')),
    createList(requests),
  )
}

/** A bootstrap node without a list of signers doesn't know the network's settings. */
function drawSettings(state: PageState, { constants }: Network): Content {
  if (constants === null) return null
  const { pairs, source, intervalMs, quietPeriodMs, minimumSigners, maxDeviationPercent } = constants
  const signerCount = getSignersAt(state, state.nowMs)?.length
  return createFactList({
    [pairs.length === 1 ? 'Pair' : 'Pairs']: pairs.join(', '),
    Source: formatSource(source),
    Rounds: `every ${formatInterval(intervalMs)}`,
    Quorum: signerCount
      ? `${minimumSigners} of ${formatCount(signerCount, 'signer')}`
      : formatCount(minimumSigners, 'signature'),
    'Quiet period': formatDuration(quietPeriodMs),
    'Maximum deviation': `${maxDeviationPercent}%`,
  })
}

/** `open` is called with the signer address of a node, or the peer id of a bootstrap node. */
function drawNodeTable(state: PageState, { self, names, links }: Network, open: (key: string) => void): HTMLElement {
  const sorted = [...state.nodes.values()].toSorted((a, b) => (a.node.signer < b.node.signer ? -1 : 1))
  const nodes = sorted.map((held): TableRow => {
    const { node } = held
    const name = createSignerCell(node.signer, names)
    const condition = getNodeCondition(node)
    const role = node.listed ? 'signer' : 'observer'
    const isInactive = condition === 'here' && isNotSigning(state, node.signer)
    const cells = [
      name,
      node.signer === self ? 'this node' : role,
      isInactive ? NOT_SIGNING_LABEL : CONDITION_LABELS[condition],
      condition !== 'unconnected' && condition !== 'gone' && node.connection,
      ...formatNodeCells(held, state),
    ]
    const label = `${name.textContent}, ${isInactive ? NOT_SIGNING_LABEL : describeCondition(node)}. Show details`
    const button = { label, open: () => open(node.signer) }
    return { key: node.signer, cells, button, state: isInactive ? 'behind' : condition }
  })
  const bootstraps = Array.from(state.bootstraps, ([peerId, { isConnected }]): TableRow => {
    const name = shortenPeerId(peerId)
    const status = isConnected ? 'online' : 'offline'
    const measurements = ['–', '–', String(listConnectedPeers(peerId, links).length), '–', '–', '–', '–']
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
    [`Latest price (${formatTimeZone(state.nowMs)})`]: 'number from-laptop',
    Uptime: 'number from-tablet',
  }
  return createTable('nodes', columns, [...nodes, ...bootstraps])
}

function drawFooter(network: Network, { selfPeerId }: PageState): HTMLElement {
  const self = createParagraph(`This node is ${ROLE_NAMES[network.role]}. Its peer id is ${selfPeerId ?? 'unknown'}.`)
  return el('footer', {}, self, el('p', {}, el('a', { href: 'metrics' }, 'Metrics'), ' ', drawPinLink(network)))
}

/** With this link, prices are verified against the members of this network version and its successors. */
function drawPinLink({ version }: Network): Content {
  if (version === null) return null
  const { pin } = parsePageLink()
  const link = new URL(location.href)
  link.searchParams.set('pin', pin ?? version.id)
  return el('a', { id: 'pin', href: link.href }, pin === null ? 'Pin this fingerprint' : `Pinned: ${shortenHex(pin)}`)
}
