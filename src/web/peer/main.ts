import { sha256 } from '@noble/hashes/sha2.js'
import type { ConnectedPeer } from '../../p2p/connected-peers.ts'
import type { Hex } from '../../protocol/hex.ts'
import { getVersionId } from '../../protocol/members/network-version.ts'
import { formatError, fetchJson } from '../dashboard/state/api-client.ts'
import type { Network } from '../dashboard/state/api-types.ts'
import { getElement, setText } from '../dashboard/ui/dom.ts'
import { DAY_MS, HOUR_MS } from '../dashboard/ui/format.ts'
import { pushLinkChanges, parseLinkFingerprint } from '../dashboard/state/page-link.ts'
import { initThemeButton } from '../site/header.ts'
import { PeerDatabase } from './database.ts'
import { promptForNetworkKey, forgetNetworkKey } from './network-key.ts'
import { renderPeerPage } from './peer-view.ts'
import { startPricePeer } from './price-peer.ts'
import { PriceStore } from './price-store.ts'
import { type PinnedNetwork, TrustedNetwork } from './trusted-network.ts'

/** Prices that are kept, and fetched when they are missing: so many rounds, but no more days than these. */
const MAX_HISTORY_ROUNDS = 1_000
const MAX_HISTORY_DAYS = 7
const RENDER_INTERVAL_MS = 1_000
const KEY_TIMEOUT_MS = 15_000

polyfillSha256()
initThemeButton()
const database = new PeerDatabase()

/** The network that the link names, else the stored one, else the one that the node of the page reports. */
async function resolveTrustedNetwork(): Promise<PinnedNetwork> {
  // `location.hash` is also empty when a link was cut off after its #.
  const [, text = null] = location.href.split('#', 2)
  const pinned = parseLinkFingerprint(text)
  const known = await database.getValue<PinnedNetwork>('trust')
  const ids: readonly Hex[] = known?.versions.map(({ version }) => getVersionId(version)) ?? []
  if (known !== undefined && (pinned === null || [known.pin, ...ids].includes(pinned))) {
    // A newer hash decides which of two versions is true.
    const isNewer = pinned !== null && ids.indexOf(pinned) > ids.indexOf(known.pin)
    if (pinned === null || (known.from === 'link' && !isNewer)) return known
    const pin = isNewer ? pinned : known.pin
    const confirmed: PinnedNetwork = { ...known, pin, from: 'link', sinceMs: Date.now() }
    await database.setValue('trust', confirmed)
    return confirmed
  }
  const trust = await fetchNetworkFromNode(pinned)
  // What counts follows from the trusted hash, and so do the prices that are kept.
  const { versions } = new TrustedNetwork(trust)
  await database.clear()
  await database.setValue('trust', { ...trust, versions })
  return trust
}

async function fetchNetworkFromNode(pinned: Hex | null): Promise<PinnedNetwork> {
  const [network, versions] = await Promise.all([
    fetchJson<Network>('/v1/network'),
    fetchJson<PinnedNetwork['versions']>('/v1/network/versions'),
  ])
  const pin = pinned ?? (network.pin as Hex | null | undefined)
  if (pin === null || pin === undefined) {
    throw new Error("This node does not know the network's signers. Open /peer on a signing node instead.")
  }
  return { pin, from: pinned === null ? 'node' : 'link', sinceMs: Date.now(), network, versions }
}

async function start(): Promise<void> {
  const trust = await resolveTrustedNetwork()
  const network = new TrustedNetwork(trust)
  const { constants } = network
  let peers: readonly ConnectedPeer[] = []
  const render = (): void => {
    renderPeerPage({ trust, constants, store, peers }, Date.now())
    const { contradiction } = network
    if (contradiction === undefined) return
    showProblem(
      `Some members have signed conflicting versions of this network: ${contradiction}. ` +
        'Until then, this page keeps using the version that it verified first.',
    )
  }
  const store = await PriceStore.open(database, () => render())
  const historyMs = Math.min(MAX_HISTORY_ROUNDS * constants.intervalMs, MAX_HISTORY_DAYS * DAY_MS)
  const deleteOld = (): void => void store.deleteBefore(Date.now() - historyMs - DAY_MS).catch(reportError)
  deleteOld()
  setInterval(deleteOld, HOUR_MS)
  setInterval(render, RENDER_INTERVAL_MS)
  render()

  void compareWithNode(trust, network)
  const isPrivate = trust.network.private
  const networkKey = isPrivate ? await promptForNetworkKey() : undefined
  await startPricePeer({
    network,
    store,
    networkKey,
    historyMs,
    address: toMultiaddr(location),
    onPeers(now) {
      peers = now
      render()
    },
    onVersions: () => void database.setValue('trust', { ...trust, versions: network.versions }).catch(reportError),
  })
  // A wrong key looks like a node that does not answer.
  setTimeout(() => {
    if (isPrivate && peers.length === 0) void promptForNetworkKey({ isAgain: true }).then(() => location.reload())
  }, KEY_TIMEOUT_MS)
}

/** The multiaddr of the node that serves the page. */
function toMultiaddr({ hostname, port, protocol }: Location): string {
  const isSecure = protocol === 'https:'
  const host = hostname.replace(/^\[(.*)\]$/, '$1')
  const kind = host.includes(':') ? 'ip6' : /^[\d.]+$/.test(host) ? 'ip4' : 'dns'
  return `/${kind}/${host}/tcp/${port === '' ? (isSecure ? 443 : 80) : port}/${isSecure ? 'wss' : 'ws'}`
}

/** The variables of a network can change without a signed version: only the person in front of the page can accept that. */
async function compareWithNode({ pin }: PinnedNetwork, network: TrustedNetwork): Promise<void> {
  try {
    const now = await fetchNetworkFromNode(null)
    network.update(now.versions)
    if (now.versions.length > 0 || now.pin === pin) return
    showProblem('This node now reports signers or settings that differ from the ones you trusted.')
    const button = getElement('trust-node')
    button.hidden = false
    button.addEventListener('click', () => void forgetNetwork())
  } catch {
    // The node is unreachable or doesn't know the signers, so the page keeps using the stored network.
  }
}

function showProblem(text: string): void {
  getElement('problem').hidden = false
  setText(getElement('problem-text'), text)
}

/** Deletes all stored data, as before the first visit. */
async function forgetNetwork(): Promise<void> {
  await database.clear()
  forgetNetworkKey()
  history.replaceState(null, '', location.pathname)
  location.reload()
}

getElement('forget').addEventListener('click', () => void forgetNetwork())
getElement('pair').addEventListener('change', () =>
  pushLinkChanges({ pair: getElement('pair', HTMLSelectElement).value }),
)
addEventListener('hashchange', () => location.reload())
// Browsers have service workers on secure pages and on this machine only.
if ('serviceWorker' in navigator) {
  navigator.serviceWorker.register('peer-worker.js', { scope: './peer' }).catch(reportError)
}
start().catch((error: unknown) => {
  setText(getElement('summary'), 'Not connected')
  showProblem(`${formatError(error)}.`)
})

/**
 * Browsers have `crypto.subtle` on secure pages only, and pages of a local network come over HTTP. All that libp2p needs of
 * it there is SHA-256, since it has code of its own for signatures.
 */
function polyfillSha256(): void {
  const subtle = crypto.subtle as SubtleCrypto | undefined
  if (subtle !== undefined) return
  Object.defineProperty(crypto, 'subtle', {
    value: { digest: async (_algorithm: 'SHA-256', data: Uint8Array) => sha256(data).buffer },
  })
}
