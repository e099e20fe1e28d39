import { isDeepStrictEqual } from 'node:util'
import { MalformedMessageError, type MessageType } from '../src/lib/protobuf.ts'
import { rule } from './target.ts'

/** Appends an unknown group, which standard protobuf libraries ignore. */
export function withGroup(message: Uint8Array): Uint8Array {
  return Uint8Array.from([...message, (15 << 3) | 3, 8, 1, (15 << 3) | 4])
}

/** Checks the rules for all messages. @returns the decoded message; undefined if it is malformed */
export function decodeBothWays<T>(input: Uint8Array, type: MessageType<T>): T | undefined {
  const decoded = readOrRefuse(() => type.decode(input))
  const lenient = readOrRefuse(() => type.decodeLeniently(input))
  if (decoded === undefined) return undefined
  rule(isDeepStrictEqual(type.decode(type.encode(decoded)), decoded), 'decoding the encoded message returns the same')
  if (lenient === undefined || lenient.differences.size > 0) return decoded
  rule(isDeepStrictEqual(lenient.message, decoded), 'both decoders return the same for a canonical encoding')
  return decoded
}

/** The result of `read`; undefined if it rejects a malformed message. */
export function readOrRefuse<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof MalformedMessageError) return undefined
    throw error
  }
}
