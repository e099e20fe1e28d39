import { BinaryReader } from '@bufbuild/protobuf/wire'
import type { Stream } from '@libp2p/interface'
import { InvalidDataLengthLengthError, type LengthPrefixedStream, lpStream } from '@libp2p/utils'

/** A varint of 4 bytes can express lengths up to 2^28, which is far above every message limit. */
const MAX_LENGTH_PREFIX_BYTES = 4
/** Extra buffer space for data that arrives in the same chunk as the end of a message. */
const BUFFER_HEADROOM_BYTES = 65_536

/** Wraps a stream to read and write messages that are prefixed with their length as an unsigned varint. */
export function createMessageStream(stream: Stream, maxMessageBytes: number): LengthPrefixedStream<Stream> {
  return lpStream(stream, {
    maxDataLength: maxMessageBytes,
    maxBufferSize: maxMessageBytes + BUFFER_HEADROOM_BYTES,
    lengthDecoder: decodeLength,
  })
}

/**
 * Decodes a length prefix of limited size. The default decoder of `lpStream` would keep reading if a peer sent an endless prefix.
 *
 * @throws {RangeError} if the prefix is incomplete, which tells `lpStream` to read another byte
 */
function decodeLength(received: { subarray(): Uint8Array }): number {
  const prefix = received.subarray()
  if (prefix.length > MAX_LENGTH_PREFIX_BYTES) {
    throw new InvalidDataLengthLengthError('the length prefix of a message is too long')
  }
  return new BinaryReader(prefix).uint32()
}
