import { field, message, string, uint32 } from '../../lib/protobuf.ts'

/** The version of the messages on all topics that this node speaks. */
export const WIRE_VERSION = 1

/** What every message begins with, that of the sync protocol too. */
export const HEADER = { version: field(1, uint32), network: field(2, string) } as const

const Version = message({ version: HEADER.version })
const Network = message({ network: HEADER.network })

/**
 * The version of a message, 0 when it names none. Later versions may have other limits and fields, so it is checked
 * before anything else is read.
 *
 * @throws {MalformedMessageError} when the bytes are no protobuf at all
 */
export function readMessageVersion(bytes: Uint8Array): number {
  return Version.decodeLeniently(bytes).message.version
}

/** The network that a message names; the message was decoded before. */
export function readMessageNetwork(bytes: Uint8Array): string {
  return Network.decode(bytes).network
}
