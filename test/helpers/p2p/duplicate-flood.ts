import { setTimeout as sleep } from 'node:timers/promises'
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { noise } from '@chainsafe/libp2p-noise'
import { identify } from '@libp2p/identify'
import type { Connection, Stream } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { webSockets } from '@libp2p/websockets'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { type Libp2p, createLibp2p } from 'libp2p'

export const GOSSIPSUB_PROTOCOL = '/meshsub/1.2.0'

/** A message of a future protocol version. A node ignores it without a penalty, and every further copy is a duplicate. */
const IGNORED_MESSAGE = Uint8Array.of(8, 2)
const COPIES_PER_RPC = 1_000
const POLL_MS = 10

/** Starts a libp2p peer without a signing key, which accepts gossip streams but doesn't run gossipsub. The caller stops it. */
export async function startKeylessPeer(): Promise<Libp2p> {
  const host = await createLibp2p({
    transports: [tcp(), webSockets()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionMonitor: { enabled: false },
    services: { identify: identify() },
  })
  await host.handle(GOSSIPSUB_PROTOCOL, (stream) => stream.addEventListener('message', () => undefined))
  return host
}

/** Encodes a length-prefixed gossipsub RPC that contains the same message several times. */
export function encodeRpc(topic: string, data: Uint8Array, copies = 1): Uint8Array {
  const message = new BinaryWriter()
  message.tag(2, WireType.LengthDelimited).bytes(data)
  message.tag(4, WireType.LengthDelimited).string(topic)
  const messageBytes = message.finish()

  const rpc = new BinaryWriter()
  for (let copy = 0; copy < copies; copy++) rpc.tag(2, WireType.LengthDelimited).bytes(messageBytes)
  return new BinaryWriter().bytes(rpc.finish()).finish()
}

/** Sends duplicates to a node on two streams, as fast as the node reads them, and reconnects if necessary. Ends when `signal` aborts. */
export async function floodWithDuplicates(
  peer: Libp2p,
  { address, topic, signal }: { readonly address: string; readonly topic: string; readonly signal: AbortSignal },
): Promise<void> {
  const duplicates = encodeRpc(topic, IGNORED_MESSAGE, COPIES_PER_RPC)

  async function keepSending(stream: Stream): Promise<void> {
    while (!signal.aborted && stream.writeStatus === 'writable') {
      if (stream.writeBufferLength === 0) stream.send(duplicates)
      await sleep(POLL_MS)
    }
  }

  async function flood(connection: Connection): Promise<void> {
    const first = await connection.newStream(GOSSIPSUB_PROTOCOL, { signal })
    // Send one copy first. Copies that arrive while it is being validated would be validated too, and get the peer banned.
    first.send(encodeRpc(topic, IGNORED_MESSAGE))
    const second = await connection.newStream(GOSSIPSUB_PROTOCOL, { signal })
    await Promise.all([first, second].map(keepSending))
  }

  while (!signal.aborted) {
    let connection: Connection | undefined
    try {
      connection = await peer.dial(multiaddr(address), { signal })
      await flood(connection)
    } catch {
      await sleep(POLL_MS)
    }
    connection?.abort(new Error('the flood has ended'))
  }
}
