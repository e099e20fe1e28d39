// Messages on a stream that are prefixed with their length as an unsigned varint.

import { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { Stream, StreamCloseEvent, StreamMessageEvent } from '@libp2p/interface'
import { InvalidDataLengthError, InvalidDataLengthLengthError, UnexpectedEOFError } from '@libp2p/utils'
import { FrameAssembler } from './frame-assembler.ts'

/** A varint of 4 bytes can express lengths up to 2^28, which is far above every message limit. */
const MAX_PREFIX_BYTES = 4
/** Each byte of a varint has 7 bits of the number, and one that is set if another byte follows. */
const CONTINUATION_BIT = 0x80

interface ReadOptions {
  readonly maxBytes: number
  readonly signal?: AbortSignal
  /** Called with the length of each chunk that arrives. It can throw to stop reading. */
  readonly onChunk?: (bytes: number) => void
}

/** Returns an assembler for the messages of a stream. The frames that it yields include their length prefix. */
export function createMessageAssembler(maxBytes: number): FrameAssembler {
  return new FrameAssembler((start) => {
    const prefix = decodePrefix(start)
    if (prefix === undefined) return undefined
    if (prefix.messageBytes > maxBytes) {
      throw new InvalidDataLengthError(`a message has ${prefix.messageBytes} bytes, and the limit is ${maxBytes}`)
    }
    return prefix.prefixBytes + prefix.messageBytes
  })
}

export function stripLengthPrefix(frame: Uint8Array): Uint8Array {
  return frame.subarray(decodePrefix(frame)?.prefixBytes)
}

/** Reads the only message of a stream, and discards whatever follows it. */
export async function readOnlyMessage(stream: Stream, { maxBytes, signal, onChunk }: ReadOptions): Promise<Uint8Array> {
  signal?.throwIfAborted()
  const assembler = createMessageAssembler(maxBytes)
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()

  function onMessage({ data }: StreamMessageEvent): void {
    try {
      onChunk?.(data.byteLength)
      const [frame] = assembler.push(data)
      if (frame === undefined) return
      resolve(stripLengthPrefix(frame))
    } catch (error) {
      reject(error)
    }
    stream.removeEventListener('message', onMessage)
  }
  // If the stream has failed, the cause follows in the event `close`.
  const onEnd = (): void =>
    queueMicrotask(() => reject(new UnexpectedEOFError('the stream ended before its message was complete')))
  const onClose = ({ error }: StreamCloseEvent): void => {
    if (error !== undefined) reject(error)
  }
  const onAbort = (): void => reject(signal?.reason)

  stream.addEventListener('message', onMessage)
  stream.addEventListener('end', onEnd)
  stream.addEventListener('close', onClose)
  signal?.addEventListener('abort', onAbort)
  if (stream.readableEnded) onEnd()
  try {
    return await promise
  } finally {
    signal?.removeEventListener('abort', onAbort)
    // The promise holds the message, and the stream can stay open for much longer than the caller needs that.
    stream.removeEventListener('message', onMessage)
    stream.removeEventListener('end', onEnd)
    stream.removeEventListener('close', onClose)
    await stream.closeRead()
  }
}

/** Sends the only message of a stream, and closes its writing side as soon as the peer has let all of it through. */
export async function writeOnlyMessage(stream: Stream, message: Uint8Array, signal?: AbortSignal): Promise<void> {
  await sendAndClose(stream, new BinaryWriter().bytes(message).finish(), signal)
}

/** Like {@link writeOnlyMessage}, but sends only the length prefix. */
export async function writeOnlyLength(stream: Stream, length: number): Promise<void> {
  await sendAndClose(stream, new BinaryWriter().uint32(length).finish())
}

async function sendAndClose(stream: Stream, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
  stream.send(bytes)
  // libp2p's `close` never settles if this node aborts the stream while data is still waiting to be sent.
  const failure = Promise.withResolvers<never>()
  stream.addEventListener('close', ({ error }) => {
    if (error !== undefined) failure.reject(error)
  })
  await Promise.race([stream.close(signal && { signal }), failure.promise])
}

/** @returns undefined if the prefix is incomplete */
function decodePrefix(start: Uint8Array): { readonly prefixBytes: number; readonly messageBytes: number } | undefined {
  let messageBytes = 0
  for (const [index, byte] of start.subarray(0, MAX_PREFIX_BYTES).entries()) {
    messageBytes += (byte % CONTINUATION_BIT) * CONTINUATION_BIT ** index
    // libp2p skips only the shortest form of a prefix, so after a longer one it would read other messages than those checked here.
    if (byte === 0 && index > 0) throw new InvalidDataLengthLengthError('the length prefix of a message is padded')
    if (byte < CONTINUATION_BIT) return { prefixBytes: index + 1, messageBytes }
  }
  if (start.length < MAX_PREFIX_BYTES) return undefined
  throw new InvalidDataLengthLengthError('the length prefix of a message is too long')
}
