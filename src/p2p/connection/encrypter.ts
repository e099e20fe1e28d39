import { type NoiseComponents, noise } from '@chainsafe/libp2p-noise'
import type { ConnectionEncrypter, MessageStream, SecuredConnection } from '@libp2p/interface'
import { type Bytes, ConnectionLayer } from './connection-layer.ts'
import { FrameAssembler } from './frame-assembler.ts'

const LENGTH_PREFIX_BYTES = 2

/** libp2p doesn't tell the muxer whose connection it gets. */
const peerIds = new WeakMap<MessageStream, string>()

/** Creates the Noise encrypter. It gets only whole messages, however small the packets are in which they arrive. */
export function createEncrypter(components: NoiseComponents): ConnectionEncrypter {
  const encrypter = noise()(components)
  return {
    protocol: encrypter.protocol,
    secureInbound: (connection, options) =>
      encrypter.secureInbound(new WholeNoiseMessages(connection), options).then(rememberPeer),
    secureOutbound: (connection, options) =>
      encrypter.secureOutbound(new WholeNoiseMessages(connection), options).then(rememberPeer),
  }
}

/** Returns the id of the peer at the other end of an encrypted connection. */
export function getRemotePeerId(connection: MessageStream): string {
  const peerId = peerIds.get(connection)
  if (peerId === undefined) throw new Error('the connection is not encrypted')
  return peerId
}

function rememberPeer(secured: SecuredConnection): SecuredConnection {
  peerIds.set(secured.connection, secured.remotePeer.toString())
  return secured
}

class WholeNoiseMessages extends ConnectionLayer {
  readonly #assembler = new FrameAssembler(measureNoiseMessage)

  protected receive(data: Bytes): void {
    for (const message of this.#assembler.push(data)) this.onData(message)
  }
}

function measureNoiseMessage([high, low]: Uint8Array): number | undefined {
  if (high === undefined || low === undefined) return undefined
  return LENGTH_PREFIX_BYTES + 256 * high + low
}
