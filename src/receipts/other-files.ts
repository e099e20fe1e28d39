import { TextError, decodeText, detectEncoding } from '../lib/decode-text.ts'
import { parseJson } from '../lib/text.ts'

/** A file proves no price. The message says what it is, and what to do; it can follow a colon. */
export class NoPriceError extends Error {
  override readonly name = 'NoPriceError'
}

/** The size of the largest file that is read, in MB. The mean prices of a year with their time-stamps take about 26. */
export const LARGEST_PROOF_MB = 200

const ORIGINAL = 'Ask for the original file, whose name ends with .html'
export const INCOMPLETE = 'it is incomplete: download or copy it again'
export const TABLE =
  'a table has no signatures. Add the proof that was created with it, whose name ends with -proof.html'

/** How files begin that people take for one with a proof, or that contain one; with points for control characters. */
const BINARY_FILES: readonly (readonly [begin: RegExp, answer: string])[] = [
  [/^%PDF-/, `it is a PDF, which has no signatures. ${ORIGINAL}`],
  [/^(?:\x89PNG|\xff\xd8\xff|GIF8|BM.{4}\.{4}|RIFF.{4}WEBP|.{4}ftyp(?:hei|mif|avif))/s, `it is a picture. ${ORIGINAL}`],
  [/^PK\.\..{26}(?:\[Content_Types\]|_rels\/|docProps\/|xl\/|mimetype)|^\xd0\xcf\.\xe0/s, TABLE],
  [/^(?:PK\.\.|\.\x8b|7z\xbc|Rar!)/, 'it is compressed: unpack it, and choose the files in it'],
  [/^bplist00/, `it is a web archive, which browsers write in many forms. ${ORIGINAL}`],
]

/** The same for text. */
const TEXT_FILES: typeof BINARY_FILES = [
  [/^\s*$/, 'it is empty: download or copy it again'],
  [
    /^(?:[\w-]+: .*\n)[^]{0,2000}multipart\/related/i,
    `it is a web archive, without the proofs of the page. ${ORIGINAL}`,
  ],
  [/^(?:[\w-]+:.*\n(?:[ \t].*\n)*){3}/, 'it is an e-mail: open it, save the attached file, and choose that'],
  [/^\s*<(?:!doctype|html)(?![^]*<\/html>)/i, INCOMPLETE],
  [/^\s*</, `it is another web page. ${ORIGINAL}`],
  [/^[^\n]*[,;\t][^\n]*\n/, TABLE],
]

/** What a text is that has no proof, and what to do. */
export function describeOtherFile(text: string): string {
  if (/^\s*[{[]/.test(text)) {
    return parseJson(text) === undefined
      ? 'it is incomplete or damaged: download or copy it again'
      : 'it has no signatures: "gossip-price prove ID" prints a price with them'
  }
  return TEXT_FILES.find(([begin]) => begin.test(text))?.[1] ?? 'it is neither a proof nor a receipt'
}

/**
 * Reads a file of any kind.
 *
 * @returns its text, or its lines if each is a JSON object, as `gossip-price prices --json` prints them
 * @throws {NoPriceError} when it is no text
 */
export function readDocuments(bytes: Uint8Array): readonly string[] {
  const begin = String.fromCharCode(...bytes.subarray(0, 64).map((byte) => (byte < 32 ? 46 : byte)))
  const answer = BINARY_FILES.find(([each]) => each.test(begin))?.[1]
  if (answer !== undefined) throw new NoPriceError(answer)
  const text = decodeDocument(bytes)
  if (text.trimStart().startsWith('<')) return [decodeLikeBrowser(bytes)]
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
    if (!(error instanceof TextError)) throw error
    // A browser shows other bytes in the same way.
    if (error.partly !== undefined) return error.partly
    throw new NoPriceError('it is neither a proof nor a receipt', { cause: error })
  }
}
