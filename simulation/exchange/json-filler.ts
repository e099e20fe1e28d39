import type { PrivateKey } from '../../src/core/keys/keystore.ts'
import type { Random } from '../../src/lib/clock.ts'
import { type JsonObject, decodeJsonObject, isObject } from '../../src/lib/json.ts'
import { encodeUtf8 } from '../../src/lib/text.ts'
import { type Hex, fromHex, toHex } from '../../src/protocol/hex.ts'
import type { Secp256k1 } from '../../src/protocol/signature.ts'
import { Mutator } from '../liar/mutator.ts'
import { attempt } from '../liar/recombiner.ts'
import { drawOne } from '../runtime/random-streams.ts'
import { getSimulatedKey } from '../scenario.ts'
import type { JsonProtocol, UnsignedList } from './json-dialect.ts'

/** No message has a field with this name. */
const UNKNOWN_FIELD = 'padding'
/** Large messages are slow to simulate, so the liar stops filling them once it has added this much in one run. */
const MAX_ADDED_BYTES = 16 * 1024 * 1024
/** The keys from this index on belong to no signer in any scenario. Deriving a key is slow, so long lists repeat some. */
const FIRST_OUTSIDER_INDEX = 1_000
const OUTSIDER_COUNT = 1_024
/** How often to change an entry at random in search of one that has another digest. */
const MAX_CHANGE_ATTEMPTS = 50

type DigestFunction = JsonProtocol['digests'][string]

interface JsonFillerComponents {
  readonly curve: Secp256k1
  readonly random: Random
  /** The liar's key. */
  readonly key: PrivateKey
}

/**
 * Fills a part of JSON messages that no signature covers up to its limit. Each run picks one part: an unsigned list, or an unknown
 * field in every object, which makes the message as long as a stream allows.
 */
export class JsonFiller {
  readonly #protocol: JsonProtocol
  readonly #curve: Secp256k1
  readonly #random: Random
  readonly #key: PrivateKey
  readonly #field: string
  #addedBytes = 0

  constructor(protocol: JsonProtocol, { curve, random, key }: JsonFillerComponents) {
    this.#protocol = protocol
    this.#curve = curve
    this.#random = random
    this.#key = key
    this.#field = drawOne(random, [UNKNOWN_FIELD, ...Object.keys(protocol.unsignedLists)])
  }

  /** Returns the message itself if it is malformed, doesn't contain the list, or would become too long. */
  fill(message: Uint8Array): Uint8Array {
    if (this.#addedBytes >= MAX_ADDED_BYTES) return message
    const filled = attempt(() => {
      const json = decodeJsonObject(message)
      const list = this.#protocol.unsignedLists[this.#field]
      if (list === undefined) this.#addUnknownFields(json)
      else this.#fillList(json, list)
      return encodeJson(json)
    })
    if (filled === undefined) return message

    this.#addedBytes += filled.length - message.length
    return filled.length <= this.#protocol.maxBytes ? filled : message
  }

  #addUnknownFields(message: JsonObject): void {
    const objects = listObjects(message)
    for (const object of objects) Object.assign(object, { [UNKNOWN_FIELD]: '' })
    const freeBytes = this.#protocol.maxBytes - encodeJson(message).length
    const padding = 'x'.repeat(Math.floor(freeBytes / objects.length))
    for (const object of objects) Object.assign(object, { [UNKNOWN_FIELD]: padding })
  }

  /**
   * Fills the list in one of the objects that have it, which is the message itself or one of its entries.
   *
   * @throws if no object has the list
   */
  #fillList(message: JsonObject, { limit, filler }: UnsignedList): void {
    const owners = listObjects(message).filter((object) => Array.isArray(object[this.#field]))
    const owner = drawOne(this.#random, owners)
    const getDigest = this.#findDigestFunction(message, owner)
    if (getDigest !== undefined && this.#random() < 0.5) this.#makeNew(owner, getDigest)

    const items = owner[this.#field] as unknown[]
    const digest = getDigest?.(owner)
    const createItem = (index: number): unknown => {
      if (filler === 'numbers') return Number.MAX_SAFE_INTEGER - index
      if (filler === 'copies' || digest === undefined) return drawOne(this.#random, items)
      return this.#sign(digest, getSimulatedKey(FIRST_OUTSIDER_INDEX + (index % OUTSIDER_COUNT)))
    }
    const added = Array.from({ length: limit - items.length }, (_, index) => createItem(index))
    Object.assign(owner, { [this.#field]: [...items, ...added] })
  }

  /** Changes a signed part of an entry, and signs the result. A node is more likely to store an entry that it doesn't have yet. */
  #makeNew(entry: JsonObject, getDigest: DigestFunction): void {
    const oldDigest = getDigest(entry)
    for (let count = 0; count < MAX_CHANGE_ATTEMPTS; count++) {
      const changed = new Mutator(this.#random).mutate(entry)
      const digest = attempt(() => getDigest(changed))
      if (digest === undefined || digest === oldDigest) continue
      Object.assign(entry, changed, { signatures: [this.#sign(digest, this.#key)] })
      return
    }
  }

  /** Returns undefined unless the object is an entry in one of the message's signed lists. */
  #findDigestFunction(message: JsonObject, object: JsonObject): DigestFunction | undefined {
    for (const [field, getDigest] of Object.entries(this.#protocol.digests)) {
      const entries = message[field]
      if (Array.isArray(entries) && entries.includes(object)) return getDigest
    }
    return undefined
  }

  #sign(digest: Hex, { address, privateKey }: PrivateKey): JsonObject {
    return { signer: address, signature: toHex(this.#curve.sign(fromHex(digest), privateKey.reveal())) }
  }
}

/** Returns all objects in a JSON value, at any depth. */
function listObjects(value: unknown): JsonObject[] {
  if (Array.isArray(value)) return value.flatMap(listObjects)
  return isObject(value) ? [value, ...Object.values(value).flatMap(listObjects)] : []
}

function encodeJson(json: JsonObject): Uint8Array {
  return encodeUtf8(JSON.stringify(json))
}
