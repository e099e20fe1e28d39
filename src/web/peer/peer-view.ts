import { counted } from '../../lib/text.ts'
import type { ConnectedPeer } from '../../p2p/connected-peers.ts'
import { type ConstantsByRound, isSimulatedNetwork } from '../../protocol/network.ts'
import { defaultPairFirst } from '../../protocol/members/network-version.ts'
import { formatPrice } from '../../protocol/price.ts'
import { greatestAgeMs } from '../../protocol/price-rules.ts'
import { type Attestation, type Round, roundAt } from '../../protocol/statement.ts'
import { announce, byId, el, patch, setAttributes, setText, showText } from '../dashboard/dom.ts'
import { ago, shortPeerId, timeCell, zoneOf } from '../dashboard/format.ts'
import { currencySign, decimalsOf, displayPrice } from '../dashboard/price-text.ts'
import { linkFault, pairAmong, readLink } from '../dashboard/page-link.ts'
import { showPairs, showPrice } from '../dashboard/price-view.ts'
import { type Line, section, table } from '../dashboard/table-view.ts'
import { showNetworkInHeader } from '../site/header.ts'
import type { PriceStore } from './price-store.ts'
import { type PinnedNetwork, signerLines } from './trusted-network.ts'

const LINES = 10

interface PeerState {
  readonly trust: PinnedNetwork
  readonly constants: ConstantsByRound
  readonly store: PriceStore
  readonly peers: readonly ConnectedPeer[]
}

let announcedRound = 0

/** Shows all of the page, but for questions to the person in front of it. */
export function renderPeer(state: PeerState, nowMs: number): void {
  const { trust, constants, store, peers } = state
  const now = roundAt(nowMs, constants.intervalMs)
  const pairs = defaultPairFirst(constants.at(now).pairs, trust.versions[0]?.version)
  const pair = pairAmong(pairs, readLink().pair) ?? ''
  const medians = store.medians(pair, LINES)
  const decimals = decimalsOf(medians.map(({ statement }) => formatPrice(statement.price)))
  const prices = medians.map(({ statement: { round, price, observedAt }, signatures }): Line => {
    const of = constants.signers.sizeAt(round)
    const cells = [
      timeCell(observedAt, nowMs),
      displayPrice(formatPrice(price), decimals),
      signedText(signatures.size, of),
    ]
    return { key: String(round), cells, signed: { count: signatures.size, of } }
  })
  const nodes = peers.map(({ peerId, connection, addresses: [address = ''] }): Line => {
    const place = connection === 'relayed' ? 'relayed by another node' : placeOf(address)
    return { key: peerId, state: 'here', cells: [shortPeerId(peerId), place] }
  })
  const columns = { [`Time ${zoneOf(nowMs)}`]: '', Price: 'number strong', 'Signed by': 'signed' }
  patch(byId('lists'), [
    section('rounds', 'Prices', table('rounds', columns, prices)),
    section('nodes', 'Connections', table('nodes', { Node: 'hex', Address: 'state' }, nodes)),
  ])
  const summary = peers.length > 0 ? `Connected to ${counted(peers.length, 'node')}` : 'Not connected'
  showText('summary', summary, { 'data-connection': peers.length > 0 ? 'live' : 'connecting' })
  showNetworkInHeader({ simulated: isSimulatedNetwork(constants.network), role: trust.network.role })
  showText('link-fault', linkFault(location.search, pairs) ?? '')
  showPairs(pairs, pair)
  showNewest(medians[0], state, decimals, nowMs)
  showTrust(trust, now, constants)
}

/** @param of - Infinity in an open network */
function signedText(count: number, of: number): string {
  return Number.isFinite(of) ? `${count} of ${of}` : String(count)
}

function showNewest(newest: Attestation | undefined, state: PeerState, decimals: number, nowMs: number): void {
  if (newest === undefined) {
    showPrice('none', { currency: '', amount: 'No price yet', age: '' })
    setText(byId('proof'), '')
    return
  }
  const { constants, peers } = state
  const { pair, round, price, observedAt } = newest.statement
  const [currency, amount] = [currencySign(pair), displayPrice(formatPrice(price), decimals)]
  const isOld = nowMs - observedAt > greatestAgeMs(constants.at(round))
  const signed = signedText(newest.signatures.size, constants.signers.sizeAt(round))
  const age = ago(nowMs - observedAt)
  if (!isOld) showPrice('current', { currency, amount, age })
  else if (peers.length > 0) showPrice('old', { currency, amount, age: `${age}, too old to use` })
  else showPrice('lost', { currency, amount, age: `Offline. This was the price ${age}` })
  setText(byId('proof'), `${isOld ? '' : '✓ '}Signed by ${signed}, verified in your browser`)
  document.title = `${currency}${amount} · ${pair}`
  if (round > announcedRound) announce(`New price: ${pair} ${amount}`)
  announcedRound = Math.max(announcedRound, round)
}

/** Who signs, the quorum, and where the page has this from. */
function showTrust({ from, sinceMs, pin }: PinnedNetwork, now: Round, constants: ConstantsByRound): void {
  const { network, signers, minimumSigners } = constants.at(now)
  const lines = signerLines(constants, now)
  const since = new Date(sinceMs).toLocaleDateString('en-GB', { dateStyle: 'long' })
  const rule = signers.open
    ? `The network ${network} is open. A price needs ${counted(minimumSigners, 'signature')} from any key, so it proves nothing.`
    : `A price needs signatures from ${minimumSigners} of the ${counted(lines.length, 'signer')} in the network ${network}.`
  const origin =
    from === 'link'
      ? `The fingerprint in the link that you opened on ${since} identifies these signers.`
      : `This node reported the signers on your first visit, on ${since}. To confirm them, open a link or QR code from a node that you trust.`
  setAttributes(byId('trust'), { hidden: false, 'data-from': from })
  setText(byId('trust-text'), `${rule} ${origin}`)
  setText(byId('signers-title'), signers.open ? 'Details' : `Show ${counted(lines.length, 'signer')}`)
  setText(byId('pin'), pin)
  patch(byId('signers'), ...lines.map((line) => el('li', {}, line)))
}

/** `192.168.1.5:8080` of a multiaddr. */
function placeOf(address: string): string {
  const [, , host = '', , port = ''] = address.split('/')
  return `${host}:${port}`
}
