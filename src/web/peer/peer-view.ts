import { formatCount } from '../../lib/text.ts'
import type { ConnectedPeer } from '../../p2p/connected-peers.ts'
import { type ConstantsByRound, isSimulatedNetwork } from '../../protocol/network.ts'
import { sortDefaultPairFirst } from '../../protocol/members/network-version.ts'
import { formatPrice } from '../../protocol/price.ts'
import { getMaxPriceAgeMs } from '../../protocol/price-rules.ts'
import { type Attestation, type Round, getRoundAt } from '../../protocol/statement.ts'
import { announce, getElement, el, patchChildren, setAttributes, setText, showText } from '../dashboard/ui/dom.ts'
import { formatAge, shortenPeerId, formatTableTime, formatTimeZone } from '../dashboard/ui/format.ts'
import { getCurrencySymbol, chooseDecimals, formatDisplayPrice } from '../dashboard/ui/price-format.ts'
import { validatePageLink, choosePair, parsePageLink } from '../dashboard/state/page-link.ts'
import { showPairs, showPrice } from '../dashboard/price/latest-price.ts'
import { type TableRow, createSection, createTable } from '../dashboard/ui/table.ts'
import { showNetworkInHeader } from '../site/header.ts'
import type { PriceStore } from './price-store.ts'
import { type PinnedNetwork, formatSignerList } from './trusted-network.ts'

const MAX_TABLE_ROWS = 10

interface PeerState {
  readonly trust: PinnedNetwork
  readonly constants: ConstantsByRound
  readonly store: PriceStore
  readonly peers: readonly ConnectedPeer[]
}

let announcedRound = 0

/** Shows all of the page, but for questions to the person in front of it. */
export function renderPeerPage(state: PeerState, nowMs: number): void {
  const { trust, constants, store, peers } = state
  const now = getRoundAt(nowMs, constants.intervalMs)
  const pairs = sortDefaultPairFirst(constants.at(now).pairs, trust.versions[0]?.version)
  const pair = choosePair(pairs, parsePageLink().pair) ?? ''
  const medians = store.getLatestRoundPrices(pair, MAX_TABLE_ROWS)
  const decimals = chooseDecimals(medians.map(({ statement }) => formatPrice(statement.price)))
  const prices = medians.map(({ statement: { round, price, observedAt }, signatures }): TableRow => {
    const of = constants.signers.getSizeAt(round)
    const cells = [
      formatTableTime(observedAt, nowMs),
      formatDisplayPrice(formatPrice(price), decimals),
      formatSignatureCount(signatures.size, of),
    ]
    return { key: String(round), cells, signed: { count: signatures.size, of } }
  })
  const nodes = peers.map(({ peerId, connection, addresses: [address = ''] }): TableRow => {
    const place = connection === 'relayed' ? 'relayed by another node' : formatHostAndPort(address)
    return { key: peerId, state: 'here', cells: [shortenPeerId(peerId), place] }
  })
  const columns = { [`Time ${formatTimeZone(nowMs)}`]: '', Price: 'number strong', 'Signed by': 'signed' }
  patchChildren(getElement('lists'), [
    createSection('rounds', 'Prices', createTable('rounds', columns, prices)),
    createSection('nodes', 'Connections', createTable('nodes', { Node: 'hex', Address: 'state' }, nodes)),
  ])
  const summary = peers.length > 0 ? `Connected to ${formatCount(peers.length, 'node')}` : 'Not connected'
  showText('summary', summary, { 'data-connection': peers.length > 0 ? 'live' : 'connecting' })
  showNetworkInHeader({ simulated: isSimulatedNetwork(constants.network), role: trust.network.role })
  showText('link-fault', validatePageLink(location.search, pairs) ?? '')
  showPairs(pairs, pair)
  showNewest(medians[0], state, decimals, nowMs)
  showTrust(trust, now, constants)
}

/** @param of - Infinity in an open network */
function formatSignatureCount(count: number, of: number): string {
  return Number.isFinite(of) ? `${count} of ${of}` : String(count)
}

function showNewest(newest: Attestation | undefined, state: PeerState, decimals: number, nowMs: number): void {
  if (newest === undefined) {
    showPrice('none', { currency: '', amount: 'No price yet', age: '' })
    setText(getElement('proof'), '')
    return
  }
  const { constants, peers } = state
  const { pair, round, price, observedAt } = newest.statement
  const [currency, amount] = [getCurrencySymbol(pair), formatDisplayPrice(formatPrice(price), decimals)]
  const isOld = nowMs - observedAt > getMaxPriceAgeMs(constants.at(round))
  const signed = formatSignatureCount(newest.signatures.size, constants.signers.getSizeAt(round))
  const age = formatAge(nowMs - observedAt)
  if (!isOld) showPrice('current', { currency, amount, age })
  else if (peers.length > 0) showPrice('old', { currency, amount, age: `${age}, too old to use` })
  else showPrice('lost', { currency, amount, age: `Offline. This was the price ${age}` })
  setText(getElement('proof'), `${isOld ? '' : '✓ '}Signed by ${signed}, verified in your browser`)
  document.title = `${currency}${amount} · ${pair}`
  if (round > announcedRound) announce(`New price: ${pair} ${amount}`)
  announcedRound = Math.max(announcedRound, round)
}

/** Who signs, the quorum, and where the page has this from. */
function showTrust({ from, sinceMs, pin }: PinnedNetwork, now: Round, constants: ConstantsByRound): void {
  const { network, signers, minimumSigners } = constants.at(now)
  const lines = formatSignerList(constants, now)
  const since = new Date(sinceMs).toLocaleDateString('en-GB', { dateStyle: 'long' })
  const rule = signers.open
    ? `The network ${network} is open. A price needs ${formatCount(minimumSigners, 'signature')} from any key, so it proves nothing.`
    : `A price needs signatures from ${minimumSigners} of the ${formatCount(lines.length, 'signer')} in the network ${network}.`
  const origin =
    from === 'link'
      ? `The fingerprint in the link that you opened on ${since} identifies these signers.`
      : `This node reported the signers on your first visit, on ${since}. To confirm them, open a link or QR code from a node that you trust.`
  setAttributes(getElement('trust'), { hidden: false, 'data-from': from })
  setText(getElement('trust-text'), `${rule} ${origin}`)
  setText(getElement('signers-title'), signers.open ? 'Details' : `Show ${formatCount(lines.length, 'signer')}`)
  setText(getElement('pin'), pin)
  patchChildren(getElement('signers'), ...lines.map((line) => el('li', {}, line)))
}

/** `192.168.1.5:8080` of a multiaddr. */
function formatHostAndPort(address: string): string {
  const [, , host = '', , port = ''] = address.split('/')
  return `${host}:${port}`
}
