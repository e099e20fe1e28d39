import { InvalidDataError } from '../../lib/errors.ts'
import { parseIsoTime } from '../../lib/text.ts'

/**
 * A reader for the ASN.1 encodings of timestamps and certificates (ITU-T X.690). Certificates use DER. The CMS envelope of a
 * timestamp may use BER, so indefinite lengths and chunked octet strings are accepted too.
 *
 * The input is untrusted. Every function throws an `InvalidDataError` if its element is missing or malformed.
 */

export interface Asn1Element {
  readonly tag: number
  /** The whole element, including its tag and length. */
  readonly encoded: Uint8Array
  readonly content: Uint8Array
}

export const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectIdentifier: 0x06,
  utf8String: 0x0c,
  printableString: 0x13,
  teletexString: 0x14,
  ia5String: 0x16,
  bmpString: 0x1e,
  sequence: 0x30,
  set: 0x31,
} as const

// The bits of a tag byte.
const CLASS_MASK = 0xc0
const CONTEXT_SPECIFIC = 0x80
const CONSTRUCTED = 0x20
const TAG_NUMBER_MASK = 0x1f

/**
 * A length byte with this value means that the content runs until an end marker. A higher value, 0x80 + n, means that the next n
 * bytes contain the length.
 */
const INDEFINITE_LENGTH = 0x80
/** Limits the recursion for elements of indefinite length. Real timestamps nest fewer than ten of them. */
const MAX_DEPTH = 32

const TEXT_ENCODINGS: Readonly<Record<number, string>> = {
  [TAG.utf8String]: 'utf-8',
  [TAG.printableString]: 'utf-8',
  [TAG.ia5String]: 'utf-8',
  [TAG.teletexString]: 'latin1',
  [TAG.bmpString]: 'utf-16be',
}

/** Parses the element at the start of `bytes`. */
export function parseElement(bytes: Uint8Array, depth = 0): Asn1Element {
  const [tag, lengthByte] = bytes
  if (tag === undefined || lengthByte === undefined || depth > MAX_DEPTH) throw createCorruptError()

  if (lengthByte === INDEFINITE_LENGTH) {
    if ((tag & CONSTRUCTED) === 0) throw createCorruptError()
    // The content ends with two zero bytes.
    let end = 2 // The content starts after the tag and the length byte.
    while (bytes[end] !== 0 || bytes[end + 1] !== 0) {
      const child = parseElement(bytes.subarray(end), depth + 1)
      end += child.encoded.length
    }
    return { tag, encoded: bytes.subarray(0, end + 2), content: bytes.subarray(2, end) }
  }

  // The tag and the length byte take two bytes. In the long form, they are followed by the actual length.
  let start = 2
  let length = lengthByte
  if (lengthByte > INDEFINITE_LENGTH) {
    start += lengthByte - INDEFINITE_LENGTH
    length = decodeUnsigned(bytes.subarray(2, start))
  }
  const end = start + length
  if (end > bytes.length) throw createCorruptError()
  return { tag, encoded: bytes.subarray(0, end), content: bytes.subarray(start, end) }
}

/** Checks that an element exists and, optionally, that it has the given tag. */
export function requireElement(element: Asn1Element | undefined, tag?: number): Asn1Element {
  if (element === undefined || (tag !== undefined && element.tag !== tag)) throw createCorruptError()
  return element
}

/** Returns the elements inside a sequence, a set or an explicitly tagged field. */
export function readChildren(parent: Asn1Element | undefined): readonly Asn1Element[] {
  const children: Asn1Element[] = []
  let remaining = requireElement(parent).content
  while (remaining.length > 0) {
    const child = parseElement(remaining)
    children.push(child)
    remaining = remaining.subarray(child.encoded.length)
  }
  return children
}

/** Returns the `n` of a field that the RFCs write as `[n]`, or undefined if the element has another kind of tag. */
export function getFieldNumber({ tag }: Asn1Element): number | undefined {
  const isContextSpecific = (tag & CLASS_MASK) === CONTEXT_SPECIFIC
  return isContextSpecific ? tag & TAG_NUMBER_MASK : undefined
}

/** Finds the optional field `[number]`. */
export function findField(fields: readonly Asn1Element[], number: number): Asn1Element | undefined {
  return fields.find((field) => getFieldNumber(field) === number)
}

/** Finds the optional field `[number] EXPLICIT`, and returns the element that it wraps. */
export function findExplicitField(fields: readonly Asn1Element[], number: number): Asn1Element | undefined {
  const field = findField(fields, number)
  return field && parseElement(field.content)
}

export function readBoolean(element: Asn1Element | undefined): boolean {
  return requireElement(element, TAG.boolean).content.some((byte) => byte !== 0)
}

/** Reads a small, non-negative integer. The tag isn't checked, because IMPLICIT fields replace it with their own. */
export function readCount(element: Asn1Element | undefined): number {
  const { content } = requireElement(element)
  const [firstByte] = content
  // An integer is negative if its highest bit is set.
  if (firstByte === undefined || firstByte >= 0x80) throw createCorruptError()
  return decodeUnsigned(content)
}

/** Returns the big-endian bytes of a large positive integer, without leading zeros. */
export function readMagnitude(element: Asn1Element | undefined): Uint8Array {
  const { content } = requireElement(element, TAG.integer)
  return content.subarray(content.findIndex((byte) => byte !== 0))
}

export function readBitString(element: Asn1Element | undefined): Uint8Array {
  // The first byte is the number of unused bits at the end.
  return requireElement(element, TAG.bitString).content.subarray(1)
}

export function readOctetString(element: Asn1Element | undefined): Uint8Array {
  const isChunked = element?.tag === (TAG.octetString | CONSTRUCTED)
  if (!isChunked) return requireElement(element, TAG.octetString).content

  const chunks = readChildren(element).map((chunk) => requireElement(chunk, TAG.octetString).content)
  return Uint8Array.from(chunks.flatMap((chunk) => Array.from(chunk)))
}

/** The longest object identifiers in use contain a UUID, and need about 20 bytes. */
const MAX_OID_BYTES = 128

/** Reads an object identifier in dotted notation, for example `2.5.29.19`. */
export function readOid(element: Asn1Element | undefined): string {
  // Each number, called an arc, is encoded with seven bits per byte. The highest bit is set in all of its bytes but the last.
  const { content } = requireElement(element, TAG.objectIdentifier)
  const isTruncated = (content.at(-1) ?? 0x80) >= 0x80
  if (isTruncated || content.length > MAX_OID_BYTES) throw createCorruptError()

  const arcs: bigint[] = []
  let arc = 0n
  for (const byte of content) {
    arc = arc * 128n + BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    arcs.push(arc)
    arc = 0n
  }

  // The first two arcs are encoded as one number, 40 * first + second. The first arc is at most 2.
  const [combined = 0n, ...rest] = arcs
  const first = combined < 80n ? combined / 40n : 2n
  return [first, combined - 40n * first, ...rest].join('.')
}

/** Returns undefined if the element is not one of the string types that certificates use. */
export function readString({ tag, content }: Asn1Element): string | undefined {
  const encoding = TEXT_ENCODINGS[tag]
  return encoding === undefined ? undefined : new TextDecoder(encoding).decode(content)
}

const TIME_PATTERN =
  /^(?<year>\d\d|\d{4})(?<month>\d\d)(?<day>\d\d)(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)(?:\.(?<fraction>\d+))?Z$/

/** Reads a UTCTime (`261222000703Z`) or a GeneralizedTime (`20261222000703.25Z`) as milliseconds since the Unix epoch. */
export function readTime(element: Asn1Element | undefined): number {
  const text = new TextDecoder().decode(requireElement(element).content)
  const { year = '', month, day, hour, minute, second, fraction = '' } = TIME_PATTERN.exec(text)?.groups ?? {}
  const milliseconds = fraction.padEnd(3, '0').slice(0, 3)
  const timeMs = parseIsoTime(`${expandYear(year)}-${month}-${day}T${hour}:${minute}:${second}.${milliseconds}Z`)
  if (timeMs === undefined) throw new InvalidDataError('it contains a malformed time')
  return timeMs
}

/** Two-digit years range from 1950 to 2049 (RFC 5280, section 4.1.2.5.1). */
function expandYear(year: string): string {
  if (year.length === 4) return year
  return year < '50' ? `20${year}` : `19${year}`
}

function decodeUnsigned(bytes: Uint8Array): number {
  return bytes.reduce((value, byte) => 256 * value + byte, 0)
}

function createCorruptError(): InvalidDataError {
  return new InvalidDataError('it is corrupt')
}
