// The layers of a connection, from the socket upwards. Ours are marked with a star, and each explains what libp2p would do without it.
//
//     transport           TCP, a WebSocket, or the stream to a relay
//   * MeteredConnection   holds received bytes until the ReadScheduler releases them, applies GP_NETWORKKEY, and assembles Noise messages
//     Noise               authenticates the peer, and encrypts
//   * YamuxGuard          assembles frames, limits what streams hold, and batches writes
//     yamux               multiplexes streams
//   * stream middleware   limits what libp2p's own protocols read
//     protocols           gossipsub, identify, the DHT, relays, and our requests

import { type NoiseComponents, noise } from '@chainsafe/libp2p-noise'
import type { ConnectionEncrypter, MessageStream, SecuredConnection, Stream, Upgrader } from '@libp2p/interface'
import type { Libp2pOptions } from 'libp2p'
import type { Clock } from '../../lib/clock.ts'
import { limitInboundRpcs, limitUnsentRpcs } from '../gossip/gossip-stream-limits.ts'
import { GOSSIPSUB_PROTOCOL_PREFIX } from '../gossip/gossipsub.ts'
import { resumeStream } from '../gossip/read-throttle.ts'
import type { HostComponents } from '../host-types.ts'
import { filterLibp2pMessages } from '../limits/libp2p-messages.ts'
import { ReadScheduler } from '../limits/read-scheduler.ts'
import { RELAY_PROTOCOLS } from '../limits/stream-limits.ts'
import type { UnknownPeerBudget } from '../limits/unknown-peer-budget.ts'
import { MAX_RELAY_STREAMS } from '../relay/relay-server.ts'
import { asMetered, delayDrainUntilEmpty } from './metered-connection.ts'
import { createMuxer } from './muxer.ts'

const NOISE_PREFIX_BYTES = 2
/**
 * The number of streams that one peer may have open. Other peers can make it open relay streams, both as their relay and to reach them
 * through this node. Those must leave room for the node's own protocols.
 */
const MAX_STREAMS_PER_PEER = 2 * MAX_RELAY_STREAMS + 64

/** By encrypted connection. libp2p doesn't tell the muxer whose connection it gets. */
const peerIds = new WeakMap<MessageStream, string>()

/**
 * Creates the service that puts a `MeteredConnection` on top of every transport's connection. A `connectionProtector` can't do that,
 * because libp2p would report the peer as gone as soon as the transport ends, although its last bytes are still waiting.
 */
export function createMetering(
  clock: Clock,
  budget: UnknownPeerBudget,
): (components: { readonly upgrader: Upgrader }) => ReadScheduler {
  return ({ upgrader }) => {
    const scheduler = new ReadScheduler({ clock }, budget)
    const upgradeInbound = upgrader.upgradeInbound.bind(upgrader)
    const upgradeOutbound = upgrader.upgradeOutbound.bind(upgrader)
    upgrader.upgradeInbound = (raw, options) => scheduler.add(raw, (metered) => upgradeInbound(metered, options))
    upgrader.upgradeOutbound = (raw, options) => scheduler.add(raw, (metered) => upgradeOutbound(metered, options))
    return scheduler
  }
}

/** Noise gets only whole messages, because it takes quadratic time for one that arrives in many small packets. */
export function createNoise(components: NoiseComponents): ConnectionEncrypter {
  const encrypter = noise()(components)
  return {
    protocol: encrypter.protocol,
    secureInbound: (connection, options) => secure(connection, () => encrypter.secureInbound(connection, options)),
    secureOutbound: (connection, options) => secure(connection, () => encrypter.secureOutbound(connection, options)),
  }
}

export function createYamux(clock: Clock): NonNullable<Libp2pOptions['streamMuxers']>[number] {
  return createMuxer({ clock }, { maxInboundStreams: MAX_STREAMS_PER_PEER, getPeerId })
}

export function addStreamMiddleware({ host, clock }: HostComponents<'clock'>): void {
  const { pubsub, unknownPeers } = host.services

  function limitGossipStream(stream: Stream, peerId: string): void {
    if (stream.direction === 'outbound') return limitUnsentRpcs(stream)
    const chargeForNextSlice = (): void => void unknownPeers.chargeWhile(peerId, () => clock.sleep(0))
    pubsub.throttle.watch(peerId, stream, chargeForNextSlice)
    limitInboundRpcs(stream, clock)
  }

  host.use(filterLibp2pMessages)
  host.use((stream, connection, next) => {
    if (RELAY_PROTOCOLS.has(stream.protocol)) prepareRelayStream(stream)
    if (stream.protocol.startsWith(GOSSIPSUB_PROTOCOL_PREFIX))
      limitGossipStream(stream, connection.remotePeer.toString())
    next(stream, connection)
  })
}

function prepareRelayStream(stream: Stream): void {
  delayDrainUntilEmpty(stream)
  // libp2p closes a relayed connection as soon as the peer closes its stream, even if that stream is paused and still holds data.
  stream.addEventListener('remoteCloseWrite', () => resumeStream(stream))
}

async function secure(
  connection: MessageStream,
  runHandshake: () => Promise<SecuredConnection>,
): Promise<SecuredConnection> {
  const metered = asMetered(connection)
  metered.useFrames(measureNoiseMessage)
  const secured = await runHandshake()
  metered.peerId = secured.remotePeer.toString()
  peerIds.set(secured.connection, metered.peerId)
  return secured
}

function measureNoiseMessage([high, low]: Uint8Array): number | undefined {
  if (high === undefined || low === undefined) return undefined
  return NOISE_PREFIX_BYTES + 256 * high + low
}

function getPeerId(connection: MessageStream): string {
  const peerId = peerIds.get(connection)
  if (peerId === undefined) throw new Error('the connection is not encrypted')
  return peerId
}
