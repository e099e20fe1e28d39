import { BinaryReader, BinaryWriter, WireType } from '@bufbuild/protobuf/wire'

/** The bytes are no message of the schema, or hold more than its limits allow. */
export class MalformedMessageError extends Error {
  override readonly name = 'MalformedMessageError'
}

/**
 * What standard protobuf libraries read and nodes of earlier versions do not: they reject it, or of a message field in
 * several parts they take the last one only.
 */
export type EncodingDifference =
  | 'groups'
  | 'numbers of more bytes than they need'
  | 'a bool other than 0 and 1'
  | 'a message field in several parts'

/** How the values of a field are encoded. */
export interface FieldType<T> {
  readonly wireType: WireType
  /** The value when the field is absent. */
  readonly absent: T
  /** @param before - what was read of the same field before */
  readonly read: (input: MessageReader, before: T) => T
  readonly write: (output: BinaryWriter, value: T) => void
}

export interface Field<T> extends FieldType<T> {
  readonly number: number
}

/** A message with a schema. Unknown fields are skipped; fields are written in the order of the schema. */
export interface MessageType<T> extends FieldType<T> {
  encode(this: void, message: T): Uint8Array<ArrayBuffer>
  /**
   * Reads exactly what nodes of every version read, so that the bytes can be forwarded as they are. What is read is a
   * copy: a few bytes do not keep a whole message in memory.
   *
   * @throws {MalformedMessageError}
   */
  decode(this: void, bytes: Uint8Array): T
  /**
   * Reads what standard protobuf libraries read.
   *
   * @throws {MalformedMessageError}
   */
  decodeLeniently(this: void, bytes: Uint8Array): LenientlyDecoded<T>
}

export interface LenientlyDecoded<T> {
  readonly message: T
  /** None when nodes of every version read the message as it was. */
  readonly differences: ReadonlySet<EncodingDifference>
}

/** More messages than fit into a status of 8 KiB; every list has a limit of its own. */
const MAX_NESTED_MESSAGES = 4_096
const SHORT_VARINT_BYTES = 5

/** The bytes of one message. */
class MessageReader extends BinaryReader {
  readonly #bytes: Uint8Array
  /** What all messages in one message share; without `differences` they are errors. */
  readonly #whole: { nested: number; readonly differences: Set<EncodingDifference> | undefined }

  constructor(bytes: Uint8Array, whole: { nested: number; readonly differences: Set<EncodingDifference> | undefined }) {
    super(bytes)
    this.#bytes = bytes
    this.#whole = whole
  }

  get isLenient(): boolean {
    return this.#whole.differences !== undefined
  }

  /** @throws {RangeError} when only what every node reads is allowed */
  allow(difference: EncodingDifference): void {
    if (this.#whole.differences === undefined) throw new RangeError(difference)
    this.#whole.differences.add(difference)
  }

  /** A key, a length or a 32-bit number; further bits are dropped. */
  short(): number {
    const from = this.pos
    const value = this.uint32()
    if (this.pos - from > SHORT_VARINT_BYTES) this.allow('numbers of more bytes than they need')
    return value
  }

  /** The content of a length-delimited field, not copied. */
  content(): Uint8Array {
    const length = this.short()
    const from = this.pos
    if (length > this.len - from) throw new RangeError('truncated')
    this.pos = from + length
    return this.#bytes.subarray(from, this.pos)
  }

  nested(): MessageReader {
    this.#whole.nested += 1
    if (this.#whole.nested > MAX_NESTED_MESSAGES) throw new RangeError('too many messages in one')
    return new MessageReader(this.content(), this.#whole)
  }

  skipField(key: number): void {
    const wireType: WireType = key & 7
    if (key < 8) throw new RangeError('field number 0')
    if (wireType === WireType.StartGroup) this.allow('groups')
    if (wireType === WireType.LengthDelimited) this.content()
    else this.skip(wireType, key >>> 3)
  }
}

export const uint32: FieldType<number> = {
  wireType: WireType.Varint,
  absent: 0,
  read: (input) => input.short(),
  write: (output, value) => output.uint32(value),
}

export const uint64: FieldType<bigint> = {
  wireType: WireType.Varint,
  absent: 0n,
  read: (input) => BigInt(input.uint64()),
  write: (output, value) => output.uint64(value),
}

/** A number beyond the safe integers is read as ±2^53, which is not safe either. */
function toNumber(value: bigint | string): number {
  return Math.max(-(2 ** 53), Math.min(2 ** 53, Number(value)))
}

export const uint64Number: FieldType<number> = {
  wireType: WireType.Varint,
  absent: 0,
  read: (input) => toNumber(input.uint64()),
  write: (output, value) => output.uint64(value),
}

export const sint64Number: FieldType<number> = {
  ...uint64Number,
  read: (input) => toNumber(input.sint64()),
  write: (output, value) => output.sint64(value),
}

export const bool: FieldType<boolean> = {
  wireType: WireType.Varint,
  absent: false,
  read(input) {
    const from = input.pos
    const value = BigInt(input.uint64())
    input.pos = from
    // Nodes drop what is beyond 32 bits here as well.
    const short = input.short()
    if (short > 1 || (input.isLenient && value > 1n)) input.allow('a bool other than 0 and 1')
    return input.isLenient ? value > 0n : short === 1
  },
  write: (output, value) => output.bool(value),
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export const string: FieldType<string> = {
  wireType: WireType.LengthDelimited,
  absent: '',
  read: (input) => utf8.decode(input.content()),
  write: (output, value) => output.string(value),
}

export const bytes: FieldType<Uint8Array> = {
  wireType: WireType.LengthDelimited,
  absent: new Uint8Array(0),
  // `slice` of a Buffer, which is what sockets give, would not copy.
  read: (input) => new Uint8Array(input.content()),
  write: (output, value) => output.bytes(value),
}

/** Values that stand for something else. When `read` throws, the message is malformed. */
export function converted<Wire, T>(
  type: FieldType<Wire>,
  {
    absent,
    read,
    write,
  }: { readonly absent: NoInfer<T>; read(this: void, value: Wire): T; write(this: void, value: NoInfer<T>): Wire },
): FieldType<T> {
  return {
    wireType: type.wireType,
    absent,
    read: (input) => read(type.read(input, type.absent)),
    write: (output, value) => type.write(output, write(value)),
  }
}

/** A field that is always written. */
export function field<T>(number: number, type: FieldType<T>): Field<T> {
  const { wireType, absent, read } = type
  return { number, wireType, absent, read, write: (output, value) => type.write(output.tag(number, wireType), value) }
}

/** A field that is left out when it is 0, false or empty. */
export function sparse<T extends number | boolean | Uint8Array>(number: number, type: FieldType<T>): Field<T> {
  const own = field(number, type)
  const isEmpty = (value: T): boolean => (value instanceof Uint8Array ? value.length === 0 : !value)
  return { ...own, write: (output, value) => void (isEmpty(value) || own.write(output, value)) }
}

/** A field that is left out when it is undefined. */
export function optional<T>(number: number, type: FieldType<T>): Field<T | undefined> {
  const own = field(number, type)
  return {
    ...own,
    absent: undefined,
    read: (input, before = type.absent) => own.read(input, before),
    write: (output, value) => void (value === undefined || own.write(output, value)),
  }
}

/** @param limit - a message with more of them is malformed */
export function repeated<T>(number: number, type: FieldType<T>, limit: number): Field<readonly T[]> {
  const own = field(number, type)
  const absent: readonly T[] = []
  return {
    ...own,
    absent,
    read(input, before) {
      if (before.length >= limit) throw new RangeError(`more than ${limit} of field ${number}`)
      const list = before === absent ? [] : (before as T[])
      list.push(own.read(input, type.absent))
      return list
    },
    write: (output, values) => values.forEach((value) => own.write(output, value)),
  }
}

/** @param fields - in the order in which they are written */
export function message<T extends object>(fields: { readonly [Name in keyof T]: Field<T[Name]> }): MessageType<T> {
  const entries = Object.entries(fields) as [keyof T, Field<T[keyof T]>][]
  const byKey = new Map(entries.map((entry) => [(entry[1].number << 3) | entry[1].wireType, entry]))
  const absent = Object.fromEntries(entries.map(([name, own]) => [name, own.absent])) as T

  function readFields(input: MessageReader, before: T): T {
    const read = { ...before }
    while (input.pos < input.len) {
      const key = input.short()
      const entry = byKey.get(key)
      if (entry === undefined) input.skipField(key)
      else read[entry[0]] = entry[1].read(input, read[entry[0]])
    }
    return read
  }

  function writeFields(output: BinaryWriter, value: T): BinaryWriter {
    for (const [name, own] of entries) own.write(output, value[name])
    return output
  }

  function decode(data: Uint8Array, differences: Set<EncodingDifference> | undefined): T {
    try {
      return readFields(new MessageReader(data, { nested: 0, differences }), absent)
    } catch (cause) {
      throw new MalformedMessageError('malformed message', { cause })
    }
  }

  return {
    wireType: WireType.LengthDelimited,
    absent,
    read(input, before) {
      if (before === absent) return readFields(input.nested(), absent)
      // Standard libraries merge the parts of a message field.
      if (input.isLenient) input.allow('a message field in several parts')
      return readFields(input.nested(), input.isLenient ? before : absent)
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
