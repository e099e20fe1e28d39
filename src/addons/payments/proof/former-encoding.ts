import { codeUnitsToString, findUtf16Order } from '../files/encoding.ts'

/** Two or more consecutive kana or kanji. */
const JAPANESE_WORDS = /[\u3040-\u30ff\u4e00-\u9fff]{2,}/g
/** Mac Roman's ä, é, è, ö or ü next to a letter. In Windows-1252, these bytes are characters that words rarely contain. */
const MAC_ROMAN_LETTER = /[a-z][\x8a\x8e\x8f\x9a\x9f]|[\x8a\x8e\x8f\x9a\x9f][a-z]/i

/**
 * Guesses an encoding exactly as release 1.19 and earlier did. The guess is often wrong, but their proofs contain the cells as it
 * decoded them. So it must never change, and is only for checking a table whose proof names no encoding.
 */
export function guessFormerEncoding(bytes: Uint8Array): string {
  const utf16Order = findUtf16Order(bytes)
  if (utf16Order !== undefined) return utf16Order

  const asShiftJis = new TextDecoder('shift_jis').decode(bytes)
  const japaneseCount = asShiftJis.match(JAPANESE_WORDS)?.join('').length ?? 0
  const nonAsciiCount = asShiftJis.match(/[^\0-\x7f]/g)?.length ?? 0
  if (japaneseCount > nonAsciiCount / 2) return 'shift_jis'

  return MAC_ROMAN_LETTER.test(codeUnitsToString(bytes)) ? 'macintosh' : 'windows-1252'
}
