// Bounds the work of parsing a message about members. A response can have 16 MiB, but only a node that is joining needs that much.

import { InvalidDataError } from '../../lib/errors.ts'
import { type JsonObject, decodeJson } from '../../lib/json.ts'
import type { JsonLimits } from '../../lib/json-limits.ts'
import { splitJsonObject, truncateJsonArray } from '../../lib/split-json.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'

export const MAX_REQUEST_BYTES: number = 1024 * 1024
export const MAX_RESPONSE_BYTES: number = 16 * MAX_REQUEST_BYTES

/** A response that is filled with the shortest possible entries for members has 186,000 containers and 930,000 values. */
const VERSIONS_LIMITS: JsonLimits = { bytes: MAX_RESPONSE_BYTES, containers: 200_000, values: 1_000_000 }
/** The other fields of a response are the same as in its sender's requests. The limit on bytes applies to all of them together. */
const OTHER_FIELD_LIMITS: JsonLimits = { bytes: 2 * MAX_REQUEST_BYTES, containers: 40_000, values: 200_000 }
const OTHER_FIELDS = ['network', 'sender', 'newest', 'changes', 'approvals', 'proposed', 'certificates', 'requests']
/** The most that a version takes as JSON: its settings and pairs, and the entry and signature of each member. */
const VERSION_BYTES = { settings: 4_096, perMember: 512 }

/**
 * Returns how much of a message's `versions` a node parses: enough for its own chain, and for a request full of newer versions. It
 * requests the rest as soon as its chain has grown. Only a node that is still missing its pinned version needs them all in one message.
 */
export function getMaxVersionsBytes(chain: VersionChain, pins: readonly VersionId[]): number {
  const hasPinnedVersions = pins.every((pin) => chain.some(({ id }) => id === pin))
  if (!hasPinnedVersions) return MAX_RESPONSE_BYTES

  let bytes = MAX_REQUEST_BYTES
  for (const { version } of chain) bytes += VERSION_BYTES.settings + version.members.length * VERSION_BYTES.perMember
  return bytes
}

/**
 * Parses the known fields of a message, without checking their contents.
 *
 * @throws if the JSON is malformed, or would cost too much to parse
 */
export function parseMembersJson(bytes: Uint8Array, maxVersionsBytes: number): JsonObject {
  const fields = splitJsonObject(bytes)
  const versions = fields.get('versions')
  if (versions === undefined) throw new InvalidDataError('versions are missing')
  if (bytes.length - versions.length > OTHER_FIELD_LIMITS.bytes)
    throw new InvalidDataError('the pending changes are too long')

  const otherFields = OTHER_FIELDS.map((name) => [name, decodeJson(fields.get(name), OTHER_FIELD_LIMITS)] as const)
  return {
    ...Object.fromEntries(otherFields),
    versions: decodeJson(truncateJsonArray(versions, maxVersionsBytes), VERSIONS_LIMITS),
  }
}
