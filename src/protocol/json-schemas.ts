/** Building blocks for the valibot schemas of untrusted JSON, such as proofs, day files and archive indexes. */
import * as v from 'valibot'
import { type JsonObject, isObject } from '../lib/json.ts'
import { type Hex, isHash } from './hex.ts'
import { type Round, type StatementId, isNonNegativeInteger, isPair, isValidName } from './statement.ts'

export const HashSchema = v.custom<Hex>(isHash)
export const StatementIdSchema = v.custom<StatementId>(isHash)
export const RoundSchema = v.custom<Round>(isNonNegativeInteger)
export const PairSchema = v.custom<string>(isPair)
export const NetworkNameSchema = v.custom<string>(isValidName)

/**
 * Returns the fields of an untrusted JSON value, so that each field can be passed to its own parser. A value that is not an
 * object has no fields.
 */
export function getJsonFields(json: unknown): JsonObject {
  return isObject(json) ? json : {}
}
