// Changes to a protobuf message that don't change its meaning.

import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { WIRE_VERSION } from '../../src/core/gossip/header.ts'
import type { Random } from '../../src/lib/clock.ts'
import { drawOne } from '../runtime/random-streams.ts'
import type { Dialect } from './recombiner.ts'

/** No message has a field with this number. */
const UNKNOWN_FIELD = 1_000
/** The size of that field's tag and length, at most. */
const MAX_FIELD_HEADER_BYTES = 5

const HARMLESS_SUFFIXES = [
  // The version field once more, as a varint of two bytes, which the strict decoder accepts.
  Uint8Array.of(0x08, 0x80 | WIRE_VERSION, 0x00),
  // The same as a varint of six bytes, and an empty group. Only the lenient decoder accepts these.
  Uint8Array.of(0x08, 0x80 | WIRE_VERSION, 0x80, 0x80, 0x80, 0x80, 0x00),
  new BinaryWriter().tag(UNKNOWN_FIELD, WireType.StartGroup).tag(UNKNOWN_FIELD, WireType.EndGroup).finish(),
]

/** @param maxBytes - the size limit of the message's topic or stream */
export function createProtobufDisguises(
  random: Random,
  maxBytes: number,
): Required<Pick<Dialect<unknown>, 'pad' | 'reencode'>> {
  return {
    pad(message) {
      const paddingBytes = maxBytes - message.length - MAX_FIELD_HEADER_BYTES
      if (paddingBytes <= 0) return message
      const header = new BinaryWriter().tag(UNKNOWN_FIELD, WireType.LengthDelimited).uint32(paddingBytes).finish()
      // `concat` fills the rest with zeros.
      return Buffer.concat([message, header], message.length + header.length + paddingBytes)
    },
    reencode: (message) => Buffer.concat([message, drawOne(random, HARMLESS_SUFFIXES)]),
  }
}
