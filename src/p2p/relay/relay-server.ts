import { RELAY_V2_HOP_CODEC, RELAY_V2_STOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { Connection, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { type BucketOptions, TokenBuckets } from '../../lib/token-bucket.ts'
import { equalBytes } from '../../protocol/hex.ts'
import type { HostComponents } from '../host-types.ts'
import { MAX_CONNECTIONS_PER_PEER } from '../limits/connection-limits.ts'
import { bridgeStreams } from './bridge-streams.ts'
import {
  HOP_TYPE,
  HopRequest,
  HopResponse,
  MAX_RELAY_MESSAGE_BYTES,
  RELAY_STATUS,
  type RelayStatus,
  type Reservation,
  STOP_TYPE,
  StopRequest,
  StopResponse,
} from './relay-messages.ts'

/** Only peers that support a protocol with this prefix may use the relay. */
const GOSSIP_PRICE_PROTOCOL_PREFIX = '/gossip-price/'
/** The limits for connections between two signers' peers. A node behind NAT connects to up to 64 other signers. */
const SIGNER_CONNECTION_LIMITS = { perPeer: 64, total: 1_000 }
/**
 * The limits for connections that involve an *unknown* peer, which doesn't belong to a signer. These connections are counted
 * separately, so that they can't use up the capacity for signers. If a relay knows no signers, these limits apply to everybody. They
 * are enough to connect 16 nodes with each other, which takes 120 connections.
 */
const UNKNOWN_CONNECTION_LIMITS = { perPeer: 16, total: 256 }
/** The byte rate for both directions of a connection that involves an unknown peer. It is more than a whole network produces. */
const UNKNOWN_TRAFFIC_RATE: BucketOptions = { capacity: 4 * 1024 * 1024, refillPerSecond: 64 * 1024 }
/** Traffic is counted per pair of peers and not per connection, so that reconnecting doesn't reset the limit. */
const MAX_TRACKED_PEER_PAIRS = 4_096
/** The rate of connection requests from one peer, each of which costs the target a handshake. `limit` is the number of tracked peers. */
const REQUEST_RATE = { capacity: 64, refillPerSecond: 1, limit: 4_096 }
/** The time from the start of a request until the target must have responded. */
const REQUEST_TIMEOUT_MS = 5_000
/** This relay ignores reservations, and relays to any connected peer. It still grants them, because other implementations expect that. */
const RESERVATION_LIFETIME_MS = 3_600_000
/** The number of relay streams that one peer may have open: one for each of its connections, plus 16 for pending requests. */
export const MAX_RELAY_STREAMS: number = SIGNER_CONNECTION_LIMITS.perPeer + UNKNOWN_CONNECTION_LIMITS.perPeer + 16

interface RelayedConnection {
  readonly peers: readonly [string, string]
  /** Whether both peers belonged to known signers when the connection was made. */
  readonly isKnown: boolean
}

/** The stream on which a client sends its request to the relay, using the Hop protocol. */
interface HopStream {
  readonly source: Connection
  readonly signal: AbortSignal
  /** Sends the final response, and closes the stream. */
  respondAndClose(status: RelayStatus, reservation?: Reservation): Promise<void>
  /** Sends a successful response, and returns the raw stream for the relayed traffic. */
  accept(): Promise<Stream>
}

/**
 * Makes this node a circuit relay (v2) for peers that are directly connected to it but can't dial each other. The relayed traffic is
 * encrypted end to end. The server in `@libp2p/circuit-relay-v2` applies no backpressure, and can't give signers higher limits than
 * other peers.
 *
 * @param isSignerPeer - whether a peer belongs to a known signer. Other peers get lower limits
 */
export async function startRelayServer(
  { host, clock, logger }: HostComponents<'clock' | 'logger'>,
  isSignerPeer: (peerId: string) => boolean,
): Promise<void> {
  const connections = new Set<RelayedConnection>()
  const requestLimits = new TokenBuckets<string>(REQUEST_RATE)
  const trafficLimits = new TokenBuckets<string>({ ...UNKNOWN_TRAFFIC_RATE, limit: MAX_TRACKED_PEER_PAIRS })

  /** Returns the protocols that a peer supports, or undefined if it isn't a gossip-price peer. */
  async function getProtocols({ remotePeer }: Connection, signal: AbortSignal): Promise<readonly string[] | undefined> {
    const identified = await host.services.connectedPeers.waitUntilIdentified(String(remotePeer), signal)
    const isGossipPricePeer = identified?.protocols.some((name) => name.startsWith(GOSSIP_PRICE_PROTOCOL_PREFIX))
    return isGossipPricePeer ? identified?.protocols : undefined
  }

  /** Handles one request. If it creates a relayed connection, this resolves when that connection ends. */
  async function handleRequest(stream: Stream, source: Connection): Promise<void> {
    const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS)
    const messages = lpStream(stream, { maxDataLength: MAX_RELAY_MESSAGE_BYTES })
    const writeStatus = (status: RelayStatus, reservation?: Reservation): Promise<void> =>
      messages.write(HopResponse.encode({ type: HOP_TYPE.status, reservation, status }), { signal })
    const hop: HopStream = {
      source,
      signal,
      async respondAndClose(status, reservation) {
        await writeStatus(status, reservation)
        await stream.close({ signal })
      },
      async accept() {
        await writeStatus(RELAY_STATUS.ok)
        return messages.unwrap()
      },
    }

    const requestBytes = await messages.read({ signal })
    const { type, peer } = HopRequest.decode(requestBytes.subarray())
    const mayUseRelay = source.direct && (await getProtocols(source, signal)) !== undefined
    if (!mayUseRelay) return hop.respondAndClose(RELAY_STATUS.permissionDenied)
    if (type === HOP_TYPE.reserve) return hop.respondAndClose(RELAY_STATUS.ok, createReservation())
    if (type === HOP_TYPE.connect) return handleConnect(hop, peer.id)
    return hop.respondAndClose(RELAY_STATUS.unexpectedMessage)
  }

  function createReservation(): Reservation {
    const expire = BigInt(Math.floor((clock.now().wallMs + RESERVATION_LIFETIME_MS) / 1_000))
    return { expire, addresses: host.getMultiaddrs().map((address) => address.bytes) }
  }

  async function handleConnect(hop: HopStream, targetMultihash: Uint8Array): Promise<void> {
    const isTarget = ({ direct, status, remotePeer }: Connection): boolean =>
      direct && status === 'open' && equalBytes(remotePeer.toMultihash().bytes, targetMultihash)
    const target = host.getConnections().find(isTarget)
    if (target === undefined) return hop.respondAndClose(RELAY_STATUS.noReservation)

    const sourceId = hop.source.remotePeer.toString()
    const peers = [sourceId, target.remotePeer.toString()] as const
    const connection = { peers, isKnown: peers.every(isSignerPeer) }
    const isWithinRate = requestLimits.take(sourceId, 1, clock.now().monoMs)
    if (!isWithinRate || !hasRoomFor(connection, [...connections])) {
      return hop.respondAndClose(RELAY_STATUS.resourceLimitExceeded)
    }

    connections.add(connection)
    try {
      await relay(hop, target, peers)
    } finally {
      connections.delete(connection)
    }
  }

  /** Connects the client to the target, and forwards their traffic until the connection ends. */
  async function relay(hop: HopStream, target: Connection, peers: RelayedConnection['peers']): Promise<void> {
    const targetProtocols = await getProtocols(target, hop.signal)
    if (!targetProtocols?.includes(RELAY_V2_STOP_CODEC)) return hop.respondAndClose(RELAY_STATUS.noReservation)

    const targetStream = await openStopStream(target, hop.source, hop.signal).catch((error: unknown) => {
      logger.debug('failed to open a relayed connection to a peer', { peer: target.remotePeer.toString(), error })
    })
    if (targetStream === undefined) return hop.respondAndClose(RELAY_STATUS.connectionFailed)
    const sourceStream = await hop.accept().catch((error: unknown) => {
      targetStream.abort(toError(error))
      throw error
    })

    // The limit is checked for each chunk, because a peer that has just connected is unknown until its signer's status arrives.
    const bucket = trafficLimits.getBucket(peers.toSorted().join(' '), clock.now().monoMs)
    await bridgeStreams(clock, [sourceStream, targetStream], () => (peers.every(isSignerPeer) ? undefined : bucket))
  }

  const onStream = (stream: Stream, source: Connection): Promise<void> =>
    handleRequest(stream, source).catch((error: unknown) => {
      logger.debug('a relay request failed', { peer: source.remotePeer.toString(), error })
      stream.abort(toError(error))
    })
  const streamLimits = { maxInboundStreams: MAX_RELAY_STREAMS, maxOutboundStreams: MAX_RELAY_STREAMS }
  await host.handle(RELAY_V2_HOP_CODEC, onStream, streamLimits)
}

/** Requests that `target` accept a relayed connection from `source`, and returns the raw stream to `target`. */
async function openStopStream(target: Connection, source: Connection, signal: AbortSignal): Promise<Stream> {
  const stream = await target.newStream(RELAY_V2_STOP_CODEC, { signal, maxOutboundStreams: MAX_RELAY_STREAMS })
  try {
    const messages = lpStream(stream, { maxDataLength: MAX_RELAY_MESSAGE_BYTES })
    const id = source.remotePeer.toMultihash().bytes
    await messages.write(StopRequest.encode({ type: STOP_TYPE.connect, peer: { id } }), { signal })

    const responseBytes = await messages.read({ signal })
    const { status } = StopResponse.decode(responseBytes.subarray())
    if (status !== RELAY_STATUS.ok) throw new Error(`the peer refused the relayed connection with status ${status}`)
    return messages.unwrap()
  } catch (error) {
    stream.abort(toError(error))
    throw error
  }
}

/** Whether one more connection would stay within the relay's total limit, the limits of both peers, and the limit of the pair. */
export function hasRoomFor({ peers, isKnown }: RelayedConnection, connections: readonly RelayedConnection[]): boolean {
  const { perPeer, total } = isKnown ? SIGNER_CONNECTION_LIMITS : UNKNOWN_CONNECTION_LIMITS
  const sameKind = connections.filter((other) => other.isKnown === isKnown)
  const countConnections = (peer: string): number => sameKind.filter((other) => other.peers.includes(peer)).length
  const samePair = connections.filter((other) => peers.every((peer) => other.peers.includes(peer)))
  if (samePair.length >= MAX_CONNECTIONS_PER_PEER) return false
  return sameKind.length < total && peers.every((peer) => countConnections(peer) < perPeer)
}

function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error))
}
