// Limits for gossipsub's streams. It has options for the bytes that it buffers, but not for the number of pieces, or for how long.

import { RPC } from '@chainsafe/libp2p-gossipsub/message'
import type { Stream } from '@libp2p/interface'
import { reader as createReader } from 'protons-runtime'
import type { Clock } from '../../lib/clock.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { createMessageAssembler, stripLengthPrefix } from '../connection/message-stream.ts'

/** The largest RPC that a peer may send. It has room for all the messages that one IWANT can request. */
export const MAX_RPC_BYTES: number = 4 * 1024 * 1024
/** Gossipsub keeps the chunks of an RPC in a list, and reads that in quadratic time. Honest peers send an RPC in a few frames. */
export const MAX_CHUNKS_PER_RPC = 1_024
/** Without this deadline, peers could slowly fill the memory with RPCs that never end. */
export const RPC_TIMEOUT_MS = 60_000
/** An RPC below this length is too short for a topic or a message id, and one frame could hold 260,000 of them. */
const MIN_USEFUL_RPC_BYTES = 16
/** Some implementations send an empty RPC now and then, for example as a greeting. */
export const MAX_USELESS_RPCS = 256
/** A field begins with two varints, its tag and its length. 5,000 messages, and full lists of ids for all topics, are 35,000 fields. */
const MAX_VARINTS_PER_RPC = 2 * 40_000
/** The RPCs that can wait for a peer that doesn't read them. They are kept in a list too. */
export const MAX_UNSENT_RPCS = 8_192

/** Resets an inbound stream that exceeds a limit. Call this just before gossipsub gets the stream, so that it reads nothing first. */
export function limitInboundRpcs(stream: Stream, clock: Clock): void {
  const assembler = createMessageAssembler(MAX_RPC_BYTES)
  const timeout = new ScheduledTask({ clock }, () => stream.abort(new Error('an RPC took too long to arrive')))
  let chunksOfRpc = 0
  let uselessRpcs = 0

  function countRpc(rpc: Uint8Array): void {
    timeout.cancel()
    chunksOfRpc = 0
    if (rpc.length < MIN_USEFUL_RPC_BYTES) uselessRpcs += 1
    if (uselessRpcs > MAX_USELESS_RPCS) throw new Error('too many RPCs are empty')
    if (rpc.length > MAX_VARINTS_PER_RPC) assertFewFields(stripLengthPrefix(rpc))
  }

  function countIncompleteChunk(): void {
    timeout.runWithin(RPC_TIMEOUT_MS)
    chunksOfRpc += 1
    if (chunksOfRpc > MAX_CHUNKS_PER_RPC) throw new Error('an RPC arrives in too many pieces')
  }

  stream.addEventListener('message', (event) => {
    try {
      for (const rpc of assembler.push(event.data)) countRpc(rpc)
      if (assembler.pendingBytes > 0) countIncompleteChunk()
    } catch (error) {
      // Aborting doesn't keep this chunk from gossipsub if the stream has already closed.
      event.stopImmediatePropagation()
      stream.abort(error as Error)
    }
  })
  stream.addEventListener('close', () => timeout.cancel())
}

/**
 * Gossipsub limits the length of each list, but not how often a field that contains lists is repeated. This counts with gossipsub's own
 * decoder, because any other would read some malformed RPCs differently.
 *
 * @throws if the RPC is malformed, or has too many fields
 */
function assertFewFields(rpc: Uint8Array): void {
  const reader = createReader(rpc)
  const readVarint = reader.uint32.bind(reader)
  let varints = 0
  reader.uint32 = () => {
    varints += 1
    if (varints > MAX_VARINTS_PER_RPC) throw new Error('an RPC has too many fields')
    return readVarint()
  }
  RPC.codec().decode(reader)
}

/** Resets an outbound stream on which too many RPCs are waiting. `repairTopicStreams` then opens a new one. */
export function limitUnsentRpcs(stream: Stream): void {
  const send = stream.send.bind(stream)
  let unsentRpcs = 0
  stream.send = (rpc) => {
    unsentRpcs = stream.writeBufferLength === 0 ? 1 : unsentRpcs + 1
    if (unsentRpcs <= MAX_UNSENT_RPCS) return send(rpc)
    stream.abort(new Error('the peer does not read its gossip'))
    return false
  }
}
