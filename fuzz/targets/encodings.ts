import { isDeepStrictEqual } from 'node:util'
import { MalformedMessageError, type MessageType } from '../../src/lib/protobuf.ts'
import { assertRule } from '../target.ts'

const UNKNOWN_FIELD_NUMBER = 15
const WIRE_TYPE_START_GROUP = 3
const WIRE_TYPE_END_GROUP = 4

/** Appends an unknown protobuf group, which standard libraries ignore. The result is valid, but not canonical. */
export function appendUnknownGroup(message: Uint8Array): Uint8Array {
  const startTag = (UNKNOWN_FIELD_NUMBER << 3) | WIRE_TYPE_START_GROUP
  const endTag = (UNKNOWN_FIELD_NUMBER << 3) | WIRE_TYPE_END_GROUP
  // Field 1, with the value 1.
  const content = [0x08, 0x01]
  return Uint8Array.from([...message, startTag, ...content, endTag])
}

/**
 * Decodes the input with the strict and the lenient decoder, and checks the rules that hold for every message type.
 *
 * @returns the strictly decoded message, or undefined if it is malformed
 */
export function decodeAndCheck<T>(input: Uint8Array, type: MessageType<T>): T | undefined {
  const strict = tryDecode(() => type.decode(input))
  const lenient = tryDecode(() => type.decodeLeniently(input))
  if (strict === undefined) return undefined

  assertRule(isDeepStrictEqual(type.decode(type.encode(strict)), strict), 'the message survives a round trip')
  const isCanonical = lenient !== undefined && lenient.differences.size === 0
  if (isCanonical) assertRule(isDeepStrictEqual(lenient.message, strict), 'both decoders agree on a canonical encoding')
  return strict
}

/** Returns undefined if `decode` rejects a malformed message. Any other error is a bug, and is rethrown. */
export function tryDecode<T>(decode: () => T): T | undefined {
  try {
    return decode()
  } catch (error) {
    if (error instanceof MalformedMessageError) return undefined
    throw error
  }
}
