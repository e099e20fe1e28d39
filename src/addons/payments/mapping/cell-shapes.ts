// A cell's *shape* is its text without the details that differ in any ledger, so "Invoice 17" and "Invoice 18" have the same one.
// Shapes are saved in mapping files, so they must stay the same between releases.

import { isDate } from '../cells/dates.ts'
import { HEADERS, normalizeText } from '../cells/vocabulary.ts'
import type { Column } from '../files/columns.ts'

const EMAIL = String.raw`[^\s@]{1,64}@\S+`
const UUID = String.raw`[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}`
/** A hash or an address. Without `0x`, it takes a digit to tell one from a long word. */
const HASH = String.raw`0x[\da-f]+|\b(?=[a-z]{0,64}\d)[a-z\d]{16,}`
const IDENTIFIERS = new RegExp([EMAIL, UUID, HASH].join('|'), 'gi')
const NUMBERS = /\d+(?:[.,]\d+)*/g
/** Matches a zero, also with a currency or a percent sign. */
const ZERO = /^(?:(?:\p{Sc}|[A-Z]{3}) ?)?0+(?:[.,]0+)?(?: ?(?:[\p{Sc}%]|[A-Z]{3}))?$/u
/** Matches the end of a cell, from a bracket or from a dash between spaces. */
const REMARK = /[([].*|(?<= )[–—-] .*/

/** Returns the part of a cell that can say something about its row. Of a customer's name, that is only a remark, as in "Ada (no-show)". */
export function removeCustomerName(text: string, { normalizedName }: Column): string {
  if (!HEADERS.customer.test(normalizedName)) return text
  return REMARK.exec(text)?.[0] ?? ''
}

/** Replaces dates, identifiers and numbers with `#`. A zero stays, because it often stands for "no". */
export function getShape(text: string): string {
  if (ZERO.test(text)) return '0'
  if (/\d/.test(text) && isDate(text)) return '#'
  const shape = normalizeText(text.replace(IDENTIFIERS, '#').replace(NUMBERS, '#')).replaceAll(',', '').trim()
  if (shape === '') return 'empty'
  // In a mapping, `other` stands for all the values that it doesn't list.
  return shape === 'other' ? 'the word other' : shape
}
