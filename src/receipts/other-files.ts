import { TextFileError, decodeText, detectEncoding } from '../lib/decode-text.ts'
import { tryParseJson } from '../lib/text.ts'

/** A file is not a proof. The message says what it is instead and what to do, and can follow a colon. */
export class NoPriceError extends Error {
  override readonly name = 'NoPriceError'
}

/** The size limit for files. A year of daily mean prices with their timestamps takes about 26 MB. */
export const MAX_PROOF_FILE_MB = 200

const ASK_FOR_ORIGINAL = 'Ask for the original file, whose name ends with .html'
export const INCOMPLETE_FILE_MESSAGE = 'it is incomplete: download or copy it again'
export const TABLE_FILE_MESSAGE =
  'a table has no signatures. Add the proof that was created with it, whose name ends with -proof.html'

/** The first bytes of files that people mistake for proofs, or that contain one. Dots stand for control characters. */
const BINARY_FILES: readonly (readonly [start: RegExp, explanation: string])[] = [
  [/^%PDF-/, `it is a PDF, which has no signatures. ${ASK_FOR_ORIGINAL}`],
  [
    /^(?:\x89PNG|\xff\xd8\xff|GIF8|BM.{4}\.{4}|RIFF.{4}WEBP|.{4}ftyp(?:hei|mif|avif))/s,
    `it is a picture. ${ASK_FOR_ORIGINAL}`,
  ],
  [/^PK\.\..{26}(?:\[Content_Types\]|_rels\/|docProps\/|xl\/|mimetype)|^\xd0\xcf\.\xe0/s, TABLE_FILE_MESSAGE],
  [/^(?:PK\.\.|\.\x8b|7z\xbc|Rar!)/, 'it is compressed: unpack it, and choose the files in it'],
  [/^bplist00/, `it is a web archive, which browsers write in many forms. ${ASK_FOR_ORIGINAL}`],
]

const TEXT_FILES: typeof BINARY_FILES = [
  [/^\s*$/, 'it is empty: download or copy it again'],
  [
    /^(?:[\w-]+: .*\n)[^]{0,2000}multipart\/related/i,
    `it is a web archive, without the proofs of the page. ${ASK_FOR_ORIGINAL}`,
  ],
  [/^(?:[\w-]+:.*\n(?:[ \t].*\n)*){3}/, 'it is an email: open it, save the attached file, and choose that'],
  [/^\s*<(?:!doctype|html)(?![^]*<\/html>)/i, INCOMPLETE_FILE_MESSAGE],
  [/^\s*</, `it is another web page. ${ASK_FOR_ORIGINAL}`],
  [/^[^\n]*[,;\t][^\n]*\n/, TABLE_FILE_MESSAGE],
]

/** A mail gateway may have put plain text in front of a page, so the block with the format number counts too. */
export function isHtmlDocument(text: string): boolean {
  return text.trimStart().startsWith('<') || text.includes('<script type="application/json" id="file-info">')
}

/** Explains what a text without a proof is, and what to do. */
export function describeOtherFile(text: string): string {
  if (/^\s*[{[]/.test(text)) {
    return tryParseJson(text) === undefined
      ? 'it is incomplete or damaged: download or copy it again'
      : 'it has no signatures: "gossip-price prove ID" prints a price with them'
  }
  return TEXT_FILES.find(([pattern]) => pattern.test(text))?.[1] ?? 'it is neither a proof nor a receipt'
}

/**
 * Decodes a file of any kind.
 *
 * @returns its text, or its lines if each is a JSON object, as in the output of `gossip-price prices --json`
 * @throws {NoPriceError} if it is a binary file
 */
export function readDocuments(bytes: Uint8Array): readonly string[] {
  const start = String.fromCharCode(...bytes.subarray(0, 64).map((byte) => (byte < 32 ? 46 : byte)))
  const explanation = BINARY_FILES.find(([pattern]) => pattern.test(start))?.[1]
  if (explanation !== undefined) throw new NoPriceError(explanation)
  const text = decodeDocument(bytes)
  if (isHtmlDocument(text)) return [decodeLikeBrowser(bytes)]
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  return lines.length > 1 && lines.every((line) => /^\s*\{.*\}\s*$/.test(line)) ? lines : [text]
}

/** Unlike `decodeText`, this keeps byte-order marks in the middle of a page, because they can change how it is parsed. */
function decodeLikeBrowser(bytes: Uint8Array): string {
  const text = new TextDecoder(detectEncoding(bytes)).decode(bytes)
  return text.replace(/^\uFEFF+/, '').replaceAll(/\r\n?/g, '\n')
}

function decodeDocument(bytes: Uint8Array): string {
  try {
    return decodeText(bytes, 'it')
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error
    // A browser also displays invalid bytes as replacement characters.
    if (error.partialText !== undefined) return error.partialText
    throw new NoPriceError('it is neither a proof nor a receipt', { cause: error })
  }
}
