// Splits JSON into its fields or items without parsing them, so that a long message can be parsed one small piece at a time.
// The pieces are views of the original bytes. Their own syntax is checked only when they are parsed or split.
//
// Nodes send up to 32 MiB about signed days, and a limit on values that admits those messages also admits ones that
// take 500 MB to parse. So each piece has a small limit instead. The byte limit for a response is fixed, because a node
// can't know how many pairs or members its network once had.

import { InvalidDataError } from './errors.ts'
import { decodeJson } from './json.ts'
import type { JsonLimits } from './json-limits.ts'

const QUOTE = '"'.charCodeAt(0)
const BACKSLASH = '\\'.charCodeAt(0)
const COLON = ':'.charCodeAt(0)
const COMMA = ','.charCodeAt(0)
const ARRAY_START = '['.charCodeAt(0)
const ARRAY_END = ']'.charCodeAt(0)
const OBJECT_START = '{'.charCodeAt(0)
const OBJECT_END = '}'.charCodeAt(0)
/** The other whitespace characters all have lower codes. */
const SPACE = ' '.charCodeAt(0)

/** Our messages have about ten fields, and later releases may add more. */
const MAX_FIELDS = 64
const KEY_LIMITS: JsonLimits = { bytes: 1_024, containers: 0, values: 1 }

/** The unparsed values of an object's fields, by key. */
type JsonFields = ReadonlyMap<string, Uint8Array>

/** @throws {InvalidDataError} if the bytes are not an object, or it has too many fields */
export function splitJsonObject(bytes: Uint8Array): JsonFields {
  const fields = new Map<string, Uint8Array>()
  for (const field of splitAtCommas(stripBrackets(bytes, OBJECT_START, OBJECT_END), MAX_FIELDS)) {
    const colon = findSeparator(field, COLON, 0)
    const key = decodeJson(field.subarray(0, colon), KEY_LIMITS)
    const value = trim(field.subarray(colon + 1))
    if (typeof key !== 'string' || value.length === 0) throw new InvalidDataError('a JSON field is malformed')
    fields.set(key, value)
  }
  return fields
}

/** @throws {InvalidDataError} if the bytes are missing or not an array, or when the iteration goes beyond `maxItems` */
export function splitJsonArray(bytes: Uint8Array | undefined, maxItems: number): Generator<Uint8Array> {
  if (bytes === undefined) throw new InvalidDataError('a JSON array is missing')
  return splitAtCommas(stripBrackets(bytes, ARRAY_START, ARRAY_END), maxItems)
}

function stripBrackets(bytes: Uint8Array, opening: number, closing: number): Uint8Array {
  const trimmed = trim(bytes)
  if (trimmed[0] === opening && trimmed.at(-1) === closing) return trim(trimmed.subarray(1, -1))
  throw new InvalidDataError(`expected a JSON ${opening === ARRAY_START ? 'array' : 'object'}`)
}

function* splitAtCommas(content: Uint8Array, maxPieces: number): Generator<Uint8Array> {
  if (content.length === 0) return
  let start = 0
  for (let count = 1; start <= content.length; count++) {
    if (count > maxPieces) throw new InvalidDataError(`expected at most ${maxPieces} JSON items or fields`)
    const end = findSeparator(content, COMMA, start)
    yield content.subarray(start, end)
    start = end + 1
  }
}

/** Returns the index of the next separator that is outside all strings and brackets, or the length if there is none. */
function findSeparator(bytes: Uint8Array, separator: number, start: number): number {
  let depth = 0
  for (let index = start; index < bytes.length; index++) {
    const byte = bytes[index]
    if (byte === QUOTE) index = findClosingQuote(bytes, index)
    else if (byte === ARRAY_START || byte === OBJECT_START) depth += 1
    else if (byte === ARRAY_END || byte === OBJECT_END) depth -= 1
    else if (byte === separator && depth === 0) return index
  }
  if (depth !== 0) throw new InvalidDataError('the JSON has unbalanced brackets')
  return bytes.length
}

function findClosingQuote(bytes: Uint8Array, openingQuote: number): number {
  for (let index = openingQuote + 1; index < bytes.length; index++) {
    const byte = bytes[index]
    if (byte === QUOTE) return index
    if (byte === BACKSLASH) index += 1
  }
  throw new InvalidDataError('the JSON has an unterminated string')
}

function trim(bytes: Uint8Array): Uint8Array {
  let start = 0
  let end = bytes.length
  while (start < end && (bytes[start] as number) <= SPACE) start += 1
  while (end > start && (bytes[end - 1] as number) <= SPACE) end -= 1
  return bytes.subarray(start, end)
}

export function isJsonNull(value: Uint8Array): boolean {
  return value.length === 'null'.length && String.fromCharCode(...value) === 'null'
}
