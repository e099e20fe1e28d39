// Bounds the work of parsing a message about members. A response can have 16 MiB, but only a node that is joining needs that much.

import { InvalidDataError } from '../../lib/errors.ts'
import { type JsonObject, decodeJson } from '../../lib/json.ts'
import type { JsonLimits } from '../../lib/json-limits.ts'
import { splitJsonArray, splitJsonObject } from '../../lib/split-json.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import type { VersionChain } from '../../protocol/members/version-chain.ts'

export const MAX_REQUEST_BYTES: number = 1024 * 1024
export const MAX_RESPONSE_BYTES: number = 16 * MAX_REQUEST_BYTES

/** Versions are parsed one at a time. With the most members and all of their signatures, one has about 2,000 containers and 8,000 values. */
export const VERSION_LIMITS: JsonLimits = { bytes: MAX_REQUEST_BYTES, containers: 8_192, values: 32_768 }
/** Every version takes more than 256 bytes. */
const MAX_VERSIONS = MAX_RESPONSE_BYTES / 256
/** The other fields of a response are the same as in its sender's requests. The limit on bytes applies to all of them together. */
const OTHER_FIELD_LIMITS: JsonLimits = { bytes: 2 * MAX_REQUEST_BYTES, containers: 40_000, values: 200_000 }
const HEADER_FIELDS = ['network', 'sender', 'newest']
const OTHER_FIELDS = [...HEADER_FIELDS, 'changes', 'approvals', 'proposed', 'certificates', 'requests']
/** The most that a version takes as JSON: its settings and pairs, and the entry and signature of each member. */
const VERSION_BYTES = { settings: 4_096, perMember: 512 }

/** With `only-versions`, the pending changes and the join requests are neither parsed nor held to any limit. */
export type MessageScope = 'all' | 'only-versions'

export interface MembersEnvelope {
  /** The fields of the scope except `versions`. Their contents have not been checked. */
  readonly json: JsonObject
  /** The unparsed JSON of each version, oldest first. */
  readonly versions: readonly Uint8Array[]
}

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

/** @throws if the JSON is malformed, or would cost too much to parse */
export function splitMembersMessage(
  bytes: Uint8Array,
  maxVersionsBytes: number,
  scope: MessageScope = 'all',
): MembersEnvelope {
  const fields = splitJsonObject(bytes)
  const versions = fields.get('versions')
  if (versions === undefined) throw new InvalidDataError('versions are missing')
  if (scope === 'all' && bytes.length - versions.length > OTHER_FIELD_LIMITS.bytes)
    throw new InvalidDataError('the pending changes are too long')

  const names = scope === 'all' ? OTHER_FIELDS : HEADER_FIELDS
  const otherFields = names.map((name) => [name, decodeJson(fields.get(name), OTHER_FIELD_LIMITS)] as const)
  return { json: Object.fromEntries(otherFields), versions: takeFirstVersions(versions, maxVersionsBytes) }
}

function takeFirstVersions(list: Uint8Array, maxBytes: number): readonly Uint8Array[] {
  const versions: Uint8Array[] = []
  let totalBytes = 0
  for (const version of splitJsonArray(list, MAX_VERSIONS)) {
    totalBytes += version.length
    if (totalBytes > maxBytes) break
    versions.push(version)
  }
  return versions
}
