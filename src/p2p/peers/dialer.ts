import { RELAY_V2_HOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { Connection } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { type BackoffOptions, RetrySchedule } from '../../lib/backoff.ts'
import type { GossipHost, HostComponents } from '../host-types.ts'
import { MAX_ADDRESSES_PER_PEER, isRelayed, sortByReachability, stripPeerId } from './addresses.ts'
import { DialError, describeDialError } from './dial-errors.ts'
import type { PeerAddresses } from './known-peers.ts'

/** The timeout for a whole dial. It leaves time for the next address if one address silently drops packets. */
export const DIAL_TIMEOUT_MS = 10_000
/** The number of connected peers that are tried as relays for one dial. */
const MAX_RELAYS_PER_DIAL = 4
/** Network conditions change, so a node keeps trying to connect directly to a peer that it reaches through a relay. */
const DIRECT_DIAL_BACKOFF: BackoffOptions = { firstMs: 60_000, capMs: 3_600_000 }
/**
 * How long a relayed connection stays open after a direct one has replaced it. Gossipsub may still be opening a stream on the relayed
 * connection, and wouldn't notice if that connection closed in the meantime.
 */
const CONNECTION_OVERLAP_MS = 3_000

/** For each relayed connection, the schedule of the attempts to replace it. */
const directDialSchedules = new WeakMap<Connection, RetrySchedule>()

/**
 * Dials a peer directly and, if that fails, through relays.
 *
 * @param allowedRelays - the peer ids of the only relays to use. By default, any relay is used
 */
export async function dialPeer(
  { host, random }: HostComponents<'random'>,
  peer: PeerAddresses,
  signal: AbortSignal,
  allowedRelays?: readonly string[],
): Promise<Connection> {
  try {
    return await dialDirectly(host, peer, AbortSignal.any([signal, AbortSignal.timeout(DIAL_TIMEOUT_MS)]))
  } catch (directError) {
    if (signal.aborted || describeDialError(directError).code === 'not-allowed') throw directError
    const relayedAddresses = await getRelayedAddresses({ host, random }, peer.peerId, allowedRelays)
    if (relayedAddresses.length === 0) throw directError

    return await host.dial(relayedAddresses, { signal }).catch(() => {
      // Report why the direct dial failed, because that is more useful to an operator than the relays' errors.
      throw directError
    })
  }
}

/** Tries to replace a relayed connection with a direct one. Call this regularly for every relayed connection. */
export function upgradeRelayedConnection(
  { host, clock, random, logger }: HostComponents<'clock' | 'random' | 'logger'>,
  relayed: Connection,
): void {
  const peerId = relayed.remotePeer.toString()
  // The peer's addresses are known only once it has been identified.
  if (relayed.status !== 'open' || host.services.connectedPeers.getIdentifyResult(peerId) === undefined) return

  const { wallMs, monoMs } = clock.now()
  const direct = host.getConnections(relayed.remotePeer).find((other) => other.direct && other.status === 'open')
  if (direct !== undefined) {
    const overlapMs = wallMs - Math.max(relayed.timeline.open, direct.timeline.open)
    if (overlapMs < CONNECTION_OVERLAP_MS) return
    logger.debug('replacing a relayed connection with a direct one', { peer: peerId })
    relayed.close().catch((error: Error) => relayed.abort(error))
    return
  }

  const schedule = directDialSchedules.get(relayed) ?? new RetrySchedule(random, DIRECT_DIAL_BACKOFF)
  directDialSchedules.set(relayed, schedule)
  if (!schedule.isDue(monoMs)) return
  // Record a failure in advance. If the attempt succeeds, the relayed connection is closed and this schedule is discarded.
  schedule.recordFailure(monoMs)

  // If this node opened the relayed connection, its direct dial has just failed. So the first attempt is left to the peer.
  const isFirstAttempt = schedule.consecutiveFailures === 1
  if (isFirstAttempt && relayed.direction === 'outbound') return
  dialDirectly(host, { peerId, addresses: [] }, AbortSignal.timeout(DIAL_TIMEOUT_MS)).catch((error: unknown) =>
    logger.debug('a peer is only reachable through a relay', { peer: peerId, error }),
  )
}

/** Dials the given addresses of a peer first, and then any others that are stored for it. */
async function dialDirectly(host: GossipHost, peer: PeerAddresses, signal: AbortSignal): Promise<Connection> {
  const stored = await readStoredAddresses(host, peer.peerId)
  const storedDirect = stored.filter((address) => !isRelayed(address)).map(stripPeerId)
  const addresses = [...new Set([...peer.addresses, ...sortByReachability(storedDirect)])]
  if (addresses.length === 0) throw new DialError('unreachable', 'no address is known for it')
  try {
    return await host.dial(toDialTargets(addresses, peer.peerId), { signal })
  } catch (cause) {
    const { code, reason } = describeDialError(cause)
    throw new DialError(code, `${reason} (dialed ${addresses.slice(0, MAX_ADDRESSES_PER_PEER).join(', ')})`, { cause })
  }
}

/** Returns addresses that reach a peer through this node's own peers, followed by the relayed addresses that the peer announces. */
async function getRelayedAddresses(
  { host, random }: HostComponents<'random'>,
  peerId: string,
  allowedRelays: readonly string[] | undefined,
): Promise<Multiaddr[]> {
  // The oldest connection comes first, because it usually leads to the bootstrap node that both nodes joined. The rest are random.
  const viaConnectedPeers = listRelays(host, peerId, allowedRelays)
    .map((address, index) => ({ address, rank: index === 0 ? -1 : random() }))
    .toSorted((a, b) => a.rank - b.rank)
    .slice(0, MAX_RELAYS_PER_DIAL)
    .map(({ address }) => `${address}/p2p-circuit`)

  const stored = allowedRelays === undefined ? await readStoredAddresses(host, peerId) : []
  const announced = sortByReachability(stored.filter(isRelayed).map(stripPeerId))
  return toDialTargets([...viaConnectedPeers, ...announced], peerId)
}

/** Returns the addresses of the directly connected peers that can act as a relay to `targetId`, oldest connection first. */
function listRelays(host: GossipHost, targetId: string, allowedRelays: readonly string[] | undefined): string[] {
  const addressesByRelay = new Map<string, string>()
  const oldestFirst = host.getConnections().toSorted((a, b) => a.timeline.open - b.timeline.open)
  for (const { direct, remotePeer, remoteAddr } of oldestFirst) {
    const relayId = remotePeer.toString()
    if (!direct || relayId === targetId || addressesByRelay.has(relayId)) continue
    if (allowedRelays !== undefined && !allowedRelays.includes(relayId)) continue

    const protocols = host.services.connectedPeers.getIdentifyResult(relayId)?.protocols ?? []
    if (protocols.includes(RELAY_V2_HOP_CODEC)) addressesByRelay.set(relayId, remoteAddr.toString())
  }
  return [...addressesByRelay.values()]
}

function toDialTargets(addresses: readonly string[], peerId: string): Multiaddr[] {
  return addresses.slice(0, MAX_ADDRESSES_PER_PEER).map((address) => multiaddr(`${address}/p2p/${peerId}`))
}

/** Returns the addresses that a connected peer has announced. For any other peer, it returns those learned within the last hour. */
async function readStoredAddresses({ peerStore, services }: GossipHost, peerId: string): Promise<string[]> {
  const announced = services.connectedPeers.getAnnouncedAddresses(peerId)
  if (announced !== undefined) return announced.map(String)

  const id = peerIdFromString(peerId)
  if (!(await peerStore.has(id))) return []
  const { addresses } = await peerStore.get(id)
  return addresses.map((address) => address.multiaddr.toString())
}
