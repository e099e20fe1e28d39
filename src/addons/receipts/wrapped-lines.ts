/**
 * Recognizes a proof file whose long lines were wrapped in transit. SMTP limits a line to 1,000 bytes, and mail servers enforce
 * that by inserting line breaks anywhere, even in the middle of a data block or a signature.
 */

export const WRAPPED_LINES_MESSAGE =
  'it was damaged in transit, probably by a mail server that wrapped its long lines. Ask for the file in a ZIP archive'

const SMTP_LINE_LIMIT = 1_000
/** Servers wrap at 990 to 998 bytes, and some of them count the two bytes of the line break. */
const MIN_WRAPPED_LINE_BYTES = 988

/** What servers insert at the end of a wrapped line and at the start of the next one. Sendmail adds both marks, and Postfix the space. */
const WRAPPING_STYLES = [
  { end: '!', start: ' ' },
  { end: '!', start: '' },
  { end: '', start: ' ' },
  { end: '', start: '' },
] as const

/**
 * Returns what a text may have been before its lines were wrapped, or an empty list if it doesn't look wrapped. There can be several
 * candidates, because a space or an exclamation mark next to a line break may also be part of the original.
 */
export function listUnwrappedCopies(text: string): readonly string[] {
  const lines = text.split('\n')
  if (lines.some((line) => line.length > SMTP_LINE_LIMIT)) return []

  const copies = new Set<string>()
  for (const { end, start } of WRAPPING_STYLES) {
    let copy = ''
    let isContinuation = false
    for (const [index, line] of lines.entries()) {
      const nextLine = lines[index + 1]
      const isWrapped = isFullLine(line) && line.endsWith(end) && nextLine?.startsWith(start) === true
      copy += line.slice(isContinuation ? start.length : 0, line.length - (isWrapped ? end.length : 0))
      if (!isWrapped && nextLine !== undefined) copy += '\n'
      isContinuation = isWrapped
    }
    if (copy !== text) copies.add(copy)
  }
  return [...copies]
}

function isFullLine(line: string): boolean {
  return new TextEncoder().encode(line).length >= MIN_WRAPPED_LINE_BYTES
}

/** Whether a line break fell between the bytes of one character, so that decoding has replaced both halves. */
export function hasSplitCharacter(text: string): boolean {
  return /\uFFFD!?\r?\n ?\uFFFD/.test(text)
}

/** Matches a line break between the bytes of one UTF-8 character, in a string with one character per byte. */
const SPLIT_CHARACTER = /(?<=[\x80-\xff])(?<lineBreak>!?\r?\n ?)(?<remainingBytes>[\x80-\xbf]{1,3})/g

/** Moves each line break that splits a UTF-8 character to the end of that character, so that the file can be decoded. */
export function joinSplitCharacters(bytes: Uint8Array): Uint8Array {
  const byteString = Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')
  const joined = byteString.replace(SPLIT_CHARACTER, '$<remainingBytes>$<lineBreak>')
  return Uint8Array.from(joined, (character) => character.charCodeAt(0))
}
