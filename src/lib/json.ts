import { InvalidDataError } from './errors.ts'
import { type JsonLimits, assertCheapToParse } from './json-limits.ts'
import { tryParseJson } from './text.ts'

const UTF8_DECODER = /* @__PURE__ */ new TextDecoder('utf-8', { fatal: true })

/** A JSON object whose fields have not been checked. */
export type JsonObject = Readonly<Record<string, unknown>>

/** Arrays count as objects. */
export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null
}

export function isStringArray(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string')
}

/**
 * @param limits - bound the work for untrusted input. See {@link assertCheapToParse}
 * @returns undefined if the bytes are missing
 * @throws if the bytes are not JSON in valid UTF-8, or would cost too much to parse
 */
export function decodeJson(bytes: Uint8Array | undefined, limits?: JsonLimits): unknown {
  if (bytes === undefined) return undefined
  if (bytes.length > (limits?.bytes ?? Infinity)) throw new InvalidDataError('a JSON value is too long')
  const text = UTF8_DECODER.decode(bytes)
  if (limits !== undefined) assertCheapToParse(text, limits)
  const json = tryParseJson(text)
  if (json === undefined) throw new InvalidDataError('the JSON is malformed')
  return json
}

/** Like {@link decodeJson}, but also throws if the value is not an object. */
export function decodeJsonObject(bytes: Uint8Array, limits?: JsonLimits): JsonObject {
  const json = decodeJson(bytes, limits)
  if (!isObject(json)) throw new InvalidDataError('expected a JSON object')
  return json
}

/** @throws if the value is not an array of objects, or has more than `limit` items */
export function parseObjectArray(value: unknown, limit: number): readonly JsonObject[] {
  if (Array.isArray(value) && value.length <= limit && value.every(isObject)) return value
  throw new Error(`expected an array of at most ${limit} objects`)
}
