import { setImmediate as nextTurn } from 'node:timers/promises'
import { noise } from '@chainsafe/libp2p-noise'
import { identify } from '@libp2p/identify'
import type { Connection, MessageStream, PeerId, StreamHandler, StreamMuxerFactory } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { getTopicNames } from '../src/core/gossip/topics.ts'
import { encodeStatusMessage } from '../src/p2p/notices/status-message.ts'
import { readOnlyMessage, writeOnlyMessage } from '../src/p2p/connection/message-stream.ts'
import { UNDIALABLE_ADDRESS } from '../test/helpers/p2p/dht-messages.ts'
import { GOSSIPSUB_PROTOCOL, encodeRpc } from '../test/helpers/p2p/duplicate-flood.ts'
import { createAgreedSettings, createNoticeSigner, createStatus } from '../test/helpers/p2p/signed-notices.ts'
import type { TestSigner } from '../test/helpers/protocol/statements.ts'

const MAX_RESPONSE_BYTES = 32 * 1024 * 1024

/** A libp2p peer with one connection, on which it can also send frames that no real muxer would. */
export interface HostilePeer {
  readonly peerId: PeerId
  readonly connection: Connection
  /** Sends bytes below the muxer, in a Noise message of their own. It waits while the node doesn't read. */
  sendRaw(bytes: Uint8Array): Promise<void>
  /** Stops the peer's own muxer from sending and receiving, so that it doesn't get in the way of `sendRaw`. */
  muteMuxer(): void
  request(protocol: string, request: Uint8Array): Promise<Uint8Array>
  /** Sends a status, after which the node knows this peer as the signer's. */
  claimToBe(signer: TestSigner): Promise<void>
  stop(): Promise<void>
}

/** @param handlers - the protocols that the peer serves besides identify and gossip */
export async function connectHostilePeer(
  address: string,
  handlers: Readonly<Record<string, StreamHandler>> = {},
): Promise<HostilePeer> {
  const secured = Promise.withResolvers<{ readonly stream: MessageStream; readonly mute: () => void }>()
  const host = await createLibp2p({
    // The DHT ignores a peer without an address.
    addresses: { announce: [UNDIALABLE_ADDRESS] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [() => createOpenMuxer(secured.resolve)],
    connectionMonitor: { enabled: false },
    services: { identify: identify() },
  })
  await host.handle(GOSSIPSUB_PROTOCOL, (stream) => stream.addEventListener('message', () => undefined))
  for (const [protocol, handler] of Object.entries(handlers)) await host.handle(protocol, handler)
  const connection = await host.dial(multiaddr(address))
  const { stream: below, mute } = await secured.promise

  return {
    peerId: host.peerId,
    connection,
    muteMuxer: mute,

    async sendRaw(bytes) {
      if (!below.send(bytes)) await below.onDrain()
    },

    async request(protocol, request) {
      const stream = await connection.newStream(protocol, { maxOutboundStreams: Infinity })
      const reading = readOnlyMessage(stream, { maxBytes: MAX_RESPONSE_BYTES })
      const [response] = await Promise.all([reading, writeOnlyMessage(stream, request)])
      return response
    },

    async claimToBe(signer) {
      const constants = createAgreedSettings({ network: 'bench' })
      const status = createStatus({ peerId: String(host.peerId), sentAt: Date.now(), sequence: Date.now(), constants })
      const message = encodeStatusMessage(createNoticeSigner(signer).signStatus(status))
      const stream = await connection.newStream(GOSSIPSUB_PROTOCOL)
      stream.send(encodeRpc(getTopicNames('bench').status, message))
    },

    async stop() {
      connection.abort(new Error('the measurement has ended'))
      await nextTurn()
      await host.stop()
    },
  }
}

/** Creates a yamux muxer that reveals the connection below it. */
function createOpenMuxer(
  onConnection: (secured: { readonly stream: MessageStream; readonly mute: () => void }) => void,
): StreamMuxerFactory {
  const factory = yamux({ enableKeepAlive: false })()
  return {
    protocol: factory.protocol,
    createStreamMuxer(stream) {
      const muxer = factory.createStreamMuxer(stream)
      const mute = (): void => void Object.assign(muxer, { send: () => true, onData: () => undefined })
      stream.addEventListener('close', mute)
      onConnection({ stream, mute })
      return muxer
    },
  }
}

export function encodeJson(json: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(json))
}

/** Valid requests of a node that knows nothing. */
export const EMPTY_REQUESTS = {
  days: { network: 'bench', has: [], needs: [], complete: [], announcements: [], incomplete: [] },
  members: { network: 'bench', newest: null, versions: [], changes: [], approvals: [], proposed: [], requests: [] },
}
