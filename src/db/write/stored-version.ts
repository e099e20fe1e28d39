// A member's name is the only text that we store that isn't ASCII. A database with an encoding such as LATIN1 can't store every
// name, not even as a JSON escape sequence. Such names are percent-encoded, and decoded when they are read, because they are signed.

import { unescape } from 'node:querystring'
import { getJsonFields } from '../../protocol/json-schemas.ts'
import type { NetworkVersion } from '../../protocol/members/network-version.ts'

const PRINTABLE_ASCII = /^[ -~]*$/

/** A row of `network_versions` in the format of the HTTP API. It has not been validated. */
export interface VersionRow {
  readonly version: unknown
  readonly signatures: unknown
}

/** Returns the version with only ASCII in it. Members with any other name get the field `encodedName` instead of `name`. */
export function encodeMemberNames(version: NetworkVersion): object {
  const members = version.members.map((member) => {
    const { name, ...otherFields } = member
    return PRINTABLE_ASCII.test(name) ? member : { ...otherFields, encodedName: encodeURIComponent(name) }
  })
  return { ...version, members }
}

/** Reverses {@link encodeMemberNames}. Malformed rows are left for the caller's validation to reject. */
export function decodeMemberNames(row: VersionRow): VersionRow {
  const version = getJsonFields(row.version)
  const { members } = version
  if (!Array.isArray(members)) return row
  return { ...row, version: { ...version, members: members.map(decodeMember) } }
}

function decodeMember(member: unknown): unknown {
  const { encodedName, ...otherFields } = getJsonFields(member)
  // Unlike `decodeURIComponent`, `unescape` doesn't throw on malformed input.
  return typeof encodedName === 'string' ? { ...otherFields, name: unescape(encodedName) } : member
}
