import { TableError } from './table.ts'

/**
 * How a text file is encoded. Its raw text has one character for each byte, or for each unit of UTF-16, so that what is not
 * changed is written back exactly, also where the encoding is a guess.
 */
export interface Encoding {
  readonly raw: string
  /** The text of a part of `raw`. */
  decode(raw: string): string
  /** As a part of `raw`. */
  encode(text: string): string
  toBytes(raw: string): Uint8Array<ArrayBuffer>
}

/** @throws {TableError} when it is no text */
export function detectEncoding(bytes: Uint8Array): Encoding {
  const wide = detectUtf16Order(bytes)
  if (wide !== undefined) return createUtf16Encoding(bytes, wide)
  const raw = codeUnitsToString(bytes)
  if (raw.includes('\0')) throw new TableError('it is neither text nor an .xlsx workbook: save it as CSV or .xlsx')
  const name = isUtf8(bytes) ? 'utf-8' : guessLegacyEncoding(raw, bytes)
  const decoder = new TextDecoder(name)
  return {
    raw,
    decode: (part) => (/^[\0-\x7f]*$/.test(part) ? part : decoder.decode(binaryStringToBytes(part))),
    encode: (text) =>
      text.replace(/[^\0-\x7f]+/g, (part) =>
        name === 'utf-8' ? codeUnitsToString(new TextEncoder().encode(part)) : '?',
      ),
    toBytes: binaryStringToBytes,
  }
}

type ByteOrder = 'utf-16le' | 'utf-16be'

/** "Unicode text" of Excel, and what PowerShell writes; also without a byte-order mark. */
function detectUtf16Order(bytes: Uint8Array): ByteOrder | undefined {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be'
  const start = bytes.subarray(0, 1_000)
  const zeros = [0, 1].map((place) => start.filter((byte, index) => byte === 0 && index % 2 === place).length)
  const [high = 0, low = 0] = zeros
  if (low > start.length / 4 && high === 0) return 'utf-16le'
  return high > start.length / 4 && low === 0 ? 'utf-16be' : undefined
}

function createUtf16Encoding(bytes: Uint8Array, order: ByteOrder): Encoding {
  const isLittle = order === 'utf-16le'
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length - (bytes.length % 2))
  const units = Uint16Array.from({ length: view.byteLength / 2 }, (_, index) => view.getUint16(2 * index, isLittle))
  return {
    raw: codeUnitsToString(units),
    decode: (part) => part,
    encode: (text) => text,
    toBytes(raw) {
      const result = new DataView(new ArrayBuffer(2 * raw.length))
      for (let index = 0; index < raw.length; index++) result.setUint16(2 * index, raw.charCodeAt(index), isLittle)
      return new Uint8Array(result.buffer)
    },
  }
}

function isUtf8(bytes: Uint8Array): boolean {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes) !== undefined
  } catch {
    return false
  }
}

/** Excel saves CSV as the code page of its system. Only headings and names depend on it. */
function guessLegacyEncoding(raw: string, bytes: Uint8Array): string {
  const japanese = new TextDecoder('shift_jis').decode(bytes)
  const words = japanese.match(/[\u3040-\u30ff\u4e00-\u9fff]{2,}/g)?.join('').length ?? 0
  // In other languages, a letter with an accent rarely follows another.
  if (2 * words > (japanese.match(/[^\0-\x7f]/g)?.length ?? 0)) return 'shift_jis'
  // Ä, é, è, ö and ü of a Mac are characters that no word contains on Windows.
  return /[a-z][\x8a\x8e\x8f\x9a\x9f]|[\x8a\x8e\x8f\x9a\x9f][a-z]/i.test(raw) ? 'macintosh' : 'windows-1252'
}

/** As many arguments as every engine takes. */
const CHUNK_LENGTH = 8_192

/** A character for each number. */
export function codeUnitsToString(units: Uint8Array | Uint16Array): string {
  const parts: string[] = []
  for (let start = 0; start < units.length; start += CHUNK_LENGTH) {
    parts.push(Reflect.apply(String.fromCharCode, undefined, units.subarray(start, start + CHUNK_LENGTH)) as string)
  }
  return parts.join('')
}

export function binaryStringToBytes(raw: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(raw.length)
  for (let index = 0; index < raw.length; index++) bytes[index] = raw.charCodeAt(index)
  return bytes
}
