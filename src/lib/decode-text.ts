/** A hundred thousand signers take 5 MB. */
const DEFAULT_MAX_SIZE_MB = 16

/** A file does not contain text that can be used. The message has the file, its encoding and what to do. */
export class TextFileError extends Error {
  override readonly name = 'TextError'
  readonly code = 'not-text'
  /** The message without the name of the file. */
  readonly reason: string
  /** The text with U+FFFD for bytes that are not UTF-8, if it can be decoded apart from them. */
  readonly partialText: string | undefined

  constructor(file: string, reason: string, partly?: string) {
    super(`${file} cannot be used: ${reason}`)
    this.reason = reason
    this.partialText = partly
  }
}

/**
 * Decodes UTF-8, or UTF-16 with a byte-order mark, as Notepad and PowerShell write it. The result has line feeds only, and
 * no byte-order marks.
 *
 * @throws {TextFileError}
 */
export function decodeText(bytes: Uint8Array, file: string): string {
  const encoding = detectEncoding(bytes)
  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    if (encoding !== 'utf-8') throw new TextFileError(file, `it is damaged ${encoding.toUpperCase()}`)
    const isText = !bytes.includes(0)
    throw new TextFileError(
      file,
      isText
        ? 'it is in an older encoding, as Windows-1252, and not in UTF-8: save it as UTF-8'
        : explainZeroBytes(bytes),
      isText ? normalizeText(new TextDecoder().decode(bytes)) : undefined,
    )
  }
  if (text.includes('\0')) throw new TextFileError(file, explainZeroBytes(bytes))
  return normalizeText(text)
}

export function detectEncoding([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
}

/** In UTF-16, every second byte of English text is zero. */
function explainZeroBytes([first, second, third, fourth]: Uint8Array): string {
  // How certificates and keys begin in DER.
  if (first === 0x30 && second === 0x82) return 'it is binary, as PKCS#12 and DER are: convert it to PEM, with openssl'
  const isUtf16 =
    (first === 0) !== (second === 0) && (first === 0) === (third === 0) && (second === 0) === (fourth === 0)
  return isUtf16
    ? 'it is in UTF-16 without a byte-order mark: save it as UTF-8'
    : 'it holds zero bytes, which no text does: name a text file in UTF-8'
}

/** Concatenated files have byte-order marks in the middle, too. */
function normalizeText(text: string): string {
  return text.replace(/\r\n?/g, '\n').replace(/^\uFEFF+/gm, '')
}

/** @throws {TextFileError} when a file of this size, in bytes, is not read */
export function assertSizeWithinLimit(size: number, name: string, largestMb = DEFAULT_MAX_SIZE_MB): void {
  if (size > largestMb * 2 ** 20) throw new TextFileError(name, `it is larger than ${largestMb} MB: name a text file`)
}
