import type { Column } from '../files/columns.ts'
import { shiftDecimal } from './money.ts'
import type { Question } from '../mapping/questions.ts'
import { type Cell, Quantity, describeCell, formatCell } from '../files/table.ts'

export type DecimalMark = '.' | ','

/** A number as a file has it. */
interface Decimal {
  /** Digits, with a point, and perhaps a minus sign. */
  readonly text: string
  /** What stands beside it, such as `ETH`. */
  readonly unit: string
}

const NUMBER = /^([+-]?)(\d[\d.,' ]*|[.,]\d+)(?:E([+-]?\d{1,2}))?([+-]?)$/i
const NUMBER_WITH_UNIT = /^([+-]?[^\d.,+-]*)([+-]?[\d.,][\d.,' ]*(?:E[+-]?\d{1,2})?[+-]?)(?! *\d)([^\d]*)$/i

/** What people write before a number that they have from memory. */
const APPROXIMATION_PREFIX = /^(?:~|≈|(?:ca|circa|about|approx|etwa|env)\b\.?) */i

/**
 * Reads a number as people and programs write it: with separators, a unit, an exponent, and a minus sign or brackets.
 *
 * @returns undefined when it is none with this decimal mark
 */
export function parseCellDecimal(cell: Cell | undefined, mark: DecimalMark): Decimal | undefined {
  if (cell instanceof Date) return undefined
  // Spreadsheets show 15 digits, and files have the 17 of 0.30000000000000004.
  if (typeof cell === 'number' || cell instanceof Quantity) {
    const { number, unit } = typeof cell === 'number' ? { number: cell, unit: '' } : cell
    // Most numbers already have fewer digits, and no exponent.
    if (/^-?[\d.]{1,15}$/.test(String(number))) return { text: String(number), unit }
    const [digits = '', exponent] = number.toExponential(14).split('e')
    return Number.isFinite(number) ? { text: shiftDecimal(digits, Number(exponent)), unit } : undefined
  }
  // Most numbers are written as they are returned.
  if (mark === '.' && /^(?:-?[1-9]\d*|-?(?:0|[1-9]\d*)\.\d*[1-9])$/.test(cell ?? ''))
    return { text: cell ?? '', unit: '' }
  const text = formatCell(cell)
    .replace(/^'|^="(.*)"$/, '$1')
    .replace(/[−‐–—▲△]/g, '-')
    .replace(/[’`´]/g, "'")
    .replace(APPROXIMATION_PREFIX, '')
  const isBracketed = /^\(.*\)$/.test(text)
  const [, before = '', digits = '', after = ''] = NUMBER_WITH_UNIT.exec(isBracketed ? text.slice(1, -1) : text) ?? []
  const [, sign, number = '', exponent = '0', lastSign] = NUMBER.exec(digits.trim()) ?? []
  const [whole = '', places = '', ...rest] = number.trim().split(mark)
  const group = mark === '.' ? ',' : '.'
  // Groups have three digits, and the same mark between them.
  const isWhole = /^\d*$/.test(whole) || new RegExp(`^[1-9]\\d{0,2}([${group}' ])\\d{3}(?:\\1\\d{3})*$`).test(whole)
  if (number === '' || !isWhole || rest.length > 0 || !/^\d*$/.test(places)) return undefined
  const isNegative =
    [sign, lastSign, before[0]].includes('-') || isBracketed || (before.includes('(') && after.includes(')'))
  const value = shiftDecimal(`${isNegative ? '-' : ''}${whole.replace(/\D/g, '')}.${places}`, Number(exponent))
  return { text: value, unit: `${before} ${after}`.replace(/^[-+]|\( +\)/, '').trim() }
}

/** Reads a number with the decimal mark that it can have. */
export function parseAnyDecimal(cell: Cell | undefined): Decimal | undefined {
  return parseCellDecimal(cell, '.') ?? parseCellDecimal(cell, ',')
}

/**
 * Infers the decimal mark of some columns. It adds a question if the numbers leave it open or contradict each other.
 *
 * @returns undefined if every number reads the same with both marks
 */
export function inferDecimalMark(columns: readonly Column[], questions: Question[]): 'point' | 'comma' | undefined {
  const texts = columns.flatMap(({ cells }) => cells.filter(({ cell }) => typeof cell === 'string'))
  const withPoint = texts.find(
    ({ cell }) => parseCellDecimal(cell, '.') !== undefined && parseCellDecimal(cell, ',') === undefined,
  )
  const withComma = texts.find(
    ({ cell }) => parseCellDecimal(cell, '.') === undefined && parseCellDecimal(cell, ',') !== undefined,
  )
  const addQuestion = (text: string): void => {
    questions.push({ option: 'decimal', text: `"${columns[0]?.name}" ${text}`, answers: ['point', 'comma'] })
  }
  if (withPoint && withComma) {
    addQuestion(
      `has numbers with a decimal point (${describeCell(withPoint)}) and with a decimal comma (${describeCell(withComma)}). Choose the decimal mark`,
    )
    return undefined
  }
  if (withPoint) return 'point'
  if (withComma) return 'comma'
  const ambiguous = texts.find(({ cell }) => parseCellDecimal(cell, '.')?.text !== parseCellDecimal(cell, ',')?.text)
  if (ambiguous)
    addQuestion(`may have decimals or thousands, for example ${describeCell(ambiguous)}. Choose the decimal mark`)
  return undefined
}
