import { counted } from '../../lib/text.ts'
import type { ConnectedPeer } from '../../p2p/connected-peers.ts'
import { type ConstantsByRound, isSimulatedNetwork } from '../../protocol/network.ts'
import { defaultPairFirst } from '../../protocol/members/network-version.ts'
import { formatPrice } from '../../protocol/price.ts'
import { greatestAgeMs } from '../../protocol/price-rules.ts'
import { type Round, roundAt } from '../../protocol/statement.ts'
import { announce, byId, el, setText } from '../dashboard/dom.ts'
import { ago, shortPeerId, timeCell } from '../dashboard/format.ts'
import { showSimulated, showZone } from '../dashboard/header-view.ts'
import { currencySign, decimalsOf, displayPrice } from '../dashboard/price-text.ts'
import { linkChoice, linkedPair, showLinkFault } from '../dashboard/page-link.ts'
import { showPairs, showPrice } from '../dashboard/price-view.ts'
import { findTable } from '../dashboard/table-view.ts'
import type { PriceStore, ReceivedRound } from './price-store.ts'
import { type PinnedNetwork, signerLines } from './trusted-network.ts'

const LINES = 10

interface PeerState {
  readonly trust: PinnedNetwork
  readonly constants: ConstantsByRound
  readonly store: Pick<PriceStore, 'rounds'>
  readonly peers: readonly ConnectedPeer[]
}

/** Shows all of the page, but for questions to the person in front of it. */
export function createPeerView() {
  const pairs = byId('pair', HTMLSelectElement)
  const showRounds = findTable('rounds')
  const showNodes = findTable('nodes')
  let announced = 0
  pairs.addEventListener('change', () => linkChoice({ pair: pairs.value }))

  return (state: PeerState, nowMs: number): void => {
    const { trust, constants, store, peers } = state
    const now = roundAt(nowMs, constants.intervalMs)
    showSimulated(isSimulatedNetwork(constants.network))
    showZone(nowMs)
    const named = defaultPairFirst(constants.at(now).pairs, trust.versions[0]?.version)
    showLinkFault(named)
    showPairs(named, linkedPair(named))
    const rounds = store.rounds(pairs.value, LINES)
    const decimals = decimalsOf(rounds.map(({ median }) => formatPrice(median.statement.price)))
    const [newest] = rounds
    showNewest(newest, state, decimals, nowMs)
    if (newest !== undefined && newest.round > announced) {
      const { pair, price } = newest.median.statement
      announce(`New price: ${pair} ${displayPrice(formatPrice(price), decimals)}`)
      announced = newest.round
    }
    showRounds(
      rounds.map(({ round, median: { statement, signatures } }) => {
        const of = constants.signers.sizeAt(round)
        const signed = `${signatures.size}${Number.isFinite(of) ? ` of ${of}` : ''}`
        return {
          key: String(round),
          cells: [timeCell(statement.observedAt, nowMs), displayPrice(formatPrice(statement.price), decimals), signed],
          signed: { count: signatures.size, of: Number.isFinite(of) ? of : 0 },
        }
      }),
    )
    const summary = byId('summary', HTMLElement)
    summary.dataset['connection'] = peers.length > 0 ? 'live' : 'connecting'
    setText(summary, peers.length > 0 ? `connected to ${counted(peers.length, 'node')}` : 'no connection')
    showNodes(
      peers.map(({ peerId, connection, addresses: [address = ''] }) => ({
        key: peerId,
        state: 'here',
        cells: [shortPeerId(peerId), connection === 'relayed' ? 'through another node' : placeOf(address)],
      })),
    )
    showTrust(trust, now, constants)
  }
}

function showNewest(
  newest: ReceivedRound | undefined,
  { constants, peers }: PeerState,
  decimals: number,
  nowMs: number,
): void {
  const isConnected = peers.length > 0
  if (newest === undefined) {
    showPrice({ state: 'none', currency: '', amount: 'No price yet', proof: '', age: '' })
    return
  }
  const { round, median } = newest
  const { pair, price, observedAt } = median.statement
  const [currency, amount] = [currencySign(pair), displayPrice(formatPrice(price), decimals)]
  const isOld = nowMs - observedAt > greatestAgeMs(constants.at(round))
  const of = constants.signers.sizeAt(round)
  const age = ago(nowMs - observedAt)
  const oldText = isConnected ? `${age}: too old to use` : `offline: this was the price ${age}`
  showPrice({
    state: isOld ? (isConnected ? 'old' : 'lost') : 'current',
    currency,
    amount,
    proof: `${isOld ? '' : '✓ '}signed by ${median.signatures.size}${Number.isFinite(of) ? ` of ${of}` : ''}, verified in this browser`,
    age: isOld ? oldText : age,
  })
  document.title = `${currency}${amount} · ${pair}`
}

/** Who signs, the quorum, and where the page has this from. */
function showTrust({ from, sinceMs, pin }: PinnedNetwork, now: Round, constants: ConstantsByRound): void {
  const { network, signers, minimumSigners } = constants.at(now)
  const lines = signerLines(constants, now)
  const since = new Date(sinceMs).toLocaleDateString('en-GB', { dateStyle: 'long' })
  const quorum = signers.open
    ? `${counted(minimumSigners, 'signature')} of anybody: this network is open, so its prices prove nothing`
    : `the signatures of ${minimumSigners} of ${counted(lines.length, 'signer')}`
  const reason =
    from === 'link'
      ? `The link that you opened on ${since} names them by a hash.`
      : `The node that served this page named them at your first visit on ${since}. To be sure, open the link or QR code of a node that you trust.`
  const view = byId('trust', HTMLElement)
  view.hidden = false
  view.dataset['from'] = from
  setText(byId('trust-text', HTMLElement), `Prices of ${network} with ${quorum}. ${reason}`)
  setText(byId('signers-title', HTMLElement), signers.open ? 'Details' : `The ${counted(lines.length, 'signer')}`)
  setText(byId('pin', HTMLElement), pin)
  const list = byId('signers', HTMLElement)
  if (Array.from(list.children, ({ textContent }) => textContent).join() !== lines.join()) {
    list.replaceChildren(...lines.map((line) => el('li', {}, line)))
  }
}

/** `192.168.1.5:8080` of a multiaddr. */
function placeOf(address: string): string {
  const [, , host = '', , port = ''] = address.split('/')
  return `${host}:${port}`
}
