import { SpreadsheetError } from './grid.ts'

/**
 * A text file together with its character encoding.
 *
 * The file is split and edited as "raw" text, which has one character for each byte, or for each code unit in UTF-16. Unchanged
 * parts are therefore written back exactly as they were, even if the encoding was guessed wrong.
 */
export interface Encoding {
  /** The whole file as raw text. */
  readonly raw: string
  /** Converts a piece of raw text to a normal string. */
  decode(raw: string): string
  /** Converts a normal string to raw text. In legacy encodings, non-ASCII characters become question marks. */
  encode(text: string): string
  /** Converts raw text to the bytes of a file. */
  toBytes(raw: string): Uint8Array<ArrayBuffer>
}

type Utf16Order = 'utf-16le' | 'utf-16be'

const ONLY_ASCII = /^[\0-\x7f]*$/
const NON_ASCII_RUNS = /[^\0-\x7f]+/g
/** The number of bytes that are examined to detect UTF-16 without a byte order mark. */
const UTF16_SAMPLE_BYTES = 1_000
/** How many code units are passed to `String.fromCharCode` at once. Engines limit the number of arguments in a call. */
const CHUNK_LENGTH = 8_192

/**
 * Detects UTF-8, UTF-16, and the legacy code pages in which Excel saves CSV files.
 *
 * @throws {SpreadsheetError} if the file is not text
 */
export function detectEncoding(bytes: Uint8Array): Encoding {
  const utf16Order = detectUtf16Order(bytes)
  if (utf16Order !== undefined) return createUtf16Encoding(bytes, utf16Order)

  const raw = codeUnitsToString(bytes)
  if (raw.includes('\0')) {
    throw new SpreadsheetError('it is neither a text file nor an .xlsx workbook. Save it as CSV or .xlsx')
  }

  const name = isUtf8(bytes) ? 'utf-8' : guessLegacyEncoding(raw, bytes)
  const decoder = new TextDecoder(name)
  const encodeNonAscii = (run: string): string =>
    name === 'utf-8' ? codeUnitsToString(new TextEncoder().encode(run)) : '?'
  return {
    raw,
    decode: (piece) => (ONLY_ASCII.test(piece) ? piece : decoder.decode(binaryStringToBytes(piece))),
    encode: (text) => text.replace(NON_ASCII_RUNS, encodeNonAscii),
    toBytes: binaryStringToBytes,
  }
}

/** Returns the byte order if a file is in UTF-16, as Excel's "Unicode Text" and the output of PowerShell are. */
function detectUtf16Order(bytes: Uint8Array): Utf16Order | undefined {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be'

  // Without a byte order mark, look for the zero byte that every ASCII character has in UTF-16.
  const sample = bytes.subarray(0, UTF16_SAMPLE_BYTES)
  const evenZeros = sample.filter((byte, index) => byte === 0 && index % 2 === 0).length
  const oddZeros = sample.filter((byte, index) => byte === 0 && index % 2 === 1).length
  // In pure ASCII text, half of the bytes would be zero. A quarter leaves room for other characters.
  const threshold = sample.length / 4
  if (oddZeros > threshold && evenZeros === 0) return 'utf-16le'
  if (evenZeros > threshold && oddZeros === 0) return 'utf-16be'
  return undefined
}

/** JavaScript strings are UTF-16 themselves, so the raw text needs no decoding. */
function createUtf16Encoding(bytes: Uint8Array, order: Utf16Order): Encoding {
  const isLittleEndian = order === 'utf-16le'
  const length = Math.floor(bytes.length / 2)
  const input = new DataView(bytes.buffer, bytes.byteOffset, 2 * length)
  const codeUnits = Uint16Array.from({ length }, (_, index) => input.getUint16(2 * index, isLittleEndian))
  return {
    raw: codeUnitsToString(codeUnits),
    decode: (piece) => piece,
    encode: (text) => text,
    toBytes(raw) {
      const output = new DataView(new ArrayBuffer(2 * raw.length))
      for (let index = 0; index < raw.length; index++) {
        output.setUint16(2 * index, raw.charCodeAt(index), isLittleEndian)
      }
      return new Uint8Array(output.buffer)
    },
  }
}

function isUtf8(bytes: Uint8Array): boolean {
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes)
    return true
  } catch {
    return false
  }
}

/** Two or more consecutive kana or kanji. */
const JAPANESE_WORDS = /[\u3040-\u30ff\u4e00-\u9fff]{2,}/g
/** Mac Roman's ä, é, è, ö or ü next to a letter. In Windows-1252, these bytes are characters that words rarely contain. */
const MAC_ROMAN_LETTER = /[a-z][\x8a\x8e\x8f\x9a\x9f]|[\x8a\x8e\x8f\x9a\x9f][a-z]/i

/** Excel saves CSV files in the system's code page. A wrong guess only affects headers and names, never numbers or dates. */
function guessLegacyEncoding(raw: string, bytes: Uint8Array): string {
  // Accented Latin letters can also decode as Japanese characters, but several of them are rarely adjacent.
  const asShiftJis = new TextDecoder('shift_jis').decode(bytes)
  const japaneseCount = asShiftJis.match(JAPANESE_WORDS)?.join('').length ?? 0
  const nonAsciiCount = asShiftJis.match(/[^\0-\x7f]/g)?.length ?? 0
  if (japaneseCount > nonAsciiCount / 2) return 'shift_jis'

  return MAC_ROMAN_LETTER.test(raw) ? 'macintosh' : 'windows-1252'
}

/** Returns a string with one character for each byte or UTF-16 code unit. */
export function codeUnitsToString(codeUnits: Uint8Array | Uint16Array): string {
  const chunks: string[] = []
  for (let start = 0; start < codeUnits.length; start += CHUNK_LENGTH) {
    const chunk = codeUnits.subarray(start, start + CHUNK_LENGTH)
    chunks.push(Reflect.apply(String.fromCharCode, undefined, chunk) as string)
  }
  return chunks.join('')
}

/** The inverse of {@link codeUnitsToString} for a string that was made from bytes. */
export function binaryStringToBytes(raw: string): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(raw.length)
  for (let index = 0; index < raw.length; index++) bytes[index] = raw.charCodeAt(index)
  return bytes
}
