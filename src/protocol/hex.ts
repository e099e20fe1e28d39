import { InvalidDataError } from '../lib/errors.ts'

/** Bytes as text: `0x` and lower-case hexadecimal digits, the only form used. */
export type Hex = `0x${string}`

/** What stands for no hash. */
export const ZERO_HASH: Hex = `0x${'00'.repeat(32)}`

const DIGITS = '0123456789abcdef'
const DIGIT_CODES = Uint8Array.from(DIGITS, (digit) => digit.charCodeAt(0))
/** Engines limit the number of arguments of a call. */
const MAX_BYTES_PER_CALL = 4_096

/** The text is made at once: one that is joined from many parts takes twice as long until it is compared. */
export function toHex(bytes: Uint8Array): Hex {
  if (bytes.length > MAX_BYTES_PER_CALL) {
    const half = bytes.length >> 1
    return `${toHex(bytes.subarray(0, half))}${toHex(bytes.subarray(half)).slice(2)}`
  }
  // oxlint-disable-next-line unicorn/no-new-array -- one that grows takes a third longer
  const codes = new Array<number>(2 * bytes.length)
  for (let index = 0; index < bytes.length; index++) {
    const byte = bytes[index] as number
    codes[2 * index] = DIGIT_CODES[byte >> 4] as number
    codes[2 * index + 1] = DIGIT_CODES[byte & 15] as number
  }
  return String.fromCharCode(0x30, 0x78, ...codes) as Hex
}

/**
 * The bytes of a lower-case `0x…` text.
 *
 * @throws {InvalidDataError} when the text is anything else
 */
export function fromHex(text: string): Uint8Array {
  const bytes = new Uint8Array(Math.max(1, text.length >> 1) - 1)
  writeHex(text, bytes)
  return bytes
}

/**
 * Writes the bytes of a lower-case `0x…` text to a part of `target`.
 *
 * @throws {InvalidDataError} when the text is anything else, or has not `length` bytes
 */
export function writeHex(text: string, target: Uint8Array, start = 0, length = target.length): void {
  const isComplete = text.length === 2 * length + 2 && text.startsWith('0x')
  const count = isComplete ? length : 0
  let [codes, bytes] = [0, 0]
  for (let index = 0; index < count; index++) {
    const high = text.charCodeAt(2 * index + 2)
    const low = text.charCodeAt(2 * index + 3)
    const byte = (getDigitValue(high) << 4) | getDigitValue(low)
    target[start + index] = byte
    codes |= high | low
    bytes |= byte
  }
  if (!isComplete || codes > 127 || bytes < 0) {
    throw new InvalidDataError('expected 0x and two lower-case hexadecimal digits for each byte')
  }
}

/** The digits by their ASCII codes; -1 for all others. A table, since processors cannot predict which of them are letters. */
const DIGIT_VALUES = Int8Array.from({ length: 128 }, (_, code) => DIGITS.indexOf(String.fromCharCode(code)))

/** Only for codes up to 127: callers check these all at once. */
function getDigitValue(code: number): number {
  return DIGIT_VALUES[code & 127] as number
}

/** Whether a value is the text of 32 bytes. */
export function isHash(value: unknown): value is Hex {
  if (typeof value !== 'string' || value.length !== 66 || !value.startsWith('0x')) return false
  let [codes, digits] = [0, 0]
  for (let index = 2; index < 66; index++) {
    const code = value.charCodeAt(index)
    codes |= code
    digits |= getDigitValue(code)
  }
  return codes <= 127 && digits >= 0
}

/** Writes a whole number from 0 to 2^53 − 1, big-endian, to the eight bytes before `end`. */
export function writeUint64(value: number, target: Uint8Array, end: number): void {
  const [high, low] = [Math.floor(value / 2 ** 32), value >>> 0]
  for (let index = 1; index <= 4; index++) {
    target[end - index] = low >>> (8 * (index - 1))
    target[end - index - 4] = high >>> (8 * (index - 1))
  }
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

export function toBase64(bytes: Uint8Array): string {
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''))
}

/** @throws {InvalidDataError} when the text is no base64 */
export function fromBase64(text: string): Uint8Array {
  try {
    return Uint8Array.from(atob(text), (character) => character.charCodeAt(0))
  } catch (cause) {
    throw new InvalidDataError('it is damaged', { cause })
  }
}
