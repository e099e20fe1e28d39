/**
 * A small implementation of EIP-712, the standard with which Ethereum wallets sign structured data. Everything that a node signs
 * is a {@link Struct}, so any Ethereum library or contract can verify it.
 *
 * @see https://eips.ethereum.org/EIPS/eip-712
 */
import { encodeUtf8 } from '../lib/text.ts'
import { type Hex, toHex, writeHex, writeUint64 } from './hex.ts'
import { keccak256 } from './keccak.ts'

/** Maps struct names to their fields in Solidity syntax, for example `{ Price: 'string pair, uint256 price' }`. */
type StructDefinitions = Readonly<Record<string, string>>

/** Maps struct names to their fields in the order in which they are hashed. Wallet libraries expect this format. */
type StructTypes = Readonly<Record<string, readonly { readonly name: string; readonly type: string }[]>>

type FieldValues = Readonly<Record<string, unknown>>

// The next four types derive a TypeScript type from a definition, so that the compiler checks every value that gets signed.

/** Turns the string type `'string pair, uint256 price'` into a tuple of `{ name, type }`. */
type ParseFields<Definition> = Definition extends `${infer First}, ${infer Rest}`
  ? readonly [...ParseFields<First>, ...ParseFields<Rest>]
  : Definition extends `${infer Type} ${infer Name}`
    ? readonly [{ readonly name: Name; readonly type: Type }]
    : never

type ParseDefinitions<Definitions extends StructDefinitions> = {
  readonly [Name in keyof Definitions]: ParseFields<Definitions[Name]>
}

/** The TypeScript type of an instance of the struct `Name`. */
type StructValue<Definitions extends StructDefinitions, Name extends keyof Definitions> = {
  readonly [Field in ParseFields<Definitions[Name]>[number] as Field['name']]: FieldValue<Definitions, Field['type']>
}

/** The TypeScript type for a Solidity type. */
type FieldValue<Definitions extends StructDefinitions, Type> = Type extends `${infer Item}[]`
  ? readonly FieldValue<Definitions, Item>[]
  : Type extends keyof Definitions
    ? StructValue<Definitions, Type>
    : Type extends 'string'
      ? string
      : Type extends 'bool'
        ? boolean
        : Type extends 'address' | `bytes${number}`
          ? Hex
          : bigint | number

/** The JSON that wallets and remote signers accept for `eth_signTypedData_v4`. Integers are decimal strings. */
export interface TypedData {
  readonly domain: { readonly name: string; readonly version: string; readonly salt: Hex }
  readonly types: StructTypes
  readonly primaryType: string
  readonly message: FieldValues
}

/** A local key signs only the digest. A remote signer needs the typed data, from which it computes the digest itself. */
export interface DataToSign {
  readonly digest: Hex
  readonly typedData: () => TypedData
}

/** EIP-712 encodes every field as one word of this size. */
const WORD_BYTES = 32

/** A digest is the hash of this prefix, the domain separator and the struct hash. */
const DIGEST_PREFIX = [0x19, 0x01]
const STRUCT_HASH_OFFSET = 2 + WORD_BYTES

/** A type of signed message, such as a price statement. It computes the hashes and the typed data of its instances. */
export class Struct<const Definitions extends StructDefinitions, Name extends keyof Definitions & string> {
  readonly types: ParseDefinitions<Definitions>
  readonly #name: Name
  #hasher: ((value: FieldValues) => Uint8Array) | undefined

  /** @param definitions - this struct and all structs that it refers to. Recursive structs are not supported. */
  constructor(name: Name, definitions: Definitions) {
    const entries = Object.entries(definitions).map(([struct, definition]) => [struct, parseDefinition(definition)])
    this.types = Object.fromEntries(entries)
    this.#name = name
  }

  /** Computes the struct hash, which doesn't depend on the network. */
  hash(value: StructValue<Definitions, Name>): Uint8Array {
    this.#hasher ??= createStructHasher(this.types, this.#name)
    return this.#hasher(value)
  }

  /** Computes the digest that signers sign: keccak256(0x1901 ‖ the network's domain separator ‖ struct hash). */
  computeDigest(network: string, value: StructValue<Definitions, Name>): Hex {
    const preimage = getPreimageBuffer(network)
    preimage.set(this.hash(value), STRUCT_HASH_OFFSET)
    return toHex(keccak256(preimage))
  }

  toTypedData(network: string, value: StructValue<Definitions, Name>): TypedData {
    return {
      domain: getDomain(network),
      types: { ...DOMAIN_STRUCT.types, ...this.types },
      primaryType: this.#name,
      message: toJsonValue(this.types, this.#name, value) as FieldValues,
    }
  }

  getDataToSign(network: string, value: StructValue<Definitions, Name>): DataToSign {
    return { digest: this.computeDigest(network, value), typedData: () => this.toTypedData(network, value) }
  }
}

function parseDefinition(definition: string): StructTypes[string] {
  return definition.split(', ').map((field) => {
    const [type = '', name = ''] = field.split(' ')
    return { name, type }
  })
}

export const DOMAIN_STRUCT = /* @__PURE__ */ new Struct('EIP712Domain', {
  EIP712Domain: 'string name, string version, bytes32 salt',
})

/** Returns a network's EIP-712 domain. Its salt is the hash of the network's name, so a signature is valid in only one network. */
export function getDomain(network: string): TypedData['domain'] {
  return { name: 'gossip-price', version: '1', salt: toHex(hashString(network)) }
}

/** Converts integers to decimal strings, and drops any properties that are not fields of the struct. */
function toJsonValue(types: StructTypes, type: string, value: unknown): unknown {
  if (type.endsWith('[]')) {
    const itemType = type.slice(0, -2)
    return (value as readonly unknown[]).map((item) => toJsonValue(types, itemType, item))
  }

  const fields = types[type]
  if (fields !== undefined) {
    const values = value as FieldValues
    return Object.fromEntries(fields.map((field) => [field.name, toJsonValue(types, field.type, values[field.name])]))
  }

  const isInteger = typeof value === 'number' || typeof value === 'bigint'
  return isInteger ? `${value}` : value
}

/** Computes the keccak256 hash of a string in UTF-8. Results are cached, because most messages contain the same few strings. */
export const hashString: (text: string) => Uint8Array = /* @__PURE__ */ memoizeBounded((text) =>
  keccak256(encodeUtf8(text)),
)

/** Returns a reusable buffer that starts with the prefix and a network's domain separator, and has room for a struct hash. */
const getPreimageBuffer = /* @__PURE__ */ memoizeBounded((network) => {
  const preimage = new Uint8Array(STRUCT_HASH_OFFSET + WORD_BYTES)
  preimage.set(DIGEST_PREFIX)
  preimage.set(DOMAIN_STRUCT.hash(getDomain(network)), DIGEST_PREFIX.length)
  return preimage
})

const MAX_CACHE_ENTRIES = 1_024

/** Caches a function's results. The cache is cleared when it is full, because peers control some of the keys. */
function memoizeBounded(compute: (text: string) => Uint8Array): (text: string) => Uint8Array {
  const cache = new Map<string, Uint8Array>()
  return (text) => {
    let result = cache.get(text)
    if (result === undefined) {
      result = compute(text)
      if (cache.size >= MAX_CACHE_ENTRIES) cache.clear()
      cache.set(text, result)
    }
    return result
  }
}

/** Creates EIP-712's `hashStruct` for one struct: the keccak256 hash of its type hash, followed by one word per field. */
function createStructHasher(types: StructTypes, name: string): (value: FieldValues) => Uint8Array {
  const fields = (types[name] ?? []).map((field) => ({ name: field.name, write: createWordWriter(types, field.type) }))
  // The buffer is reused, because allocating a new one for each hash would add about 25% to the time.
  const words = new Uint8Array(WORD_BYTES * (fields.length + 1))
  words.set(computeTypeHash(types, name))

  return (value) => {
    // Clear everything after the type hash.
    words.fill(0, WORD_BYTES)
    fields.forEach((field, index) => field.write(value[field.name] as never, words, WORD_BYTES * (index + 1)))
    return keccak256(words)
  }
}

/** Hashes the struct's signature, followed by the signatures of the structs that it refers to, sorted by name. */
function computeTypeHash(types: StructTypes, name: string): Uint8Array {
  const referencedStructs = new Set(findReferencedStructs(types, name).toSorted())
  const signatures = [name, ...referencedStructs].map((struct) => formatStructSignature(types, struct))
  return hashString(signatures.join(''))
}

/** Returns, for example, `Price(string pair,uint256 price)`. */
function formatStructSignature(types: StructTypes, name: string): string {
  const fields = (types[name] ?? []).map((field) => `${field.type} ${field.name}`)
  return `${name}(${fields.join(',')})`
}

function findReferencedStructs(types: StructTypes, name: string): readonly string[] {
  const fieldTypes = (types[name] ?? []).map(({ type }) => type.replace('[]', ''))
  const structs = fieldTypes.filter((type) => type in types)
  return [...structs, ...structs.flatMap((struct) => findReferencedStructs(types, struct))]
}

/** Encodes a value into the word that starts at `offset`. That word must be all zeros beforehand. */
type WordWriter = (value: never, target: Uint8Array, offset: number) => void

/** Integers and addresses are right-aligned, and fixed-size bytes are left-aligned. Strings, arrays and structs are hashed. */
function createWordWriter(types: StructTypes, type: string): WordWriter {
  if (type.endsWith('[]')) {
    const writeItem = createWordWriter(types, type.slice(0, -2))
    return (items: readonly never[], target, offset) => {
      const words = new Uint8Array(WORD_BYTES * items.length)
      items.forEach((item, index) => writeItem(item, words, WORD_BYTES * index))
      target.set(keccak256(words), offset)
    }
  }
  if (type === 'address') {
    // An address has 20 bytes, which leaves 12 bytes of padding.
    return (value, target, offset) => writeHex(value, target, offset + 12, 20)
  }
  if (type.startsWith('bytes')) {
    const size = Number(type.slice('bytes'.length))
    return (value, target, offset) => writeHex(value, target, offset, size)
  }
  if (type === 'string') {
    return (value, target, offset) => target.set(hashString(value), offset)
  }
  if (type in types) {
    const hashStruct = createStructHasher(types, type)
    return (value, target, offset) => target.set(hashStruct(value), offset)
  }
  return writeInteger
}

/** Writes an integer or a boolean as a big-endian word. Negative numbers use two's complement. */
function writeInteger(value: bigint | number | boolean, target: Uint8Array, offset: number): void {
  let end = offset + WORD_BYTES
  // Most integers are round numbers or timestamps, which can be written without the cost of a BigInt.
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) {
    writeUint64(value, target, end)
    return
  }

  const view = new DataView(target.buffer)
  let remaining = BigInt.asUintN(256, BigInt(value))
  while (remaining > 0n) {
    view.setBigUint64(end - 8, BigInt.asUintN(64, remaining))
    end -= 8
    remaining >>= 64n
  }
}
