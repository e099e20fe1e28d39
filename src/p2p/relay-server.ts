import { RELAY_V2_HOP_CODEC, RELAY_V2_STOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { Connection, Stream } from '@libp2p/interface'
import { bytes, field, message, optional, repeated, uint32, uint64 } from '../lib/protobuf.ts'
import { type BucketOptions, TokenBuckets } from '../lib/token-bucket.ts'
import { equalBytes } from '../protocol/hex.ts'
import type { HostComponents } from './host.ts'
import { bridgeStreams } from './bridge-streams.ts'
import { createMessageStream } from './message-stream.ts'

/** Peers that speak one of these belong to a network of this software. */
const OUR_PROTOCOLS = '/gossip-price/'
/** Relayed connections between peers of signers: a node behind NAT connects to up to 64 other signers. */
const KNOWN_CONNECTIONS = { ofOne: 64, together: 1_000 }
/**
 * Those with an unknown peer, counted separately: such peers can fill neither the relay nor a signer's part of it. A relay
 * that knows no signers must serve its network with these; sixteen nodes that all depend on it take 120.
 */
const UNKNOWN_CONNECTIONS = { ofOne: 16, together: 256 }
/** Bytes between two peers of which one is unknown, in both directions: more than a whole network needs. */
const UNKNOWN_RATE: BucketOptions = { capacity: 4 * 2 ** 20, refillPerSecond: 64 * 2 ** 10 }
/** Pairs of peers whose traffic is remembered, so that a new connection does not reset the limit. */
const PAIRS_LIMIT = 4_096
/** Requests of one peer; each costs another peer a handshake. */
const REQUESTS_OF_ONE = { capacity: 64, refillPerSecond: 1, limit: 4_096 }
/** From the request until the other peer has answered, milliseconds. */
const REQUEST_MS = 5_000
/** Nothing is reserved: every connected peer can be dialled through this node. Other implementations ask nevertheless. */
const RESERVATION_MS = 3_600_000
/** Relay streams that one peer may have open: its connections, and some requests. */
export const MAX_RELAY_STREAMS: number = KNOWN_CONNECTIONS.ofOne + UNKNOWN_CONNECTIONS.ofOne + 16

// Messages of libp2p's circuit relay v2: https://github.com/libp2p/specs/blob/master/relay/circuit-v2.md

/** What a client asks a relay, and what its answer is. */
const HOP_TYPE = { reserve: 0, connect: 1, status: 2 } as const
const STOP_CONNECT = 0

const RELAY_STATUS = {
  ok: 100,
  resourceLimitExceeded: 201,
  permissionDenied: 202,
  connectionFailed: 203,
  noReservation: 204,
  unexpectedMessage: 401,
} as const

type RelayStatus = (typeof RELAY_STATUS)[keyof typeof RELAY_STATUS]

/** No message of these protocols that means anything to a relay is longer, bytes. */
const RELAY_MESSAGE_LIMIT = 4_096

/** `id`: the multihash of a peer id. */
const Peer = message({ id: field(1, bytes) })
/** What a client asks a relay: `type` is one of {@link HOP_TYPE}, `peer` the one to connect to. */
const HopRequest = message({ type: optional(1, uint32), peer: field(2, Peer) })
/** `expire` is in seconds since the Unix epoch, `addresses` are multiaddrs of the relay in bytes. */
const Reservation = message({ expire: field(1, uint64), addresses: repeated(2, bytes, Infinity) })
const HopResponse = message({
  type: field(1, uint32),
  reservation: optional(3, Reservation),
  status: field(5, uint32),
})
/** Tells a peer who wants to be connected to it. */
const StopRequest = message({ type: field(1, uint32), peer: field(2, Peer) })
const StopResponse = message({ status: optional(4, uint32) })

type Reservation = typeof Reservation.absent

interface RelayedConnection {
  readonly peers: readonly [string, string]
  /** Whether both peers belonged to known signers when it was made. */
  readonly isKnown: boolean
}

/**
 * Serves as a circuit relay v2 between peers that are directly connected to this node and cannot dial each other. Their
 * traffic is encrypted between them.
 *
 * @param isKnown - whether a peer belongs to a known signer; others have low limits
 */
export async function startRelayServer(
  { host, clock, logger }: HostComponents<'clock' | 'logger'>,
  isKnown: (peerId: string) => boolean,
): Promise<void> {
  const connections = new Set<RelayedConnection>()
  const requests = new TokenBuckets<string>(REQUESTS_OF_ONE)
  const traffic = new TokenBuckets<string>({ ...UNKNOWN_RATE, limit: PAIRS_LIMIT })

  /** The protocols of a peer that belongs to a network of this software; none of others. */
  async function protocolsOf({ remotePeer }: Connection, signal: AbortSignal): Promise<readonly string[]> {
    const { protocols = [] } =
      (await host.services.connectedPeers.waitUntilIdentified(String(remotePeer), signal)) ?? {}
    return protocols.some((protocol) => protocol.startsWith(OUR_PROTOCOLS)) ? protocols : []
  }

  /** Answers a request; resolves when the connection that was asked for has ended. */
  async function serve(stream: Stream, source: Connection): Promise<void> {
    const signal = AbortSignal.timeout(REQUEST_MS)
    const messages = createMessageStream(stream, RELAY_MESSAGE_LIMIT)
    const writeStatus = (status: RelayStatus, reservation?: Reservation): Promise<void> =>
      messages.write(HopResponse.encode({ type: HOP_TYPE.status, reservation, status }), { signal })
    const answer = async (status: RelayStatus, reservation?: Reservation): Promise<void> => {
      await writeStatus(status, reservation)
      await stream.close({ signal })
    }
    const { type, peer } = HopRequest.decode((await messages.read({ signal })).subarray())
    const isMember = source.direct && (await protocolsOf(source, signal)).length > 0
    if (!isMember) return answer(RELAY_STATUS.permissionDenied)
    if (type === HOP_TYPE.reserve) {
      const expire = BigInt(Math.floor((clock.now().wallMs + RESERVATION_MS) / 1_000))
      return answer(RELAY_STATUS.ok, { expire, addresses: host.getMultiaddrs().map((address) => address.bytes) })
    }
    if (type !== HOP_TYPE.connect) return answer(RELAY_STATUS.unexpectedMessage)

    const target = host.getConnections().find(({ direct, status, remotePeer }) => {
      return direct && status === 'open' && equalBytes(remotePeer.toMultihash().bytes, peer.id)
    })
    if (target === undefined) return answer(RELAY_STATUS.noReservation)
    const peers = [source.remotePeer.toString(), target.remotePeer.toString()] as const
    const connection = { peers, isKnown: peers.every(isKnown) }
    if (!requests.take(peers[0], 1, clock.now().monoMs) || !hasRoomFor(connection, [...connections])) {
      return answer(RELAY_STATUS.resourceLimitExceeded)
    }
    connections.add(connection)
    try {
      const speaksRelay = (await protocolsOf(target, signal)).includes(RELAY_V2_STOP_CODEC)
      if (!speaksRelay) return await answer(RELAY_STATUS.noReservation)
      const other = await open(target, source, signal).catch((error: unknown) => {
        logger.debug('a peer cannot be connected to another one', { peer: peers[1], error })
      })
      if (other === undefined) return await answer(RELAY_STATUS.connectionFailed)
      await writeStatus(RELAY_STATUS.ok).catch((error: unknown) => {
        other.abort(toError(error))
        throw error
      })
      // A peer that has just connected is unknown until the status of its signer arrives.
      const limit = traffic.getBucket(peers.toSorted().join(' '), clock.now().monoMs)
      await bridgeStreams(clock, [messages.unwrap(), other], () => (peers.every(isKnown) ? undefined : limit))
    } finally {
      connections.delete(connection)
    }
  }

  const handle = (stream: Stream, source: Connection): Promise<void> =>
    serve(stream, source).catch((error: unknown) => {
      logger.debug('a relay request failed', { peer: source.remotePeer.toString(), error })
      stream.abort(toError(error))
    })
  const limits = { maxInboundStreams: MAX_RELAY_STREAMS, maxOutboundStreams: MAX_RELAY_STREAMS }
  await host.handle(RELAY_V2_HOP_CODEC, handle, limits)
}

/** Asks `target` to accept a connection of `source`. @returns the stream to it */
async function open(target: Connection, source: Connection, signal: AbortSignal): Promise<Stream> {
  const stream = await target.newStream(RELAY_V2_STOP_CODEC, { signal, maxOutboundStreams: MAX_RELAY_STREAMS })
  try {
    const messages = createMessageStream(stream, RELAY_MESSAGE_LIMIT)
    const id = source.remotePeer.toMultihash().bytes
    await messages.write(StopRequest.encode({ type: STOP_CONNECT, peer: { id } }), { signal })
    const { status } = StopResponse.decode((await messages.read({ signal })).subarray())
    if (status === RELAY_STATUS.ok) return messages.unwrap()
    throw new Error(`the peer does not accept the relayed connection: status ${status}`)
  } catch (error) {
    stream.abort(toError(error))
    throw error
  }
}

/** Whether one more connection is within the limits of the relay and of both peers. */
export function hasRoomFor({ peers, isKnown }: RelayedConnection, connections: readonly RelayedConnection[]): boolean {
  const { ofOne, together } = isKnown ? KNOWN_CONNECTIONS : UNKNOWN_CONNECTIONS
  const others = connections.filter((other) => other.isKnown === isKnown)
  const countOf = (peer: string): number => others.filter((other) => other.peers.includes(peer)).length
  return others.length < together && peers.every((peer) => countOf(peer) < ofOne)
}

function toError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error))
}
