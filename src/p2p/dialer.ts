import { RELAY_V2_HOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { Connection } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { RetrySchedule } from '../lib/backoff.ts'
import { getErrorCode, getErrorMessage } from '../lib/errors.ts'
import { MAX_ADDRESSES_PER_PEER, isRelayed, sortByReachability, stripPeerId } from './addresses.ts'
import { DIAL_TIMEOUT_MS, type GossipHost, type HostComponents } from './host.ts'
import type { PeerAddresses } from './known-peers.ts'

/** Connected peers that are asked for a relayed connection to one other peer. */
const RELAYS_ASKED = 4
/** Networks change: peers that are reached through a relay are dialled directly again and again. */
const DIRECT_RETRY = { firstMs: 60_000, capMs: 3_600_000 }
/** Gossipsub does not notice when a connection closes on which it is opening a stream: both stay for so long. */
const OVERLAP_MS = 3_000

/** Dials a peer at its own addresses: those given, then others that libp2p's peer store has. */
async function dialDirectly(host: GossipHost, peer: PeerAddresses, signal: AbortSignal): Promise<Connection> {
  const { peerId } = peer
  const stored = (await storedAddresses(host, peerId)).filter((address) => !isRelayed(address))
  const addresses = new Set([...peer.addresses, ...sortByReachability(stored.map(stripPeerId))])
  if (addresses.size === 0) throw new NoAddressError()
  const targets = [...addresses].slice(0, MAX_ADDRESSES_PER_PEER)
  return host.dial(
    targets.map((address) => multiaddr(`${address}/p2p/${peerId}`)),
    { signal },
  )
}

/**
 * Dials a peer directly and, if that fails, through relays.
 *
 * @param allowedRelays - the peer ids of the only relays to use. By default any relay is used
 */
export async function dialPeer(
  { host, random }: HostComponents<'random'>,
  peer: PeerAddresses,
  signal: AbortSignal,
  allowedRelays?: readonly string[],
): Promise<Connection> {
  try {
    return await dialDirectly(host, peer, AbortSignal.any([signal, AbortSignal.timeout(DIAL_TIMEOUT_MS)]))
  } catch (error) {
    if (signal.aborted || describeDialError(error).code === 'not-allowed') throw error
    const relays = await relayAddresses({ host, random }, peer.peerId, allowedRelays)
    if (relays.length === 0) throw error
    return await host.dial(relays, { signal }).catch(() => {
      // Why the peer cannot be reached directly says more than that no relay is connected to it.
      throw error
    })
  }
}

/**
 * Addresses of a peer through connected peers, then those that it announces itself. The relay with the oldest connection
 * comes first, since it is usually the bootstrap node that both have joined; the others are chosen at random.
 */
async function relayAddresses(
  { host, random }: HostComponents<'random'>,
  peerId: string,
  allowedRelays: readonly string[] | undefined,
): Promise<Multiaddr[]> {
  const relays = new Map<string, string>()
  const oldestFirst = host.getConnections().toSorted((a, b) => a.timeline.open - b.timeline.open)
  for (const { direct, remotePeer, remoteAddr } of oldestFirst) {
    const relay = remotePeer.toString()
    if (allowedRelays?.includes(relay) === false) continue
    const isRelay = host.services.connectedPeers.getIdentifyResult(relay)?.protocols.includes(RELAY_V2_HOP_CODEC)
    if (direct && isRelay === true && relay !== peerId && !relays.has(relay)) relays.set(relay, remoteAddr.toString())
  }
  const asked = [...relays.values()]
    .map((address, index) => ({ address, rank: index === 0 ? -1 : random() }))
    .toSorted((a, b) => a.rank - b.rank)
    .slice(0, RELAYS_ASKED)
    .map(({ address }) => `${address}/p2p-circuit`)
  const stored = allowedRelays === undefined ? await storedAddresses(host, peerId) : []
  const announced = stored.filter(isRelayed).map(stripPeerId)
  return [...asked, ...sortByReachability(announced)]
    .slice(0, MAX_ADDRESSES_PER_PEER)
    .map((address) => multiaddr(`${address}/p2p/${peerId}`))
}

/** The direct dials of peers, by their relayed connections. */
const directDials = new WeakMap<Connection, RetrySchedule>()

/** Replaces a relayed connection by a direct one where that is possible. To be called regularly. */
export function upgradeRelayedConnection(
  { host, clock, random, logger }: HostComponents<'clock' | 'random' | 'logger'>,
  relayed: Connection,
): void {
  const peerId = relayed.remotePeer.toString()
  // Its addresses are known once the peer has been identified.
  if (relayed.status !== 'open' || host.services.connectedPeers.getIdentifyResult(peerId) === undefined) return
  const { wallMs, monoMs } = clock.now()
  const direct = host.getConnections(relayed.remotePeer).find((other) => other.direct && other.status === 'open')
  if (direct !== undefined) {
    if (wallMs - Math.max(relayed.timeline.open, direct.timeline.open) < OVERLAP_MS) return
    logger.debug('a direct connection replaces a relayed one', { peer: peerId })
    relayed.close().catch((error: Error) => relayed.abort(error))
    return
  }
  const dials = directDials.get(relayed) ?? new RetrySchedule(random, DIRECT_RETRY)
  directDials.set(relayed, dials)
  if (!dials.isDue(monoMs)) return
  dials.recordFailure(monoMs)
  // The peer that dialled has just tried to do so directly; the other one may succeed.
  if (dials.consecutiveFailures === 1 && relayed.direction === 'outbound') return
  dialDirectly(host, { peerId, addresses: [] }, AbortSignal.timeout(DIAL_TIMEOUT_MS)).catch((error: unknown) =>
    logger.debug('a peer can be reached through a relay only', { peer: peerId, error }),
  )
}

async function storedAddresses({ peerStore }: GossipHost, peerId: string): Promise<string[]> {
  const id = peerIdFromString(peerId)
  if (!(await peerStore.has(id))) return []
  return (await peerStore.get(id)).addresses.map((address) => address.multiaddr.toString())
}

class NoAddressError extends Error {
  override readonly name = 'NoAddressError'
  override readonly message = 'no address of it is known'
}

/** By codes, which are labels of a metric. */
const REASONS = {
  self: 'it is this node itself',
  refused: 'nothing listens there',
  'no-answer': 'it did not respond in time',
  'unknown-name': 'its name does not resolve',
  unreachable: 'there is no way to it from here',
  'no-web-socket':
    'no WebSocket opens there: see that something listens, that its certificate is trusted, and that a proxy before it passes WebSocket on',
  handshake:
    'the handshake failed: it is not a gossip-price node, uses a different GP_NETWORKKEY, or is too busy to answer',
  'not-allowed': 'GP_ALLOWPEERS does not name it',
} as const

type DialErrorCode = keyof typeof REASONS | 'other' | 'wrong-peer'

/** Why a dial failed, as a code and for operators: the reason continues "… cannot be reached: ". */
export function describeDialError(error: unknown): { readonly code: DialErrorCode; readonly reason: string } {
  // Several addresses of one peer were tried; the first is the one most likely to work.
  if (error instanceof AggregateError && error.errors.length > 0) return describeDialError(error.errors[0])
  const code = dialErrorCode(error)
  const message = getErrorMessage(error)
  if (code === 'other' || error instanceof NoAddressError) return { code, reason: message }
  if (code !== 'wrong-peer') return { code, reason: REASONS[code] }
  // The noise protocol names the peer in its message only.
  const answering = /identity key (\w+) does not match/.exec(message)?.[1] ?? 'another'
  return { code, reason: `the peer that answers there is ${answering}, not the one after /p2p/` }
}

function dialErrorCode(error: unknown): DialErrorCode {
  // All that Node tells about a WebSocket that does not open.
  if (error instanceof Event) return 'no-web-socket'
  if (!(error instanceof Error)) return 'other'
  if (error.name === 'EncryptionFailedError') {
    return error.message.includes('does not match expected remote identity') ? 'wrong-peer' : 'handshake'
  }
  return ERROR_CODES[error.name] ?? ERROR_CODES[getErrorCode(error) ?? ''] ?? 'other'
}

/** By the names of libp2p's errors, and by the codes of the operating system's. */
const ERROR_CODES: Readonly<Record<string, DialErrorCode>> = {
  InvalidPeerIdError: 'self',
  TimeoutError: 'no-answer',
  AbortError: 'no-answer',
  DialDeniedError: 'not-allowed',
  ConnectionInterceptedError: 'not-allowed',
  NoAddressError: 'unreachable',
  ECONNREFUSED: 'refused',
  ENOTFOUND: 'unknown-name',
  EAI_AGAIN: 'unknown-name',
  EHOSTUNREACH: 'unreachable',
  ENETUNREACH: 'unreachable',
  EADDRNOTAVAIL: 'unreachable',
  ETIMEDOUT: 'no-answer',
  ECONNRESET: 'handshake',
  EPIPE: 'handshake',
}
