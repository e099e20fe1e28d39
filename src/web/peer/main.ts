import { sha256 } from '@noble/hashes/sha2.js'
import type { ConnectedPeer } from '../../p2p/connected-peers.ts'
import type { Hex } from '../../protocol/hex.ts'
import { versionId } from '../../protocol/members/network-version.ts'
import { errorText, fetchJson } from '../dashboard/api-client.ts'
import type { Network } from '../dashboard/api-types.ts'
import { byId, setText } from '../dashboard/dom.ts'
import { DAY, HOUR } from '../dashboard/format.ts'
import { linkChoice, linkedHash } from '../dashboard/page-link.ts'
import { initThemeButton } from '../site/header.ts'
import { PeerDatabase } from './database.ts'
import { askNetworkKey, forgetNetworkKey } from './network-key.ts'
import { renderPeer } from './peer-view.ts'
import { startPricePeer } from './price-peer.ts'
import { PriceStore } from './price-store.ts'
import { type PinnedNetwork, TrustedNetwork } from './trusted-network.ts'

/** Prices that are kept, and fetched when they are missing: so many rounds, but no more days than these. */
const ROUNDS = 1_000
const DAYS = 7
const RENDER_INTERVAL_MS = 1_000
const KEY_TIMEOUT_MS = 15_000

provideSha256()
initThemeButton()
const database = new PeerDatabase()

/** The network that the link names, else the stored one, else the one that the node of the page reports. */
async function findTrust(): Promise<PinnedNetwork> {
  // `location.hash` is also empty when a link was cut off after its #.
  const [, text = null] = location.href.split('#', 2)
  const pinned = linkedHash(text)
  const known = await database.value<PinnedNetwork>('trust')
  const ids: readonly Hex[] = known?.versions.map(({ version }) => versionId(version)) ?? []
  if (known !== undefined && (pinned === null || [known.pin, ...ids].includes(pinned))) {
    // A newer hash decides which of two versions is true.
    const isNewer = pinned !== null && ids.indexOf(pinned) > ids.indexOf(known.pin)
    if (pinned === null || (known.from === 'link' && !isNewer)) return known
    const pin = isNewer ? pinned : known.pin
    const confirmed: PinnedNetwork = { ...known, pin, from: 'link', sinceMs: Date.now() }
    await database.setValue('trust', confirmed)
    return confirmed
  }
  const trust = await askNode(pinned)
  // What counts follows from the trusted hash, and so do the prices that are kept.
  const { versions } = new TrustedNetwork(trust)
  await database.clear()
  await database.setValue('trust', { ...trust, versions })
  return trust
}

async function askNode(pinned: Hex | null): Promise<PinnedNetwork> {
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
  const trust = await findTrust()
  const network = new TrustedNetwork(trust)
  const { constants } = network
  let peers: readonly ConnectedPeer[] = []
  const render = (): void => {
    renderPeer({ trust, constants, store, peers }, Date.now())
    const { contradiction } = network
    if (contradiction === undefined) return
    showProblem(
      `Some members have signed conflicting versions of this network: ${contradiction}. ` +
        'Until then, this page keeps using the version that it verified first.',
    )
  }
  const store = await PriceStore.open(database, () => render())
  const historyMs = Math.min(ROUNDS * constants.intervalMs, DAYS * DAY)
  const deleteOld = (): void => void store.forgetBefore(Date.now() - historyMs - DAY).catch(reportError)
  deleteOld()
  setInterval(deleteOld, HOUR)
  setInterval(render, RENDER_INTERVAL_MS)
  render()

  void compareWithNode(trust, network)
  const isPrivate = trust.network.private
  const networkKey = isPrivate ? await askNetworkKey() : undefined
  await startPricePeer({
    network,
    store,
    networkKey,
    historyMs,
    address: addressOf(location),
    onPeers(now) {
      peers = now
      render()
    },
    onVersions: () => void database.setValue('trust', { ...trust, versions: network.versions }).catch(reportError),
  })
  // A wrong key looks like a node that does not answer.
  setTimeout(() => {
    if (isPrivate && peers.length === 0) void askNetworkKey({ isAgain: true }).then(() => location.reload())
  }, KEY_TIMEOUT_MS)
}

/** The multiaddr of the node that serves the page. */
function addressOf({ hostname, port, protocol }: Location): string {
  const isSecure = protocol === 'https:'
  const host = hostname.replace(/^\[(.*)\]$/, '$1')
  const kind = host.includes(':') ? 'ip6' : /^[\d.]+$/.test(host) ? 'ip4' : 'dns'
  return `/${kind}/${host}/tcp/${port === '' ? (isSecure ? 443 : 80) : port}/${isSecure ? 'wss' : 'ws'}`
}

/** The variables of a network can change without a signed version: only the person in front of the page can accept that. */
async function compareWithNode({ pin }: PinnedNetwork, network: TrustedNetwork): Promise<void> {
  try {
    const now = await askNode(null)
    network.update(now.versions)
    if (now.versions.length > 0 || now.pin === pin) return
    showProblem('This node now reports signers or settings that differ from the ones you trusted.')
    const button = byId('trust-node')
    button.hidden = false
    button.addEventListener('click', () => void forget())
  } catch {
    // The node is unreachable or doesn't know the signers, so the page keeps using the stored network.
  }
}

function showProblem(text: string): void {
  byId('problem').hidden = false
  setText(byId('problem-text'), text)
}

/** Deletes all stored data, as before the first visit. */
async function forget(): Promise<void> {
  await database.clear()
  forgetNetworkKey()
  history.replaceState(null, '', location.pathname)
  location.reload()
}

byId('forget').addEventListener('click', () => void forget())
byId('pair').addEventListener('change', () => linkChoice({ pair: byId('pair', HTMLSelectElement).value }))
addEventListener('hashchange', () => location.reload())
// Browsers have service workers on secure pages and on this machine only.
if ('serviceWorker' in navigator) {
  navigator.serviceWorker.register('peer-worker.js', { scope: './peer' }).catch(reportError)
}
start().catch((error: unknown) => {
  setText(byId('summary'), 'Not connected')
  showProblem(`${errorText(error)}.`)
})

/**
 * Browsers have `crypto.subtle` on secure pages only, and pages of a local network come over HTTP. All that libp2p needs of
 * it there is SHA-256, since it has code of its own for signatures.
 */
function provideSha256(): void {
  const subtle = crypto.subtle as SubtleCrypto | undefined
  if (subtle !== undefined) return
  Object.defineProperty(crypto, 'subtle', {
    value: { digest: async (_algorithm: 'SHA-256', data: Uint8Array) => sha256(data).buffer },
  })
}
