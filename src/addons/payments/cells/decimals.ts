import { type Cell, Quantity, formatCell } from '../files/grid.ts'
import { shiftDecimal } from './money.ts'

// Parses numbers in the many formats that people and programs use in sheets of payments.

export const DECIMAL_MARKS = ['.', ','] as const
export type DecimalMark = (typeof DECIMAL_MARKS)[number]

/** A number that was parsed from a cell. */
export interface Decimal {
  /** The exact number in canonical form, such as `-1234.5`. */
  readonly text: string
  /** The words or symbols before and after the number, such as `ETH`. It is empty if there are none. */
  readonly unit: string
}

/** Matches a number that is already in canonical form. */
const CANONICAL_NUMBER = /^(?:-?[1-9]\d*|-?(?:0|[1-9]\d*)\.\d*[1-9])$/
/** Separates a number from the text before and after it, as in `-$1,234.50` and `0.5 ETH`. */
const NUMBER_WITH_UNIT =
  /^(?<before>[+-]?[^\d.,+-]*)(?<number>[+-]?[\d.,][\d.,' ]*(?:E[+-]?0?\d{1,2})?[+-]?)(?! *\d)(?<after>[^\d]*)$/i
/** Splits a number into its parts. Some accounting programs put the sign at the end, and LibreOffice writes `1.5E+018`. */
const SIGNED_NUMBER =
  /^(?<sign>[+-]?)(?<digits>\d[\d.,' ]*|[.,]\d+)(?:E(?<exponent>[+-]?0?\d{1,2}))?(?<trailingSign>[+-]?)$/i
/** For each decimal mark, matches an integer with thousands separators, such as `1,234,567`. The separators must all be the same. */
const GROUPED_INTEGER: Readonly<Record<DecimalMark, RegExp>> = {
  '.': /^[1-9]\d{0,2}(?<separator>[,' ])\d{3}(?:\k<separator>\d{3})*$/,
  ',': /^[1-9]\d{0,2}(?<separator>[.' ])\d{3}(?:\k<separator>\d{3})*$/,
}
/** Matches the words that people put before an approximate number, such as `ca.`. */
const APPROXIMATION_PREFIX = /^(?:~|≈|(?:ca|circa|about|approx|etwa|env)\b\.?) */i
/** Matches each sign except an exponent's. An opening parenthesis counts as a minus sign. */
const SIGN = /(?<!\dE)[+-]|\(/gi
const TRAILING_PLUS = /\d[.,' ]*\+/

/**
 * Parses a number that may have thousands separators, a unit and an exponent. A minus sign or parentheses make it negative.
 *
 * @returns undefined if the cell is not a number with this decimal mark
 */
export function parseCellDecimal(cell: Cell | undefined, mark: DecimalMark): Decimal | undefined {
  if (cell instanceof Date) return undefined
  if (typeof cell === 'number') return convertNumber(cell, '')
  if (cell instanceof Quantity) return convertNumber(cell.number, cell.unit)

  const text = formatCell(cell)
  // Most cells are already in canonical form, and can skip the slower parser.
  if (mark === '.' && CANONICAL_NUMBER.test(text)) return { text, unit: '' }
  return parseFormattedNumber(normalizeNumberText(text).replace(APPROXIMATION_PREFIX, ''), mark)
}

/** Parses a number whose decimal mark is unknown. A point takes precedence if both marks are possible. */
export function parseAnyDecimal(cell: Cell | undefined): Decimal | undefined {
  return parseCellDecimal(cell, '.') ?? parseCellDecimal(cell, ',')
}

/**
 * Whether a number is approximate, like `~5` and `5+`, or has several signs, like `--5`. The parser ignores that, but a
 * reader doesn't.
 */
export function isVagueNumber(cell: Cell | undefined): boolean {
  const text = normalizeNumberText(formatCell(cell))
  const signCount = text.match(SIGN)?.length ?? 0
  return APPROXIMATION_PREFIX.test(text) || TRAILING_PLUS.test(text) || signCount > 1
}

/** Rounds a workbook's number to the 15 digits that spreadsheets show, so that 0.30000000000000004 becomes 0.3. */
function convertNumber(number: number, unit: string): Decimal | undefined {
  if (!Number.isFinite(number)) return undefined
  const text = String(number)
  const isShortWithoutExponent = /^-?[\d.]{1,15}$/.test(text)
  if (isShortWithoutExponent) return { text, unit }

  const [mantissa = '', exponent] = number.toExponential(14).split('e')
  return { text: shiftDecimal(mantissa, Number(exponent)), unit }
}

function normalizeNumberText(text: string): string {
  // Exports write `'123` or `="123"` to keep a spreadsheet from reformatting a number.
  const unwrapped = text.replace(/^'|^="(?<content>.*)"$/, '$<content>')
  // Japanese accounting uses a triangle as its minus sign.
  const withAsciiMinus = unwrapped.replace(/[−‐–—▲△]/g, '-')
  return withAsciiMinus.replace(/[’`´]/g, "'")
}

function parseFormattedNumber(text: string, mark: DecimalMark): Decimal | undefined {
  const isInParentheses = /^\(.*\)$/.test(text)
  const content = isInParentheses ? text.slice(1, -1) : text
  const { before = '', number = '', after = '' } = NUMBER_WITH_UNIT.exec(content)?.groups ?? {}
  const { sign, digits, exponent = '0', trailingSign } = SIGNED_NUMBER.exec(number.trim())?.groups ?? {}
  if (digits === undefined) return undefined

  const [integerPart = '', fractionPart = '', ...extraParts] = digits.trim().split(mark)
  const isValidInteger = /^\d*$/.test(integerPart) || GROUPED_INTEGER[mark].test(integerPart)
  const isValidFraction = /^\d*$/.test(fractionPart) && extraParts.length === 0
  if (!isValidInteger || !isValidFraction) return undefined

  const hasMinus = sign === '-' || trailingSign === '-' || before.startsWith('-')
  // The unit can also be outside the parentheses, as in `$(20.00)`.
  const hasParentheses = isInParentheses || (before.includes('(') && after.includes(')'))
  const magnitude = `${integerPart.replace(/\D/g, '')}.${fractionPart}`
  const signed = hasMinus || hasParentheses ? `-${magnitude}` : magnitude
  // The unit is the text around the number, without the sign or parentheses: `-$20` and `$(20)` both have the unit `$`. With the
  // number cut out, the second example is `$( )`, so the parentheses are empty by now.
  const textAroundNumber = `${before} ${after}`
  const unit = textAroundNumber.replace(/^[-+]|\( +\)/, '').trim()
  return { text: shiftDecimal(signed, Number(exponent)), unit }
}
