import { sourceText } from '../../exchanges/exchanges.ts'
import type { Link, Network } from './api-types.ts'
import { copyButton, list, paragraph } from './dialog.ts'
import { byId, setText } from './dom.ts'
import { duration, localText, shortHex, shortPeerId, unbroken } from './format.ts'
import { networkLayout } from './network-layout.ts'
import { highlight, keyOf, networkPicture } from './network-picture.ts'
import {
  CONDITION_TEXTS,
  networkSummary,
  nodeCells,
  peerDetailsOf,
  peerSummary,
  peersOf,
  conditionOf,
  conditionText,
} from './node-text.ts'
import { type BootstrapNode, EMPTY_STATE, type HeldNode, type PageState } from './page-state.ts'
import { attendanceOf, faultsOf, waitText } from './signers.ts'
import { type Line, findTable, signerCell } from './table-view.ts'

const HINT = 'Point at a node for its connections; open it for details.'

/**
 * Shows the health of this node, and all nodes as a diagram and a table, for operators.
 *
 * @param onOpen - called with the signer of a node, or the peer id of a bootstrap node
 */
export function createNetworkPage(onOpen: (key: string) => void) {
  const hint = byId('network-hint', HTMLElement)
  const picture = byId('picture', HTMLElement)
  const showLines = findTable('nodes', { onOpen, onPoint: point })
  let known = peerDetailsOf(EMPTY_STATE)
  let pointed: string | undefined
  let drawn = ''
  byId('fingerprint-line', HTMLElement).append(' ', copyButton(byId('fingerprint', HTMLElement), 'Copy'))
  setText(hint, HINT)
  picture.addEventListener('pointerover', (event) => point(keyOf(event)))
  picture.addEventListener('pointerleave', () => point(undefined))
  picture.addEventListener('click', (event) => {
    const key = keyOf(event)
    if (key !== undefined) onOpen(key)
  })

  function point(key: string | undefined): void {
    pointed = key
    highlight(picture, key)
    const peerId = known.nodes.find(({ signer }) => signer === key)?.peerId ?? key
    setText(hint, peerId === undefined ? HINT : unbroken(peerSummary(peerId, known)))
  }

  return (state: PageState, nowMs: number): void => {
    const { network, selfPeerId } = state
    if (network === null) return
    const { links, self, names } = network
    const held = [...state.nodes.values()].toSorted((a, b) => (a.node.signer < b.node.signer ? -1 : 1))
    known = peerDetailsOf(state)
    const { nodes, bootstraps } = known
    const summary = networkSummary(nodes, attendanceOf(state, nowMs).conditions)
    setText(byId('network-name', HTMLElement), network.network)
    setText(byId('network-summary', HTMLElement), summary)
    setText(byId('constants', HTMLElement), constantsText(network, selfPeerId))
    renderPin(network)
    renderHealth(state, network, nowMs)
    showLines([
      ...held.map((node) => nodeLine(node, network, nowMs)),
      ...Array.from(state.bootstraps.values(), (node) => bootstrapLine(node, links)),
    ])

    const shown = nodes.map((node) => [node.peerId, node.signer, node.state, node.listed, node.connection])
    const key = JSON.stringify([shown, links, [...bootstraps], selfPeerId, names])
    if (key === drawn) return
    drawn = key
    const layout = networkLayout({ nodes, links, bootstraps, selfPeerId, self })
    picture.replaceChildren(networkPicture(layout, summary, names))
    point(pointed)
  }
}

function renderHealth(state: PageState, { requests, role }: Network, nowMs: number): void {
  const isLost = state.connection === 'lost'
  const { own, others } = faultsOf(state)
  const problems = isLost
    ? ['It does not respond: this page may be outdated.']
    : own.map((each) => localText(each, nowMs))
  const works = role === 'observer' ? 'This node works, and signs no prices.' : 'This node works.'
  const text = problems.length === 0 ? works : 'This node has problems.'
  const waiting = isLost ? '' : waitText(state, nowMs) || localText(others.join(' '), nowMs)
  const health = byId('health', HTMLElement)
  health.classList.toggle('verdict', problems.length > 0)
  health.dataset['ready'] = problems.length > 0 ? 'false' : role === 'observer' ? '' : 'true'
  if (health.textContent !== [text, ...problems, waiting, ...requests].join('')) {
    health.replaceChildren(paragraph(text), list(problems), paragraph(waiting, 'waiting'), list(requests))
  }
}

/** With this link, prices are verified by the members of this version and of those that they agree on later. */
function renderPin({ version }: Network): void {
  const pin = byId('pin', HTMLAnchorElement)
  for (const element of [pin, byId('fingerprint-line', HTMLElement)]) element.hidden = version === null
  if (version === null) return
  const pinned = new URLSearchParams(location.search).get('pin')
  const link = new URL(location.href)
  link.searchParams.set('pin', pinned ?? version.id)
  pin.href = link.href
  setText(byId('fingerprint', HTMLElement), version.id)
  setText(pin, pinned === null ? 'Pin the newest version' : `Pinned: ${shortHex(pinned)}`)
}

function nodeLine(held: HeldNode, { self, names }: Network, nowMs: number): Line {
  const { node } = held
  const name = signerCell(node.signer, names)
  const condition = conditionOf(node)
  const role = node.signer === self ? 'this node' : node.listed ? 'signer' : 'observer'
  const connection = condition === 'unconnected' ? '' : (node.connection ?? '')
  return {
    key: node.signer,
    cells: [name, role, CONDITION_TEXTS[condition], connection, ...nodeCells(held, self, nowMs)],
    label: `${name.textContent}, ${conditionText(node)}. Details`,
    state: condition,
  }
}

function bootstrapLine({ peer: { peerId }, isConnected }: BootstrapNode, links: readonly Link[]): Line {
  const name = shortPeerId(peerId)
  const condition = isConnected ? 'online' : 'offline'
  return {
    key: peerId,
    cells: [name, 'bootstrap', condition, '', '–', '–', String(peersOf(peerId, links).length), '–', '–', '–', '–'],
    label: `Bootstrap node ${name}, ${condition}. Details`,
    state: 'bootstrap',
  }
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
