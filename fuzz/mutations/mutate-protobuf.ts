import type { Random } from './random.ts'

/** A protobuf field, parsed without a schema. */
interface Field {
  readonly number: number
  readonly wireType: number
  /** The content of a length-delimited field, or the encoded value of any other. */
  readonly content: Uint8Array
  /** A wrong length to encode instead of the content's real length. */
  readonly claimedLength?: bigint
}

const WIRE_TYPE = { varint: 0, fixed64: 1, lengthDelimited: 2, fixed32: 5 }
const MAX_VARINT_BYTES = 10

/** The probability of mutating a nested message, if there is one. */
const DESCEND_PROBABILITY = 0.6

/** Boundary values of integer types. */
const BOUNDARY_INTEGERS = [
  0n,
  1n,
  127n,
  128n,
  2n ** 31n - 1n,
  2n ** 31n,
  2n ** 32n - 1n,
  2n ** 32n,
  2n ** 53n,
  2n ** 53n + 1n,
  2n ** 63n,
  2n ** 64n - 1n,
] as const

/** Invalid or overlong varints: with trailing zeros, above 64 bits, or unterminated. */
const INVALID_VARINTS = [
  Uint8Array.of(0x81, 0x80, 0x00),
  Uint8Array.of(...Array.from({ length: 9 }, () => 0x80), 0x00),
  Uint8Array.of(...Array.from({ length: 9 }, () => 0xff), 0x7f),
  new Uint8Array(11).fill(0x80),
  new Uint8Array(40).fill(0xff),
] as const

/** @param otherFields - the fields of another valid message */
type Mutation = (fields: readonly Field[], random: Random, otherFields: readonly Field[]) => readonly Field[]

const removeField: Mutation = (fields, random) => fields.toSpliced(random.below(fields.length), 1)

const duplicateField: Mutation = (fields, random) => {
  const index = random.below(fields.length)
  return fields.toSpliced(index, 0, fields[index] as Field)
}

/** Occasionally appends hundreds of copies, to exceed the limits on repeated fields. */
const appendCopies: Mutation = (fields, random) => {
  const count = 1 + random.below(random.chance(0.05) ? 400 : 8)
  const field = fields[random.below(fields.length)] as Field
  return [...fields, ...Array.from({ length: count }, () => field)]
}

const moveField: Mutation = (fields, random) => {
  const index = random.below(fields.length)
  const remaining = fields.toSpliced(index, 1)
  return remaining.toSpliced(random.below(fields.length), 0, fields[index] as Field)
}

/** Inserts a field from the other message, or replaces a field with it. */
const spliceOtherField: Mutation = (fields, random, otherFields) => {
  const otherIndex = random.below(otherFields.length + 1)
  const inserted = otherFields.slice(otherIndex, otherIndex + 1)
  const index = random.below(fields.length + 1)
  const deleteCount = random.below(2)
  return fields.toSpliced(index, deleteCount, ...inserted)
}

/** Creates a mutation that overrides some properties of one random field. */
function overrideField(createOverrides: (random: Random, field: Field) => Partial<Field>): Mutation {
  return (fields, random) => {
    const index = random.below(fields.length)
    const field = fields[index] as Field
    return fields.with(index, { ...field, ...createOverrides(random, field) })
  }
}

const replaceContent = overrideField((random, field) => ({ content: createContent(field, random) }))

/** Each mutation requires at least one field. A mutation that is listed twice is twice as likely. */
const MUTATIONS: readonly [Mutation, ...Mutation[]] = [
  removeField,
  duplicateField,
  appendCopies,
  moveField,
  spliceOtherField,
  // A field number in the range that our messages use.
  overrideField((random) => ({ number: 1 + random.below(12) })),
  // An unusual or invalid field number.
  overrideField((random) => ({ number: random.pick([0, 15, 2047, 2 ** 28]) })),
  // Any of the 8 wire types, including the invalid ones.
  overrideField((random) => ({ wireType: random.below(8) })),
  overrideField((random) => ({ claimedLength: random.pick(BOUNDARY_INTEGERS) })),
  overrideField((random, { content }) => ({ claimedLength: BigInt(content.length + random.below(3)) })),
  replaceContent,
  replaceContent,
]

/**
 * Changes one field, the order of the fields or their count, in a message or in one of its nested messages. The lengths of the
 * enclosing messages are updated, so that a decoder doesn't fail before it reaches the change.
 *
 * @param other - another valid message, from which fields may be copied
 */
export function mutateProtobuf(input: Uint8Array, other: Uint8Array, random: Random): Uint8Array {
  const fields = parseFields(input)
  if (fields === undefined || fields.length === 0) return random.bytes(random.below(40))

  const otherFields = parseFields(other) ?? []
  const [firstNested, ...moreNested] = fields.filter(looksLikeMessage)
  if (firstNested !== undefined && random.chance(DESCEND_PROBABILITY)) {
    const nested = random.pick([firstNested, ...moreNested])
    const otherNested = otherFields.find(({ number }) => number === nested.number)
    const content = mutateProtobuf(nested.content, otherNested?.content ?? other, random)
    return encodeFields(fields.with(fields.indexOf(nested), { ...nested, content }))
  }

  const mutation = random.pick(MUTATIONS)
  return encodeFields(mutation(fields, random, otherFields))
}

function createContent({ wireType, content }: Field, random: Random): Uint8Array {
  if (wireType !== WIRE_TYPE.lengthDelimited) {
    if (random.chance(0.3)) return random.pick(INVALID_VARINTS)
    return encodeVarint(random.pick(BOUNDARY_INTEGERS))
  }
  const withLastBitFlipped = content.map((byte, index) => (index === content.length - 1 ? byte ^ 1 : byte))
  return random.pick([
    new Uint8Array(0),
    content.slice(1),
    content.slice(0, -1),
    new Uint8Array([...content, 0]),
    new Uint8Array([0, ...content]),
    new Uint8Array(content.length),
    new Uint8Array(content.length).fill(0xff),
    random.bytes(content.length),
    random.bytes(random.below(100)),
    new Uint8Array(random.below(5_000)).fill(random.below(256)),
    withLastBitFlipped,
  ])
}

/** Without a schema, a string or a signature can be mistaken for a nested message. That is harmless. */
function looksLikeMessage({ wireType, content }: Field): boolean {
  return wireType === WIRE_TYPE.lengthDelimited && content.length > 1 && parseFields(content) !== undefined
}

/** Returns undefined if the input is not a well-formed message. */
function parseFields(input: Uint8Array): readonly Field[] | undefined {
  const fields: Field[] = []
  let offset = 0
  while (offset < input.length) {
    const tag = readVarint(input, offset)
    if (tag === undefined) return undefined

    // The lowest 3 bits of a tag are the wire type, and the other bits are the field number.
    const wireType = Number(tag.value & 7n)
    const range = findContent(input, tag.end, wireType)
    if (range === undefined || range.end > input.length) return undefined

    fields.push({ number: Number(tag.value >> 3n), wireType, content: input.slice(range.start, range.end) })
    offset = range.end
  }
  return fields
}

/** @param offset - the position after the field's tag */
function findContent(
  input: Uint8Array,
  offset: number,
  wireType: number,
): { readonly start: number; readonly end: number } | undefined {
  if (wireType === WIRE_TYPE.fixed64) return { start: offset, end: offset + 8 }
  if (wireType === WIRE_TYPE.fixed32) return { start: offset, end: offset + 4 }

  const varint = readVarint(input, offset)
  if (varint === undefined) return undefined
  if (wireType === WIRE_TYPE.varint) return { start: offset, end: varint.end }
  if (wireType === WIRE_TYPE.lengthDelimited) return { start: varint.end, end: varint.end + Number(varint.value) }
  return undefined
}

function encodeFields(fields: readonly Field[]): Uint8Array {
  const chunks: Uint8Array[] = []
  for (const { number, wireType, content, claimedLength } of fields) {
    chunks.push(encodeVarint((BigInt(number) << 3n) | BigInt(wireType)))
    if (wireType === WIRE_TYPE.lengthDelimited) chunks.push(encodeVarint(claimedLength ?? BigInt(content.length)))
    chunks.push(content)
  }
  return new Uint8Array(Buffer.concat(chunks))
}

function readVarint(input: Uint8Array, offset: number): { readonly value: bigint; readonly end: number } | undefined {
  let value = 0n
  for (let index = 0; index < MAX_VARINT_BYTES; index++) {
    const byte = input[offset + index]
    if (byte === undefined) return undefined
    value |= BigInt(byte & 0x7f) << BigInt(7 * index)
    if (byte < 0x80) return { value, end: offset + index + 1 }
  }
  return undefined
}

function encodeVarint(value: bigint): Uint8Array {
  const bytes: number[] = []
  let rest = value
  while (rest >= 0x80n) {
    bytes.push(Number(rest & 0x7fn) | 0x80)
    rest >>= 7n
  }
  return Uint8Array.of(...bytes, Number(rest))
}
