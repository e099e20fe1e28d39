import { tryParseJson } from './text.ts'

/** A JSON object whose members were not checked. */
export type JsonObject = Readonly<Record<string, unknown>>

export function isObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null
}

export function isStringArray(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === 'string')
}

/** @throws when the bytes are no JSON object in UTF-8 */
export function decodeJsonObject(bytes: Uint8Array): JsonObject {
  const json = tryParseJson(new TextDecoder('utf-8', { fatal: true }).decode(bytes))
  if (!isObject(json)) throw new Error('it is no JSON object')
  return json
}

/** @throws when it is no list of objects, or a longer one */
export function parseObjectArray(list: unknown, limit: number): readonly JsonObject[] {
  if (Array.isArray(list) && list.length <= limit && list.every(isObject)) return list
  throw new Error(`a list is malformed, or has more than ${limit} items`)
}
