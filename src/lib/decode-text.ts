import { CodedError } from './errors.ts'

/** This is ample for configuration files: even a list of 100,000 signers takes only 5 MB. */
const DEFAULT_MAX_SIZE_MB = 16

export type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be'

/** A file can't be read as text. The message includes the file name, the problem and the fix. */
export class TextFileError extends CodedError<'not-text'> {
  override readonly name = 'TextFileError'
  /** The message without the file name. */
  readonly reason: string
  /** If the only problem is invalid UTF-8, this is the text with U+FFFD in place of the invalid bytes. */
  readonly partialText: string | undefined

  constructor(file: string, reason: string, partialText?: string) {
    super('not-text', `${file} cannot be used: ${reason}`)
    this.reason = reason
    this.partialText = partialText
  }
}

export class FileTooLargeError extends TextFileError {
  constructor(file: string, maxSizeMb: number) {
    super(file, `it is larger than ${maxSizeMb} MB: specify a smaller text file`)
  }
}

/**
 * Decodes UTF-8, or UTF-16 with a byte-order mark as Notepad and PowerShell write it. Line endings are converted to `\n`, and
 * byte-order marks are removed.
 *
 * @param file - the file's name, for error messages
 * @throws {TextFileError}
 */
export function decodeText(bytes: Uint8Array, file: string): string {
  const encoding = detectEncoding(bytes)
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    throw createDecodingError(bytes, encoding, file)
  }

  if (text.includes('\0')) throw new TextFileError(file, explainZeroBytes(bytes))
  return normalizeText(text)
}

/**
 * Decodes a file as a browser would. Invalid bytes become U+FFFD, and byte-order marks are only removed from the start, because
 * the others can change how a page is parsed.
 */
export function decodeLeniently(bytes: Uint8Array): string {
  const text = new TextDecoder(detectEncoding(bytes)).decode(bytes)
  return text.replace(/^\uFEFF+/, '').replace(/\r\n?/g, '\n')
}

/** Detects UTF-16 by its byte-order mark, and assumes UTF-8 otherwise. */
export function detectEncoding([first, second]: Uint8Array): TextEncoding {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  if (first === 0xfe && second === 0xff) return 'utf-16be'
  return 'utf-8'
}

function createDecodingError(bytes: Uint8Array, encoding: TextEncoding, file: string): TextFileError {
  if (encoding !== 'utf-8') return new TextFileError(file, `it contains invalid ${encoding.toUpperCase()}`)
  if (bytes.includes(0)) return new TextFileError(file, explainZeroBytes(bytes))

  const partialText = normalizeText(decodeLeniently(bytes))
  const reason = 'it is not valid UTF-8, and may use a legacy encoding such as Windows-1252: save it as UTF-8'
  return new TextFileError(file, reason, partialText)
}

/** Guesses from the first bytes why a file contains NUL bytes. */
function explainZeroBytes([first, second, third, fourth]: Uint8Array): string {
  // DER-encoded certificates and keys start with a SEQUENCE tag and a two-byte length.
  const isDer = first === 0x30 && second === 0x82
  if (isDer) return 'it is a binary file, such as PKCS#12 or DER: convert it to PEM with openssl'

  // In UTF-16, every second byte of ASCII text is zero.
  const hasZerosAtEvenIndexes = first === 0 && second !== 0 && third === 0 && fourth !== 0
  const hasZerosAtOddIndexes = first !== 0 && second === 0 && third !== 0 && fourth === 0
  if (hasZerosAtEvenIndexes || hasZerosAtOddIndexes) {
    return 'it is in UTF-16 without a byte-order mark: save it as UTF-8'
  }

  return 'it contains NUL bytes, so it is not text: specify a UTF-8 text file'
}

/** Byte-order marks are removed from the start of every line, because concatenated files have them in the middle. */
function normalizeText(text: string): string {
  return text.replace(/\r\n?/g, '\n').replace(/^\uFEFF+/gm, '')
}

/** @throws {FileTooLargeError} if the file is too large to be read */
export function assertSizeWithinLimit(sizeBytes: number, file: string, maxSizeMb = DEFAULT_MAX_SIZE_MB): void {
  if (sizeBytes > maxSizeMb * 2 ** 20) throw new FileTooLargeError(file, maxSizeMb)
}
