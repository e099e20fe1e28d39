/** Conversions between bytes, hexadecimal and base64. The hex functions run for every hash and signature, so they are optimized. */
import { InvalidDataError } from '../lib/errors.ts'

/** Bytes encoded as `0x` followed by lowercase hexadecimal digits. We never accept or produce uppercase digits. */
export type Hex = `0x${string}`

/** The placeholder for a missing hash, for example in signed data, which has no optional fields. */
export const ZERO_HASH: Hex = `0x${'00'.repeat(32)}`

/** The length of a 32-byte hash as a string, including the `0x`. */
const HASH_LENGTH = 66
const MAX_ASCII_CODE = 127
const CHAR_CODE_0 = 0x30
const CHAR_CODE_X = 0x78

const DIGITS = '0123456789abcdef'
/** Maps the value of a digit to its character code. */
const DIGIT_CODES = Uint8Array.from(DIGITS, (digit) => digit.charCodeAt(0))
/**
 * Maps an ASCII code to the value of its digit, or to -1 if it is not a digit. A lookup table is faster than comparisons, because
 * the processor's branch prediction can't guess whether the next digit is a letter.
 */
const DIGIT_VALUES = Int8Array.from({ length: 128 }, (_, code) => DIGITS.indexOf(String.fromCharCode(code)))

/** {@link toHex} passes each character as an argument to `String.fromCharCode`, and engines limit the number of arguments. */
const MAX_BYTES_PER_CALL = 4_096

export function toHex(bytes: Uint8Array): Hex {
  if (bytes.length > MAX_BYTES_PER_CALL) {
    const half = bytes.length >> 1
    return `${toHex(bytes.subarray(0, half))}${toHex(bytes.subarray(half)).slice(2)}`
  }

  // oxlint-disable-next-line unicorn/no-new-array -- growing an empty array takes a third longer
  const codes = new Array<number>(2 * bytes.length)
  for (let index = 0; index < bytes.length; index++) {
    const byte = bytes[index] as number
    codes[2 * index] = DIGIT_CODES[byte >> 4] as number
    codes[2 * index + 1] = DIGIT_CODES[byte & 15] as number
  }
  // Concatenating many short strings would take twice as long, because the result must be flattened before it can be compared.
  return String.fromCharCode(CHAR_CODE_0, CHAR_CODE_X, ...codes) as Hex
}

/** @throws {InvalidDataError} unless the string is `0x` followed by an even number of lowercase hexadecimal digits */
export function fromHex(hex: string): Uint8Array {
  // The first two characters are the prefix.
  const byteCount = Math.max(0, (hex.length >> 1) - 1)
  const bytes = new Uint8Array(byteCount)
  writeHex(hex, bytes)
  return bytes
}

/**
 * Decodes a hex string into `target`, starting at the index `start`.
 *
 * @throws {InvalidDataError} unless the string is lowercase hex and encodes exactly `length` bytes
 */
export function writeHex(hex: string, target: Uint8Array, start = 0, length = target.length): void {
  if (hex.length !== 2 * length + 2 || !hex.startsWith('0x')) throw createInvalidHexError()

  // For speed, the loop has no branches. It combines all character codes and all bytes with OR, and they are checked afterward:
  // a non-ASCII character makes `combinedCodes` too large, and any other invalid digit makes `combinedBytes` negative.
  let combinedCodes = 0
  let combinedBytes = 0
  for (let index = 0; index < length; index++) {
    const high = hex.charCodeAt(2 * index + 2)
    const low = hex.charCodeAt(2 * index + 3)
    const byte = (getDigitValue(high) << 4) | getDigitValue(low)
    target[start + index] = byte
    combinedCodes |= high | low
    combinedBytes |= byte
  }
  if (combinedCodes > MAX_ASCII_CODE || combinedBytes < 0) throw createInvalidHexError()
}

function createInvalidHexError(): InvalidDataError {
  return new InvalidDataError('expected 0x and two lower-case hexadecimal digits for each byte')
}

/** Returns -1 for an ASCII character that is not a digit. The caller must reject character codes outside ASCII. */
function getDigitValue(code: number): number {
  return DIGIT_VALUES[code & MAX_ASCII_CODE] as number
}

/** Returns whether a value is 32 bytes in lowercase hex. */
export function isHash(value: unknown): value is Hex {
  if (typeof value !== 'string' || value.length !== HASH_LENGTH || !value.startsWith('0x')) return false

  // This validates the digits without branches, in the same way as `writeHex`.
  let combinedCodes = 0
  let combinedDigits = 0
  for (let index = 2; index < HASH_LENGTH; index++) {
    const code = value.charCodeAt(index)
    combinedCodes |= code
    combinedDigits |= getDigitValue(code)
  }
  return combinedCodes <= MAX_ASCII_CODE && combinedDigits >= 0
}

/** Writes a non-negative safe integer in big-endian order to the eight bytes that come before the index `end`. */
export function writeUint64(value: number, target: Uint8Array, end: number): void {
  const high = Math.floor(value / 2 ** 32)
  const low = value >>> 0
  for (let index = 0; index < 4; index++) {
    target[end - 1 - index] = low >>> (8 * index)
    target[end - 5 - index] = high >>> (8 * index)
  }
}

export function equalBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true
  if (a.length !== b.length) return false
  for (let index = 0; index < a.length; index++) {
    if (a[index] !== b[index]) return false
  }
  return true
}

export function toBase64(bytes: Uint8Array): string {
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''))
}

/** @throws {InvalidDataError} if the string is not valid base64 */
export function fromBase64(base64: string): Uint8Array {
  try {
    return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0))
  } catch (cause) {
    throw new InvalidDataError('it is not valid base64', { cause })
  }
}
