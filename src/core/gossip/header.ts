import { field, message, string, uint32 } from '../../lib/protobuf.ts'

/** The wire format version that this node reads and writes on all topics. */
export const WIRE_VERSION = 1

/** The first two protobuf fields of every gossip message and sync message. */
export const HEADER = { version: field(1, uint32), network: field(2, string) } as const

const Version = message({ version: HEADER.version })
const Network = message({ network: HEADER.network })

/**
 * Reads only a message's version, which is 0 if the field is missing. Later versions may have different fields and limits, so
 * the version must be checked before anything else is decoded.
 *
 * @throws {MalformedMessageError} if the bytes are not valid protobuf
 */
export function readMessageVersion(bytes: Uint8Array): number {
  return Version.decodeLeniently(bytes).message.version
}

/** Reads only the network name of a message that is already known to be well formed. */
export function readMessageNetwork(bytes: Uint8Array): string {
  return Network.decode(bytes).network
}
