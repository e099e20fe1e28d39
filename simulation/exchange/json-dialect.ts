import type { Random } from '../../src/lib/clock.ts'
import { type JsonObject, decodeJsonObject, isObject } from '../../src/lib/json.ts'
import type { Address } from '../../src/protocol/address.ts'
import type { Hex } from '../../src/protocol/hex.ts'
import { Recent } from '../liar/recent.ts'
import { type Dialect, attempt } from '../liar/recombiner.ts'
import { drawOne } from '../runtime/random-streams.ts'

const MAX_ITEMS = 256
const REMEMBERED_SIGNED_ITEMS = 64

/** Describes a protocol whose messages are JSON objects with lists of signed entries. It contains no attack. */
export interface JsonProtocol {
  /** A valid message whose lists are empty. */
  readonly emptyMessage: JsonObject
  /** For each list of signed entries, a function that returns the digest of an entry. It may throw if the entry is malformed. */
  readonly digests: Readonly<Record<string, (entry: JsonObject) => Hex>>
  /** Groups of lists whose entries look alike, so that an entry can be moved from one to another. */
  readonly similarLists: readonly (readonly string[])[]
  /** The lists that only make sense as a whole. */
  readonly indivisibleLists: readonly string[]
  /** A list that the entries of other lists refer to. Every message includes the latest one that was received. */
  readonly referencedList?: string
  /** The size limit of a request. */
  readonly maxBytes: number
  /** The lists whose length no signature covers, by their field name in the message or in one of its entries. */
  readonly unsignedLists: Readonly<Record<string, UnsignedList>>
}

export interface UnsignedList {
  /** The most items that a node accepts. */
  readonly limit: number
  /** What the list can be filled with: unused numbers, valid signatures of outsiders, or copies of its items. */
  readonly filler: 'numbers' | 'signatures' | 'copies'
}

export interface JsonSigner {
  readonly address: Address
  sign(digest: Hex): Hex
}

/** A fragment of a message. It has one field, which is a single value, an indivisible list, or a list with one entry. */
export type Fragment = JsonObject

/** Creates the liar's dialect for a JSON protocol. The liar's new items are entries that it has seen, with its own signature. */
export function createJsonDialect(protocol: JsonProtocol, signer: JsonSigner, random: Random): Dialect<Fragment> {
  const { emptyMessage, digests, similarLists, indivisibleLists, referencedList } = protocol
  const signedFragments = new Recent<Fragment>(REMEMBERED_SIGNED_ITEMS)
  let baseMessage = emptyMessage

  function splitField(field: string, value: unknown): Fragment[] {
    if (!Array.isArray(value)) return [{ [field]: value }]
    if (value.length === 0) return []
    return indivisibleLists.includes(field) ? [{ [field]: value }] : value.map((entry) => ({ [field]: [entry] }))
  }

  function decode(bytes: Uint8Array): readonly Fragment[] {
    const { network: _network, ...fields } = decodeJsonObject(bytes)
    const fragments: Fragment[] = []
    for (const [field, value] of Object.entries(fields)) {
      const parts = splitField(field, value)
      fragments.push(...parts)
      if (field in digests) for (const part of parts) signedFragments.add(part)
      if (field === referencedList && parts.length > 0) baseMessage = { ...emptyMessage, [field]: value }
    }
    return fragments
  }

  function encode(fragments: readonly Fragment[]): Uint8Array {
    const message = { ...baseMessage }
    for (const [field, value] of fragments.flatMap((fragment) => Object.entries(fragment))) {
      const earlier = message[field]
      const isAppended = Array.isArray(earlier) && !indivisibleLists.includes(field)
      message[field] = isAppended ? earlier.concat(value) : value
    }
    return new TextEncoder().encode(JSON.stringify(message))
  }

  /** An entry has either a list of `signatures`, to which the liar adds its own, or a single one, which it replaces. */
  function signEntry(entry: JsonObject, digest: Hex): JsonObject {
    const signed = { signer: signer.address, signature: signer.sign(digest) }
    const { signatures } = entry
    if (!Array.isArray(signatures)) return { ...entry, ...signed }

    const others = signatures.filter((other) => !isObject(other) || other['signer'] !== signer.address)
    return { ...entry, signatures: [...others, signed] }
  }

  function sign(fragment: Fragment): Fragment | undefined {
    const [field, entries] = getField(fragment)
    const getDigest = digests[field]
    if (getDigest === undefined || !Array.isArray(entries)) return undefined
    return attempt(() => ({ [field]: entries.map((entry: JsonObject) => signEntry(entry, getDigest(entry))) }))
  }

  function create(): Fragment | undefined {
    const seen = signedFragments.draw(random)
    if (seen === undefined) return undefined
    const [field, entries] = getField(seen)
    const possibleLists = similarLists.find((lists) => lists.includes(field)) ?? [field]
    return sign({ [drawOne(random, possibleLists)]: entries })
  }

  return {
    maxItems: MAX_ITEMS,
    decode,
    encode,
    create,
    sign,
    // These protocols have no penalties, so a malformed item costs the liar nothing.
    isWellFormed: () => true,
    getSubject: (fragment) => JSON.stringify(fragment),
  }
}

function getField(fragment: Fragment): [name: string, value: unknown] {
  return Object.entries(fragment)[0] ?? ['', undefined]
}
