// Limits the messages that libp2p decodes itself. It converts peer ids of any length to base58, also those within addresses, which takes
// quadratic time. It also parses all stored addresses and protocols of a peer again whenever it looks that peer up.
//
// Each message is encoded again with only the fields that a node needs. Checking the original bytes wouldn't be enough, because libp2p's
// decoder ignores wire types, and so finds fields where ours doesn't.

import { BinaryWriter } from '@bufbuild/protobuf/wire'
import { RELAY_V2_STOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { AbortOptions, Stream, StreamMiddleware } from '@libp2p/interface'
import { AbstractStream, type SendResult, lpStream } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import {
  type Field,
  type MessageType,
  bytes,
  converted,
  field,
  message,
  optional,
  repeated,
  uint32,
  uint64,
} from '../../lib/protobuf.ts'
import type { Bytes, FrameAssembler } from '../connection/frame-assembler.ts'
import { createMessageAssembler, stripLengthPrefix } from '../connection/message-stream.ts'
import { MAX_STORED_ADDRESSES } from '../peers/addresses.ts'
import { DHT_PROTOCOL } from '../peers/dht.ts'
import { MAX_RELAY_MESSAGE_BYTES } from '../relay/relay-messages.ts'

const KIB = 1024

export const IDENTIFY_PROTOCOL = '/ipfs/id/1.0.0'
/** A response should list 20 peers. The DHT would store any number, at more than a millisecond each. */
export const MAX_PEERS_PER_RESPONSE = 64
/** A peer id has at most 44 bytes. */
const MAX_ID_BYTES = 64
/** A node supports about a dozen protocols. */
const MAX_PROTOCOLS = 64
/** libp2p reads no more addresses than this from an identify response either. */
const MAX_LISTED_ADDRESSES = 100
/** This leaves room for the longest host name. */
const MAX_ADDRESS_BYTES = 320
/** The protocols in an address: a host and a port, which may be followed by a WebSocket and by a relay. */
const ADDRESS_PROTOCOLS =
  /^(?:ip[46]|dns[46]?) (?:tcp|udp)(?: tls)?(?: sni)?(?: wss?)?(?: http-path)?(?: p2p p2p-circuit)?$/
/** The longest peer id in base58. */
const MAX_ID_LENGTH = 60
const STOP_REQUEST_TIMEOUT_MS = 5_000

/** A peer id, or the key of a search, which libp2p also tries as a peer id. */
const id = converted(bytes, {
  absent: bytes.absent,
  read(value: Uint8Array) {
    if (value.length > MAX_ID_BYTES) throw new RangeError(`an id has ${value.length} bytes`)
    return value
  },
  write: (value) => value,
})

/** Unusable addresses are dropped without an error, because an honest peer may have learned them from somebody else. */
function addressList(number: number): Field<readonly Uint8Array[]> {
  const list = repeated(number, bytes, Infinity)
  return {
    ...list,
    write: (output, addresses) =>
      list.write(
        output,
        selectAddresses(addresses).map((address) => address.bytes),
      ),
  }
}

function selectAddresses(listed: readonly Uint8Array[]): Multiaddr[] {
  const addresses = listed.slice(0, MAX_LISTED_ADDRESSES).flatMap((address) => parseAddress(address) ?? [])
  if (addresses.length <= MAX_STORED_ADDRESSES) return addresses
  // A node lists its network interfaces first and GP_ANNOUNCEADDR last, so the peer store should get both ends of the list.
  const last = addresses.splice(-MAX_STORED_ADDRESSES / 2)
  return addresses.toSpliced(MAX_STORED_ADDRESSES / 2, 0, ...last)
}

function parseAddress(encoded: Uint8Array): Multiaddr | undefined {
  if (encoded.length > MAX_ADDRESS_BYTES) return undefined
  try {
    const components = multiaddr(encoded).getComponents()
    if (components.at(-1)?.name === 'p2p') components.pop()
    const hasKnownForm = ADDRESS_PROTOCOLS.test(components.map(({ name }) => name).join(' '))
    const relayId = components.find(({ name }) => name === 'p2p')?.value ?? ''
    return hasKnownForm && relayId.length <= MAX_ID_LENGTH ? multiaddr(components) : undefined
  } catch {
    return undefined
  }
}

/** https://github.com/libp2p/specs/blob/master/identify/README.md. The signed peer record only repeats the addresses. */
const IdentifyResponse = message({
  publicKey: optional(1, bytes),
  addresses: addressList(2),
  protocols: repeated(3, bytes, MAX_PROTOCOLS),
  agentVersion: optional(6, bytes),
})

/** https://github.com/libp2p/specs/blob/master/kad-dht/README.md#rpc-messages */
const DhtRequest = message({ type: field(1, uint32), key: optional(2, id) })
const DhtPeer = message({ id: field(1, id), addresses: addressList(2) })
const DhtResponse = message({ type: field(1, uint32), closerPeers: repeated(8, DhtPeer, MAX_PEERS_PER_RESPONSE) })

/** https://github.com/libp2p/specs/blob/master/relay/circuit-v2.md */
const StopRequest = message({
  type: optional(1, uint32),
  peer: optional(2, message({ id: field(1, id) })),
  limit: optional(3, message({ seconds: optional(1, uint32), bytes: optional(2, uint64) })),
})

interface MessageFilter {
  readonly maxBytes: number
  /** Returns the bytes to pass on instead of a message, including a length prefix. If it throws, the stream is reset. */
  rewrite(message: Uint8Array): Uint8Array
}

const FILTERS = {
  identifyResponse: createFilter(IdentifyResponse, 8 * KIB),
  dhtRequest: createFilter(DhtRequest, KIB),
  dhtResponse: createFilter(DhtResponse, 32 * KIB),
  stopRequest: createFilter(StopRequest, MAX_RELAY_MESSAGE_BYTES),
}

function createFilter<T>({ encode, decode }: MessageType<T>, maxBytes: number): MessageFilter {
  return { maxBytes, rewrite: (received) => new BinaryWriter().bytes(encode(decode(received))).finish() }
}

/** Stream middleware for identify, the DHT and relays. It passes on the streams of other protocols unchanged. */
export const filterLibp2pMessages: StreamMiddleware = async (stream, connection, next) => {
  if (stream.protocol === RELAY_V2_STOP_CODEC && stream.direction === 'inbound') await filterStopRequest(stream)
  const filter = findFilter(stream)
  next(filter === undefined ? stream : new FilteredStream(stream, filter), connection)
}

function findFilter({ protocol, direction }: Stream): MessageFilter | undefined {
  if (protocol === DHT_PROTOCOL) return direction === 'inbound' ? FILTERS.dhtRequest : FILTERS.dhtResponse
  return protocol === IDENTIFY_PROTOCOL && direction === 'outbound' ? FILTERS.identifyResponse : undefined
}

/** Replaces only the first message, because the rest of the stream is a relayed connection. */
async function filterStopRequest(stream: Stream): Promise<void> {
  const messages = lpStream(stream, { maxDataLength: FILTERS.stopRequest.maxBytes })
  const request = await messages.read({ signal: AbortSignal.timeout(STOP_REQUEST_TIMEOUT_MS) })
  messages.unwrap().unshift(FILTERS.stopRequest.rewrite(request.subarray()))
}

/**
 * Wraps a stream on which two peers take turns to send a length-prefixed message. Its reader gets only whole messages that have passed a
 * filter. Whatever the peer sends out of turn is discarded, because libp2p would handle it all without yielding to the event loop.
 */
class FilteredStream extends AbstractStream {
  readonly #inner: Stream
  readonly #filter: MessageFilter
  /** Undefined while it isn't the peer's turn. */
  #assembler: FrameAssembler | undefined

  constructor(inner: Stream, filter: MessageFilter) {
    super({ id: inner.id, protocol: inner.protocol, direction: inner.direction, log: inner.log })
    this.#inner = inner
    this.#filter = filter
    this.#expectMessage()

    inner.addEventListener('message', ({ data }) => this.#receive(data))
    inner.addEventListener('drain', () => this.safeDispatchEvent('drain'))
    inner.addEventListener('end', () => this.onRemoteCloseWrite())
    inner.addEventListener('close', ({ error }) => {
      // libp2p's timeouts keep a closed stream in memory for several seconds.
      this.#assembler = undefined
      if (error === undefined) this.onTransportClosed()
      else this.onRemoteReset()
    })
    if (inner.readableEnded) this.onRemoteCloseWrite()
  }

  sendData(data: Bytes): SendResult {
    this.#expectMessage()
    return { sentBytes: data.byteLength, canSendMore: this.#inner.send(data) }
  }

  sendReset(error: Error): void {
    this.#inner.abort(error)
  }

  sendPause(): void {
    this.#inner.pause()
  }

  sendResume(): void {
    this.#inner.resume()
  }

  sendCloseWrite(options?: AbortOptions): Promise<void> {
    return this.#inner.close(options)
  }

  sendCloseRead(options?: AbortOptions): Promise<void> {
    return this.#inner.closeRead(options)
  }

  #expectMessage(): void {
    this.#assembler ??= createMessageAssembler(this.#filter.maxBytes)
  }

  #receive(data: Bytes): void {
    try {
      const [frame] = this.#assembler?.push(data) ?? []
      if (frame === undefined) return
      this.#assembler = undefined
      this.onData(this.#filter.rewrite(stripLengthPrefix(frame)))
    } catch (error) {
      this.abort(error as Error)
    }
  }
}
