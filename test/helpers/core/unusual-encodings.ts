import type protobuf from 'protobufjs'

/** Draws a whole number from 0 up to `limit`, exclusive. */
export type Draw = (limit: number) => number

interface Chunk {
  readonly field: number
  readonly bytes: Uint8Array
}

const VARINT = 0
const LENGTH_DELIMITED = 2
const START_GROUP = 3
const END_GROUP = 4
/** A field number that no message of this project uses. */
const UNKNOWN = 1_000

/**
 * Encodes a message in a valid but unusual way that every protobuf library can read: unordered fields, overlong
 * varints, overwritten values, split messages, and unknown groups.
 *
 * @param value - as returned by `Type.toObject` of protobufjs with `longs: String`
 */
export function encodeUnusually(type: protobuf.Type, value: Readonly<Record<string, unknown>>, draw: Draw): Uint8Array {
  return joinChunks(shuffleChunks(encodeChunks(type, value, draw), draw))
}

function encodeChunks(type: protobuf.Type, value: Readonly<Record<string, unknown>>, draw: Draw): readonly Chunk[] {
  const chunks = type.fieldsArray.flatMap((field) => {
    field.resolve()
    const fieldValue = value[field.name]
    if (fieldValue === undefined) return []
    const values = Array.isArray(fieldValue) ? fieldValue : [fieldValue]
    return values.flatMap((one) => encodeField(field, one, draw))
  })
  const groups = Array.from({ length: draw(3) }, () => ({ field: UNKNOWN, bytes: group(draw, draw(4)) }))
  return [...chunks, ...groups]
}

function encodeField(field: protobuf.Field, value: unknown, draw: Draw): readonly Chunk[] {
  const createChunk = (...parts: readonly Uint8Array[]): Chunk => ({ field: field.id, bytes: Buffer.concat(parts) })
  const { resolvedType } = field
  if (resolvedType !== null && 'fieldsArray' in resolvedType) {
    const inside = shuffleChunks(encodeChunks(resolvedType, value as Record<string, unknown>, draw), draw)
    const cut = field.repeated ? 0 : draw(inside.length + 1)
    const parts = cut === 0 ? [inside] : [inside.slice(0, cut), inside.slice(cut)]
    return parts.map((part) => createChunk(encodeDelimited(field.id, joinChunks(part), draw)))
  }
  if (field.type === 'string' || field.type === 'bytes') {
    const bytes = typeof value === 'string' ? Buffer.from(value) : (value as Uint8Array)
    const replaced =
      field.repeated || draw(4) > 0 ? [] : [createChunk(encodeDelimited(field.id, new Uint8Array(bytes.length), draw))]
    return [...replaced, createChunk(encodeDelimited(field.id, bytes, draw))]
  }
  const replaced = draw(4) > 0 ? [] : [createChunk(encodeKey(field.id, VARINT, draw), encodeVarint(7n, draw))]
  return [
    ...replaced,
    createChunk(encodeKey(field.id, VARINT, draw), encodeVarint(toVarintValue(field.type, value, draw), draw)),
  ]
}

function toVarintValue(type: string, value: unknown, draw: Draw): bigint {
  if (type === 'bool') return value === true ? ([1n, 2n, 128n, 2n ** 63n][draw(4)] ?? 1n) : 0n
  const number = BigInt(value as string | number)
  if (type === 'sint64') return number < 0n ? -2n * number - 1n : 2n * number
  // Bits above 32 are discarded.
  return type === 'uint32' && draw(4) === 0 ? number + 2n ** 40n : number
}

function group(draw: Draw, depth: number): Uint8Array {
  const inside = depth > 0 ? group(draw, depth - 1) : encodeDelimited(3, Buffer.from('text'), draw)
  return Buffer.concat([
    encodeKey(UNKNOWN + depth, START_GROUP, draw),
    inside,
    encodeKey(UNKNOWN + depth, END_GROUP, draw),
  ])
}

function encodeDelimited(field: number, content: Uint8Array, draw: Draw): Uint8Array {
  return Buffer.concat([
    encodeKey(field, LENGTH_DELIMITED, draw),
    encodeVarint(BigInt(content.length), draw, 5),
    content,
  ])
}

/** Some libraries read keys and lengths of at most 5 bytes. */
function encodeKey(field: number, wireType: number, draw: Draw): Uint8Array {
  return encodeVarint(BigInt(field * 8 + wireType), draw, 5)
}

/** A varint, sometimes longer than necessary. */
function encodeVarint(value: bigint, draw: Draw, limit = 10): Uint8Array {
  const bytes: number[] = []
  let rest = value
  do {
    bytes.push(Number(rest & 0x7fn) | 0x80)
    rest >>= 7n
  } while (rest > 0n)
  if (draw(4) === 0) while (bytes.length < limit && draw(3) > 0) bytes.push(0x80)
  bytes.push((bytes.pop() ?? 0) & 0x7f)
  return Uint8Array.from(bytes)
}

/** Shuffles the chunks, but keeps the order within each field. */
function shuffleChunks(chunks: readonly Chunk[], draw: Draw): readonly Chunk[] {
  const lanes = [...Map.groupBy(chunks, ({ field }) => field).values()]
  const out: Chunk[] = []
  while (lanes.length > 0) {
    const at = draw(lanes.length)
    const next = lanes[at]?.shift()
    if (next === undefined) lanes.splice(at, 1)
    else out.push(next)
  }
  return out
}

function joinChunks(chunks: readonly Chunk[]): Uint8Array {
  return Buffer.concat(chunks.map(({ bytes }) => bytes))
}
