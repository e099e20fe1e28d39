// Encodes yamux frames that no real muxer would send. The dialer of a connection uses odd stream ids.

const TYPES = { data: 0, windowUpdate: 1, ping: 2 }
const FLAGS = { none: 0, syn: 1, ack: 2, reset: 8 }

function encodeHeader(type: number, flags: number, streamId: number, length: number): Buffer {
  const header = Buffer.alloc(12)
  header.writeUInt8(type, 1)
  header.writeUInt16BE(flags, 2)
  header.writeUInt32BE(streamId, 4)
  header.writeUInt32BE(length, 8)
  return header
}

export const PING: Buffer = encodeHeader(TYPES.ping, FLAGS.syn, 0, 1)

/** A muxer numbers its pings from 0. */
export function encodePingResponse(pingId: number): Buffer {
  return encodeHeader(TYPES.ping, FLAGS.ack, 0, pingId)
}

export function encodeOpen(streamId: number): Buffer {
  return encodeHeader(TYPES.windowUpdate, FLAGS.syn, streamId, 0)
}

export function encodeOpenAndReset(streamId: number): Buffer {
  return encodeHeader(TYPES.windowUpdate, FLAGS.syn | FLAGS.reset, streamId, 0)
}

export function encodeWindowUpdate(streamId: number, bytes: number): Buffer {
  return encodeHeader(TYPES.windowUpdate, FLAGS.none, streamId, bytes)
}

export function encodeDataHeader(streamId: number, dataBytes: number): Buffer {
  return encodeHeader(TYPES.data, FLAGS.none, streamId, dataBytes)
}

export function encodeData(streamId: number, data: Uint8Array): Buffer {
  return Buffer.concat([encodeDataHeader(streamId, data.length), data])
}

export function repeatFrames(count: number, encode: (index: number) => Uint8Array): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, index) => encode(index)))
}
