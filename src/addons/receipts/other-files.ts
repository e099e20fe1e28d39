/**
 * Decodes the files that users submit for checking. People often pick the wrong file, such as a PDF or an email, so this also
 * recognizes common kinds of file that are not proofs and explains what to do instead.
 */
import { type TextEncoding, decodeLeniently, detectEncoding } from '../../lib/decode-text.ts'
import { tryParseJson } from '../../lib/text.ts'
import { ProofFileError } from './proof-file-error.ts'
import { hasSplitCharacter, joinSplitCharacters } from './wrapped-lines.ts'

/** The size limit for one proof. A year of daily mean prices with their timestamps takes about 26 MB. */
export const MAX_PROOF_FILE_MB = 200
/** This many bytes at the start of a file reveal its type. */
export const MAGIC_BYTE_COUNT = 64

export const INCOMPLETE_FILE_MESSAGE = 'it is incomplete: download or copy it again'
export const CORRUPT_JSON_MESSAGE = 'it is incomplete or corrupt: download or copy it again'
export const SPREADSHEET_MESSAGE =
  'a table has no signatures. Add the proof that was created with it, whose name ends with -proof.html'
const UNKNOWN_FILE_MESSAGE = 'it is neither a proof nor a receipt'
const ASK_FOR_ORIGINAL = 'Ask for the original file, whose name ends with .html'

interface FileType {
  /** A file has this type if any of the patterns matches. */
  readonly patterns: readonly RegExp[]
  readonly explanation: string
}

/** The patterns are applied to the result of {@link readMagicBytes}, so `\.` in a pattern stands for a control character. */
const BINARY_FILE_TYPES: readonly FileType[] = [
  { patterns: [/^%PDF-/], explanation: `it is a PDF, which has no signatures. ${ASK_FOR_ORIGINAL}` },
  {
    patterns: [
      /^\x89PNG/,
      /^\xff\xd8\xff/, // JPEG
      /^GIF8/,
      /^BM.{4}\.{4}/s, // Windows bitmap
      /^RIFF.{4}WEBP/s,
      /^.{4}ftyp(?:hei|mif|avif)/s, // HEIF and AVIF
    ],
    explanation: `it is a picture. ${ASK_FOR_ORIGINAL}`,
  },
  {
    patterns: [
      /^PK\.\..{26}(?:\[Content_Types\]|_rels\/|docProps\/|xl\/|mimetype)/s, // .xlsx and .ods, which are ZIP files
      /^\xd0\xcf\.\xe0/, // .xls
    ],
    explanation: SPREADSHEET_MESSAGE,
  },
  {
    // ZIP, gzip, 7-Zip and RAR
    patterns: [/^PK\.\./, /^\.\x8b/, /^7z\xbc/, /^Rar!/],
    explanation: 'it is compressed: unpack it, and choose the files in it',
  },
  {
    // Safari's .webarchive
    patterns: [/^bplist00/],
    explanation: `it is a web archive, which browsers write in many forms. ${ASK_FOR_ORIGINAL}`,
  },
]

const TEXT_FILE_TYPES: readonly FileType[] = [
  { patterns: [/^\s*$/], explanation: 'it is empty: download or copy it again' },
  {
    // MHTML
    patterns: [/^(?:[\w-]+: .*\n)[^]{0,2000}multipart\/related/i],
    explanation: `it is a web archive, which does not include the page's proofs. ${ASK_FOR_ORIGINAL}`,
  },
  {
    // At least three mail headers
    patterns: [/^(?:[\w-]+:.*\n(?:[ \t].*\n)*){3}/],
    explanation: 'it is an email: open it, save the attached file, and choose that',
  },
  {
    // An HTML document without its end tag
    patterns: [/^\s*<(?:!doctype|html)(?![^]*<\/html>)/i],
    explanation: INCOMPLETE_FILE_MESSAGE,
  },
  { patterns: [/^\s*</], explanation: `it is another web page. ${ASK_FOR_ORIGINAL}` },
  {
    // CSV or tab-separated values
    patterns: [/^[^\n]*[,;\t][^\n]*\n/],
    explanation: SPREADSHEET_MESSAGE,
  },
]

function findFileType(types: readonly FileType[], text: string): FileType | undefined {
  return types.find(({ patterns }) => patterns.some((pattern) => pattern.test(text)))
}

/** A mail gateway may put plain text in front of a page, so a file that contains the data block `file-info` is HTML too. */
export function isHtmlDocument(text: string): boolean {
  return text.trimStart().startsWith('<') || text.includes('<script type="application/json" id="file-info">')
}

/** For a text file that contains no proof: explains what kind of file it is, and what the user should do. */
export function describeOtherFile(text: string): string {
  const looksLikeJson = /^\s*[{[]/.test(text)
  if (!looksLikeJson) return findFileType(TEXT_FILE_TYPES, text)?.explanation ?? UNKNOWN_FILE_MESSAGE

  if (tryParseJson(text) === undefined) return CORRUPT_JSON_MESSAGE
  return 'it has no signatures: use "gossip-price prove ID" to print a price with its signatures'
}

/**
 * Decodes a file into the documents to check. That is usually just the file's text. A file with one JSON object per line, like
 * the output of `gossip-price prices --json`, has one document per line.
 *
 * @throws {ProofFileError} if it is a binary file, or conceals one
 */
export function readDocuments(bytes: Uint8Array): readonly string[] {
  refuseBinaryFile(bytes)
  const text = decodeLeniently(bytes)
  if (text.includes('\0')) throw new ProofFileError('not-a-proof', UNKNOWN_FILE_MESSAGE)
  const encoding = detectEncoding(bytes)
  refuseConcealedFile(bytes, encoding)
  if (isHtmlDocument(text)) {
    const isSplit = encoding === 'utf-8' && hasSplitCharacter(text)
    return [isSplit ? decodeLeniently(joinSplitCharacters(bytes)) : text]
  }

  // Trimming also removes the byte-order marks of concatenated files.
  const lines = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
  const isJsonLines = lines.length > 1 && lines.every(isJsonLine)
  return isJsonLines ? lines : [text]
}

/** Whether a trimmed line looks like a whole JSON object. It isn't parsed. */
export function isJsonLine(line: string): boolean {
  return /^\{.*\}$/.test(line) && !line.includes('\0') && !isHtmlDocument(line)
}

/** @throws {ProofFileError} if a file that starts with these bytes has a known binary format */
export function refuseBinaryFile(bytes: Uint8Array): void {
  const binaryType = findFileType(BINARY_FILE_TYPES, readMagicBytes(bytes))
  if (binaryType !== undefined) throw new ProofFileError('not-a-proof', binaryType.explanation)
}

/**
 * In UTF-16, any bytes can pass for the characters of a comment, and a browser reads those bytes once the file is renamed. Real
 * text never matches, because each of its letters has a zero byte.
 *
 * @throws {ProofFileError} if the bytes conceal another file
 */
export function refuseConcealedFile(bytes: Uint8Array, encoding: TextEncoding): void {
  if (encoding !== 'utf-8' && /content-type|%PDF/i.test(new TextDecoder('latin1').decode(bytes))) {
    throw new ProofFileError('not-a-proof', `it conceals a web archive or a PDF. ${ASK_FOR_ORIGINAL}`)
  }
}

/** Returns the first bytes of a file as Latin-1 characters, with a dot for each control character. */
function readMagicBytes(bytes: Uint8Array): string {
  const characters = Array.from(bytes.subarray(0, MAGIC_BYTE_COUNT), (byte) =>
    byte < 0x20 ? '.' : String.fromCharCode(byte),
  )
  return characters.join('')
}
