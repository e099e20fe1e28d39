import { encodeUtf8 } from '../lib/text.ts'
import { type Hex, toHex, writeUint64, writeHex } from './hex.ts'
import { keccak256 } from './keccak.ts'

/**
 * EIP-712 typed data: what wallets sign.
 *
 * @see https://eips.ethereum.org/EIPS/eip-712
 */

/** Structs by name, with their members in the order in which they are hashed, as wallet libraries take them. */
type StructTypes = Readonly<Record<string, readonly { readonly name: string; readonly type: string }[]>>

/** The members of a text such as `string pair, uint256 price`. */
type MembersOf<Text> = Text extends `${infer First}, ${infer Rest}`
  ? readonly [...MembersOf<First>, ...MembersOf<Rest>]
  : Text extends `${infer Type} ${infer Name}`
    ? readonly [{ readonly name: Name; readonly type: Type }]
    : never

/** Structs by name, each with its members written as in Solidity. */
type StructTexts = Readonly<Record<string, string>>
type TypesOf<Texts extends StructTexts> = { readonly [Name in keyof Texts]: MembersOf<Texts[Name]> }

/** The values of a struct. */
type StructValue<Texts extends StructTexts, Name extends keyof Texts> = {
  readonly [Member in MembersOf<Texts[Name]>[number] as Member['name']]: MemberValue<Texts, Member['type']>
}

type MemberValue<Texts extends StructTexts, Type> = Type extends `${infer Item}[]`
  ? readonly MemberValue<Texts, Item>[]
  : Type extends keyof Texts
    ? StructValue<Texts, Type>
    : Type extends 'string'
      ? string
      : Type extends 'bool'
        ? boolean
        : Type extends 'address' | `bytes${number}`
          ? Hex
          : bigint | number

/** A struct in the domain of a network as wallets and remote signers take it; integers are decimal text. */
export interface TypedData {
  readonly domain: { readonly name: string; readonly version: string; readonly salt: Hex }
  readonly types: StructTypes
  readonly primaryType: string
  readonly message: Readonly<Record<string, unknown>>
}

/** What is signed: its EIP-712 digest, and what that is the digest of, for keys outside this process. */
export interface DataToSign {
  readonly digest: Hex
  readonly typedData: () => TypedData
}

/** A type of what is signed. */
export class Struct<const Texts extends StructTexts, Name extends keyof Texts & string> {
  readonly types: TypesOf<Texts>
  readonly #name: Name
  #hash: ((value: Members) => Uint8Array) | undefined

  /** @param texts - this struct, and those that it refers to. No struct contains itself */
  constructor(name: Name, texts: Texts) {
    const structs = Object.entries(texts).map(([struct, text]) => {
      const members = text.split(', ').map((member) => member.split(' '))
      return [struct, members.map(([type, member]) => ({ name: member, type }))]
    })
    this.types = Object.fromEntries(structs)
    this.#name = name
  }

  /** The struct hash, which is the same in all networks. */
  hash(value: StructValue<Texts, Name>): Uint8Array {
    this.#hash ??= createStructHasher(this.types, this.#name)
    return this.#hash(value)
  }

  /** What is signed in a network: keccak256(0x1901 ‖ domain separator ‖ struct hash). */
  computeDigest(network: string, value: StructValue<Texts, Name>): Hex {
    const preimage = getPreimageBuffer(network)
    preimage.set(this.hash(value), 34)
    return toHex(keccak256(preimage))
  }

  /** What {@link computeDigest} hashes. */
  toTypedData(network: string, value: StructValue<Texts, Name>): TypedData {
    const message = toJsonValue(this.types, this.#name, value) as Members
    return {
      domain: getDomain(network),
      types: { ...DOMAIN_STRUCT.types, ...this.types },
      primaryType: this.#name,
      message,
    }
  }

  getDataToSign(network: string, value: StructValue<Texts, Name>): DataToSign {
    return { digest: this.computeDigest(network, value), typedData: () => this.toTypedData(network, value) }
  }
}

type Members = Readonly<Record<string, unknown>>

export const DOMAIN_STRUCT = /* @__PURE__ */ new Struct('EIP712Domain', {
  EIP712Domain: 'string name, string version, bytes32 salt',
})

/** The domain of a network. Its salt, the keccak256 of the network's name, keeps networks apart. */
export function getDomain(network: string): TypedData['domain'] {
  return { name: 'gossip-price', version: '1', salt: toHex(hashString(network)) }
}

function toJsonValue(types: StructTypes, type: string, value: unknown): unknown {
  if (type.endsWith('[]'))
    return (value as readonly unknown[]).map((item) => toJsonValue(types, type.slice(0, -2), item))
  const members = types[type]?.map((each) => [each.name, toJsonValue(types, each.type, (value as Members)[each.name])])
  if (members !== undefined) return Object.fromEntries(members)
  return typeof value === 'number' || typeof value === 'bigint' ? `${value}` : value
}

/** keccak256 of a text in UTF-8. The same few texts recur in nearly all that is hashed. */
export const hashString: (text: string) => Uint8Array = /* @__PURE__ */ memoizeBounded((text) =>
  keccak256(encodeUtf8(text)),
)

/** What is hashed last for a network: 0x1901, its domain separator, and room for the hash of a struct. */
const getPreimageBuffer = /* @__PURE__ */ memoizeBounded((network) => {
  const preimage = new Uint8Array(66)
  preimage.set([0x19, 0x01])
  preimage.set(DOMAIN_STRUCT.hash(getDomain(network)), 2)
  return preimage
})

/** Peers choose some of the texts, so what is kept is bounded. */
function memoizeBounded(compute: (text: string) => Uint8Array): (text: string) => Uint8Array {
  const known = new Map<string, Uint8Array>()
  return (text) => {
    let result = known.get(text)
    if (result === undefined) {
      result = compute(text)
      if (known.size >= 1_024) known.clear()
      known.set(text, result)
    }
    return result
  }
}

/** The hash function of a struct: keccak256 of the hash of its type, and of 32 bytes for each member. */
function createStructHasher(types: StructTypes, name: string): (value: Members) => Uint8Array {
  const members = (types[name] ?? []).map((member) => ({ name: member.name, write: createWriter(types, member.type) }))
  // It is used again for the next value, since an array of more than 64 bytes takes V8 as long as a quarter of a hash.
  const words = new Uint8Array(32 * (members.length + 1))
  words.set(computeTypeHash(types, name))
  return (value) => {
    words.fill(0, 32)
    members.forEach((member, index) => member.write(value[member.name] as never, words, 32 * (index + 1)))
    return keccak256(words)
  }
}

/** keccak256 of `Name(type member,…)`, followed by the structs that it refers to in the order of their names. */
function computeTypeHash(types: StructTypes, name: string): Uint8Array {
  const encoded = [name, ...new Set(findReferencedStructs(types, name).toSorted())]
    .map((struct) => `${struct}(${(types[struct] ?? []).map((member) => `${member.type} ${member.name}`).join(',')})`)
    .join('')
  return hashString(encoded)
}

function findReferencedStructs(types: StructTypes, name: string): readonly string[] {
  const structs = (types[name] ?? []).map(({ type }) => type.replace('[]', '')).filter((type) => type in types)
  return [...structs, ...structs.flatMap((struct) => findReferencedStructs(types, struct))]
}

/** Writes a value to the 32 bytes from `at` on, which are zeros. */
type Writer = (value: never, target: Uint8Array, at: number) => void

/** Numbers and addresses stand to the right, bytes of a fixed length to the left, and all else is hashed. */
function createWriter(types: StructTypes, type: string): Writer {
  if (type.endsWith('[]')) {
    const write = createWriter(types, type.slice(0, -2))
    return (items: readonly never[], target, at) => {
      const words = new Uint8Array(32 * items.length)
      items.forEach((item, index) => write(item, words, 32 * index))
      target.set(keccak256(words), at)
    }
  }
  if (type === 'address') return (value, target, at) => writeHex(value, target, at + 12, 20)
  if (type.startsWith('bytes')) return (value, target, at) => writeHex(value, target, at, Number(type.slice(5)))
  const hash = type === 'string' ? hashString : type in types ? createStructHasher(types, type) : undefined
  return hash === undefined ? writeInteger : (value, target, at) => target.set(hash(value), at)
}

function writeInteger(value: bigint | number | boolean, target: Uint8Array, at: number): void {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return writeUint64(value, target, at + 32)
  const view = new DataView(target.buffer)
  for (let rest = BigInt.asUintN(256, BigInt(value)), end = at + 32; rest > 0n; end -= 8, rest >>= 64n) {
    view.setBigUint64(end - 8, BigInt.asUintN(64, rest))
  }
}
