// A small protobuf codec for the messages that nodes exchange. A schema is an ordinary value, for example
// `message({ version: field(1, uint32), names: repeated(2, string, 16) })`.
//
// It has two decoders. The strict one accepts only what every release of gossip-price accepts, so that a message that passes
// can be forwarded unchanged. The lenient one accepts what standard protobuf libraries accept, and reports the differences.

import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { CodedError } from './errors.ts'

/** The bytes don't match the message's schema, or exceed its limits. */
export class MalformedMessageError extends CodedError<'malformed'> {
  override readonly name = 'MalformedMessageError'

  constructor(options?: ErrorOptions) {
    super('malformed', 'malformed message', options)
  }
}

/**
 * An encoding feature that standard protobuf libraries support and the strict decoder doesn't. The strict decoder rejects the
 * first three. If a nested message is split into several parts, it reads only the last part. These strings appear in logs.
 */
export type EncodingDifference = 'groups' | 'overlong varints' | 'a bool other than 0 and 1' | 'a split nested message'

/** A type as a `.proto` file declares it: the name of a scalar type, or the fields of a message. Tests compare it with those files. */
export type ProtoType =
  | 'uint32'
  | 'uint64'
  | 'sint64'
  | 'bool'
  | 'string'
  | 'bytes'
  | Readonly<Record<string, ProtoField>>

export interface ProtoField {
  readonly number: number
  readonly protoType: ProtoType
  readonly isRepeated?: boolean
}

/** Describes how values of one type are encoded. */
export interface FieldType<T> {
  readonly protoType: ProtoType
  readonly wireType: WireType
  /** The default value, which a field has when it is absent. */
  readonly absent: T
  /** @param previous - the value from earlier occurrences of the same field in this message, or else the default value */
  readonly read: (input: MessageReader, previous: T) => T
  readonly write: (output: BinaryWriter, value: T) => void
}

export interface Field<T> extends FieldType<T>, ProtoField {}

/** The codec for a message. Unknown fields are skipped when decoding, and fields are encoded in the order of the schema. */
export interface MessageType<T> extends FieldType<T> {
  encode(this: void, message: T): Uint8Array<ArrayBuffer>
  /**
   * Decodes a message with the strict decoder. Byte fields are copied, so keeping one doesn't keep the whole input in memory.
   *
   * @throws {MalformedMessageError}
   */
  decode(this: void, bytes: Uint8Array): T
  /**
   * Decodes a message the way standard protobuf libraries do.
   *
   * @throws {MalformedMessageError}
   */
  decodeLeniently(this: void, bytes: Uint8Array): LenientlyDecoded<T>
}

export interface LenientlyDecoded<T> {
  readonly message: T
  /** Empty if the strict decoder would have produced the same message. */
  readonly differences: ReadonlySet<EncodingDifference>
}

/**
 * A limit on the work that one message can cause. No valid status message reaches it, because a status is limited to 8 KiB.
 * Each repeated field also has a limit of its own.
 */
const MAX_NESTED_MESSAGES = 4_096
const MAX_VARINT32_BYTES = 5

/** A field's tag contains the wire type in its lowest bits, and the field number in the others. */
const WIRE_TYPE_BITS = 3
const WIRE_TYPE_MASK = 0b111

/** The state that the readers of a message and of all its nested messages share. */
interface DecodeContext {
  nestedMessages: number
  /** Collects the differences that the lenient decoder finds. It is undefined for the strict decoder. */
  readonly differences: Set<EncodingDifference> | undefined
}

/** Reads the bytes of one message. The decoder converts anything that it throws to a {@link MalformedMessageError}. */
class MessageReader extends BinaryReader {
  readonly #bytes: Uint8Array
  readonly #context: DecodeContext

  constructor(bytes: Uint8Array, context: DecodeContext) {
    super(bytes)
    this.#bytes = bytes
    this.#context = context
  }

  get isLenient(): boolean {
    return this.#context.differences !== undefined
  }

  /** Records the difference in lenient mode, and throws in strict mode. */
  reportDifference(difference: EncodingDifference): void {
    if (this.#context.differences === undefined) throw new RangeError(difference)
    this.#context.differences.add(difference)
  }

  /** Reads a tag, a length or a 32-bit number. Any higher bits are dropped. */
  readVarint32(): number {
    const start = this.pos
    const value = this.uint32()
    if (this.pos - start > MAX_VARINT32_BYTES) this.reportDifference('overlong varints')
    return value
  }

  /** Reads the content of a length-delimited field without copying it. */
  readDelimited(): Uint8Array {
    const length = this.readVarint32()
    const start = this.pos
    if (length > this.len - start) throw new RangeError('truncated field')
    this.pos = start + length
    return this.#bytes.subarray(start, this.pos)
  }

  openNestedMessage(): MessageReader {
    this.#context.nestedMessages += 1
    if (this.#context.nestedMessages > MAX_NESTED_MESSAGES) throw new RangeError('too many nested messages')
    return new MessageReader(this.readDelimited(), this.#context)
  }

  skipField(tag: number): void {
    // oxlint-disable-next-line typescript/no-unsafe-enum-assignment -- `skip` throws for a value that is not a wire type
    const wireType: WireType = tag & WIRE_TYPE_MASK
    const fieldNumber = tag >>> WIRE_TYPE_BITS
    if (fieldNumber === 0) throw new RangeError('invalid field number 0')
    if (wireType === WireType.StartGroup) this.reportDifference('groups')

    if (wireType === WireType.LengthDelimited) this.readDelimited()
    else this.skip(wireType, fieldNumber)
  }
}

export const uint32: FieldType<number> = {
  protoType: 'uint32',
  wireType: WireType.Varint,
  absent: 0,
  read: (input) => input.readVarint32(),
  write: (output, value) => output.uint32(value),
}

export const uint64: FieldType<bigint> = {
  protoType: 'uint64',
  wireType: WireType.Varint,
  absent: 0n,
  read: (input) => BigInt(input.uint64()),
  write: (output, value) => output.uint64(value),
}

/** Clamps to ±2^53, which is just outside the safe integers, so that callers can still detect a value that is too large. */
function toClampedNumber(value: bigint | string): number {
  return Math.max(-(2 ** 53), Math.min(2 ** 53, Number(value)))
}

/** A `uint64` that is decoded as a JavaScript number. */
export const uint64Number: FieldType<number> = {
  protoType: 'uint64',
  wireType: WireType.Varint,
  absent: 0,
  read: (input) => toClampedNumber(input.uint64()),
  write: (output, value) => output.uint64(value),
}

/** A `sint64` that is decoded as a JavaScript number. */
export const sint64Number: FieldType<number> = {
  ...uint64Number,
  protoType: 'sint64',
  read: (input) => toClampedNumber(input.sint64()),
  write: (output, value) => output.sint64(value),
}

export const bool: FieldType<boolean> = {
  protoType: 'bool',
  wireType: WireType.Varint,
  absent: false,
  read(input) {
    // Read the varint twice: standard libraries look at all 64 bits, whereas the strict decoder looks only at the low 32.
    const start = input.pos
    const allBits = BigInt(input.uint64())
    input.pos = start
    const lowBits = input.readVarint32()

    const isOutOfRange = lowBits > 1 || (input.isLenient && allBits > 1n)
    if (isOutOfRange) input.reportDifference('a bool other than 0 and 1')
    return input.isLenient ? allBits > 0n : lowBits === 1
  },
  write: (output, value) => output.bool(value),
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export const string: FieldType<string> = {
  protoType: 'string',
  wireType: WireType.LengthDelimited,
  absent: '',
  read: (input) => utf8.decode(input.readDelimited()),
  write: (output, value) => output.string(value),
}

export const bytes: FieldType<Uint8Array> = {
  protoType: 'bytes',
  wireType: WireType.LengthDelimited,
  absent: new Uint8Array(0),
  // Sockets deliver Buffers, whose `slice` method would not make a copy.
  read: (input) => new Uint8Array(input.readDelimited()),
  write: (output, value) => output.bytes(value),
}

interface Conversion<Encoded, T> {
  readonly absent: NoInfer<T>
  /** If this throws, the message is malformed. */
  read(this: void, value: Encoded): T
  write(this: void, value: NoInfer<T>): Encoded
}

/** Derives a field type that converts values to and from the type in which they are encoded. */
export function converted<Encoded, T>(
  type: FieldType<Encoded>,
  { absent, read, write }: Conversion<Encoded, T>,
): FieldType<T> {
  return {
    protoType: type.protoType,
    wireType: type.wireType,
    absent,
    read: (input) => read(type.read(input, type.absent)),
    write: (output, value) => type.write(output, write(value)),
  }
}

/** Declares a field that is always written, even if it has its default value. */
export function field<T>(number: number, type: FieldType<T>): Field<T> {
  const { protoType, wireType, absent, read } = type
  return {
    number,
    protoType,
    wireType,
    absent,
    read,
    write: (output, value) => type.write(output.tag(number, wireType), value),
  }
}

/** Declares a field that is omitted when it is 0, false or empty. */
export function sparse<T extends number | boolean | Uint8Array>(number: number, type: FieldType<T>): Field<T> {
  const base = field(number, type)
  return {
    ...base,
    write(output, value) {
      const isEmpty = value instanceof Uint8Array ? value.length === 0 : !value
      if (!isEmpty) base.write(output, value)
    },
  }
}

/** Declares a field that is omitted when it is undefined. */
export function optional<T>(number: number, type: FieldType<T>): Field<T | undefined> {
  const base = field(number, type)
  return {
    ...base,
    absent: undefined,
    read: (input, previous = type.absent) => base.read(input, previous),
    write(output, value) {
      if (value !== undefined) base.write(output, value)
    },
  }
}

/** Declares a list. A message with more than `limit` items in it is malformed. */
export function repeated<T>(number: number, type: FieldType<T>, limit: number): Field<readonly T[]> {
  const item = field(number, type)
  const absent: readonly T[] = []
  return {
    ...item,
    isRepeated: true,
    absent,
    read(input, previous) {
      if (previous.length >= limit) throw new RangeError(`field ${number} has more than ${limit} items`)
      // All messages share the default list, so it must never be modified.
      const list = previous === absent ? [] : (previous as T[])
      list.push(item.read(input, type.absent))
      return list
    },
    write(output, values) {
      for (const value of values) item.write(output, value)
    },
  }
}

/** Declares a message. Its fields are encoded in the order in which they are listed. */
export function message<T extends object>(fields: { readonly [Name in keyof T]: Field<T[Name]> }): MessageType<T> {
  const entries = Object.entries(fields) as [keyof T, Field<T[keyof T]>][]
  const fieldsByTag = new Map(entries.map(([name, codec]) => [getTag(codec), { name, codec }]))
  const absent = Object.fromEntries(entries.map(([name, codec]) => [name, codec.absent])) as T

  function readFields(input: MessageReader, initial: T): T {
    const result = { ...initial }
    while (input.pos < input.len) {
      const tag = input.readVarint32()
      const known = fieldsByTag.get(tag)
      if (known === undefined) input.skipField(tag)
      else result[known.name] = known.codec.read(input, result[known.name])
    }
    return result
  }

  function writeFields(output: BinaryWriter, value: T): BinaryWriter {
    for (const [name, codec] of entries) codec.write(output, value[name])
    return output
  }

  function decode(data: Uint8Array, differences: Set<EncodingDifference> | undefined): T {
    try {
      return readFields(new MessageReader(data, { nestedMessages: 0, differences }), absent)
    } catch (cause) {
      throw new MalformedMessageError({ cause })
    }
  }

  return {
    protoType: fields,
    wireType: WireType.LengthDelimited,
    absent,
    read(input, previous) {
      // If a nested message occurs more than once, standard libraries merge the parts. The strict decoder keeps only the last.
      const shouldMerge = input.isLenient && previous !== absent
      if (shouldMerge) input.reportDifference('a split nested message')
      return readFields(input.openNestedMessage(), shouldMerge ? previous : absent)
    },
    write: (output, value) => writeFields(output.fork(), value).join(),
    encode: (value) => writeFields(new BinaryWriter(), value).finish(),
    decode: (data) => decode(data, undefined),
    decodeLeniently(data) {
      const differences = new Set<EncodingDifference>()
      return { message: decode(data, differences), differences }
    },
  }
}

function getTag({ number, wireType }: Pick<Field<unknown>, 'number' | 'wireType'>): number {
  return (number << WIRE_TYPE_BITS) | wireType
}
