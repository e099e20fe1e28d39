// A cell's *shape* is its text without the details that differ in any ledger, so "Invoice 17" and "Invoice 18" have the same one.
// Shapes are saved in mapping files, so they must stay the same between releases.

import { isCurrency } from '../cells/assets.ts'
import { isDate } from '../cells/dates.ts'
import { findTimeRemark } from '../cells/time-remarks.ts'
import { normalizeText } from '../cells/vocabulary.ts'

const UUID = String.raw`[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}`
/** A reference such as `INV2026121400017CANCELED`. In a hash, the digits are scattered instead. */
const WORDS_WITH_NUMBER = String.raw`[a-z]*\d{4,}(?:[a-z]+\d+)?[a-z]*\b`
/** A hash or an address. Unless it is hexadecimal, it must be longer than a word with a number, like `STORNO14`. */
const HASH = String.raw`0x[\da-f]+|\b(?=[a-z]{0,64}\d)(?:(?!${WORDS_WITH_NUMBER})[a-z\d]{26,}|[\da-f]{16,}\b)`
const IDENTIFIERS = new RegExp([UUID, HASH].join('|'), 'gi')
/** Matches the commonest kind of cell that never repeats, for which the other tests would be a waste of time. */
const PLAIN_HASH = /^0x[\da-f]+$/i
const NUMBERS = /\d+(?:[.,]\d+)*/g
/** Matches a zero, also with a currency or a percent sign. */
const ZERO = /^(?:(?:\p{Sc}|[A-Z]{3}) ?)?0+(?:[.,]0+)?(?: ?(?:[\p{Sc}%]|[A-Z]{3}))?$/u
/** Matches the shape of a number, a date or a hash. */
const DATA_SHAPE = /^[#\d\s.:/'()%+\p{Sc}-]*$/u

/** Replaces dates, hashes and numbers with `#`. A zero stays, because it often stands for "no". */
export function getShape(text: string): string {
  if (PLAIN_HASH.test(text)) return '#'
  if (ZERO.test(text) && (text.match(/[A-Z]+/g) ?? []).every(isCurrency)) return '0'
  if (isWrittenDate(text)) return toShape(`# ${findTimeRemark(text)}`)
  return toShape(text.replace(IDENTIFIERS, '#'))
}

/** Whether a cell has anything besides a number, a date or a hash. */
export function hasText(text: string, shape: string = getShape(text)): boolean {
  return text !== '' && !(/\d/.test(text) && DATA_SHAPE.test(shape))
}

function isWrittenDate(text: string): boolean {
  return /\d/.test(text) && isDate(text)
}

function toShape(text: string): string {
  const shape = normalizeText(text.replace(NUMBERS, '#')).replaceAll(',', '').trim()
  if (shape === '') return 'empty'
  // In a mapping, `other` stands for all the values that it doesn't list.
  return shape === 'other' ? 'the word other' : shape
}

const EMAIL_ADDRESSES = /[^\s@]{1,64}@\S+/g
/** Matches the end of a cell, from a bracket or from a dash between spaces. */
const REMARK_ON_NAME = /[([].*|(?<= )[–—-] .*/

/** Returns the shapes under which mappings of release 3.0 may list a cell. They leave out names and email addresses. */
export function listFormerShapes(cell: string): readonly string[] {
  const text = cell.replace(EMAIL_ADDRESSES, '#')
  const parts = [text, ...(REMARK_ON_NAME.exec(text) ?? [])].filter((part) => part !== cell)
  // A shape without a word would match unrelated cells.
  return parts.map(getShape).filter((shape) => /\p{L}/u.test(shape))
}
