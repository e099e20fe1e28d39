import { BinaryReader } from '@bufbuild/protobuf/wire'
import type { Stream } from '@libp2p/interface'
import { InvalidDataLengthLengthError, type LengthPrefixedStream, lpStream } from '@libp2p/utils'

/** A length takes no more bytes than this: 2^28 is far beyond every limit. */
const LENGTH_BYTES_LIMIT = 4
/** What may arrive together with the end of a message, bytes. */
const MORE_BYTES = 65_536

/**
 * Reads and writes messages with their length before them, as an unsigned varint.
 *
 * @param limit - the longest message that is read, bytes
 */
export function createMessageStream(stream: Stream, limit: number): LengthPrefixedStream<Stream> {
  return lpStream(stream, { maxDataLength: limit, maxBufferSize: limit + MORE_BYTES, lengthDecoder: readLength })
}

/** By default `lpStream` reads a length without end for as long as a peer sends it. @throws {RangeError} when there are more bytes to come */
function readLength(received: { subarray(): Uint8Array }): number {
  const prefix = received.subarray()
  if (prefix.length > LENGTH_BYTES_LIMIT) throw new InvalidDataLengthLengthError('the length of a message is too long')
  return new BinaryReader(prefix).uint32()
}
