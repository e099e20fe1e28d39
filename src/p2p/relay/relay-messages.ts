// The messages of libp2p's circuit relay v2, with only the fields that a relay needs. A client talks to the relay with the Hop
// protocol, and the relay talks to the target peer with the Stop protocol.
// https://github.com/libp2p/specs/blob/master/relay/circuit-v2.md

import { bytes, field, message, optional, repeated, uint32, uint64 } from '../../lib/protobuf.ts'

/** No valid request or response is anywhere near this size. */
export const MAX_RELAY_MESSAGE_BYTES = 4_096

export const HOP_TYPE = { reserve: 0, connect: 1, status: 2 } as const
export const STOP_TYPE = { connect: 0 } as const

export const RELAY_STATUS = {
  ok: 100,
  resourceLimitExceeded: 201,
  permissionDenied: 202,
  connectionFailed: 203,
  noReservation: 204,
  unexpectedMessage: 401,
} as const

export type RelayStatus = (typeof RELAY_STATUS)[keyof typeof RELAY_STATUS]

/** `id` is the multihash of a peer id. */
const Peer = message({ id: field(1, bytes) })

/** `expire` is a Unix time in seconds, and `addresses` are the relay's multiaddrs in binary form. */
const Reservation = message({ expire: field(1, uint64), addresses: repeated(2, bytes, Infinity) })
/** The decoded form of a reservation. The type is derived from the codec's default value, `absent`. */
export type Reservation = typeof Reservation.absent

/** `peer` is the peer that the client wants to connect to. */
export const HopRequest = message({ type: optional(1, uint32), peer: field(2, Peer) })
export const HopResponse = message({
  type: field(1, uint32),
  reservation: optional(3, Reservation),
  status: field(5, uint32),
})

/** `peer` is the client that wants to connect to the receiver. */
export const StopRequest = message({ type: field(1, uint32), peer: field(2, Peer) })
export const StopResponse = message({ status: optional(4, uint32) })
