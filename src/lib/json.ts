import { parseJson } from './text.ts'

/** A JSON object whose members were not checked. */
export type Json = Readonly<Record<string, unknown>>

export function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null
}

export function isTextList(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((each) => typeof each === 'string')
}

/** @throws when the bytes are no JSON object in UTF-8 */
export function decodeObject(bytes: Uint8Array): Json {
  const json = parseJson(new TextDecoder('utf-8', { fatal: true }).decode(bytes))
  if (!isObject(json)) throw new Error('it is no JSON object')
  return json
}

/** @throws when it is no list of objects, or a longer one */
export function readObjects(list: unknown, limit: number): readonly Json[] {
  if (Array.isArray(list) && list.length <= limit && list.every(isObject)) return list
  throw new Error(`a list is malformed, or has more than ${limit} items`)
}
