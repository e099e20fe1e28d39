import { type Cell, formatCell } from '../files/table.ts'
import { type WrittenTime, normalizeOffset } from './time-zones.ts'

/** The order of numbers in a date whose year is not first. */
export const DATE_ORDERS = ['day-first', 'month-first', 'year-first'] as const
export type DateOrder = (typeof DATE_ORDERS)[number]

/** Names of months in these languages, without accents. */
const LANGUAGES = ['en', 'de', 'fr', 'es', 'it', 'nl', 'pt', 'sv', 'pl']
const MONTH_FORMATS = LANGUAGES.flatMap((language) =>
  (['long', 'short'] as const).map((month) => new Intl.DateTimeFormat(language, { month, timeZone: 'UTC' })),
)
const MONTHS: readonly (readonly string[])[] = Array.from({ length: 12 }, (_, month) =>
  MONTH_FORMATS.map((format) => normalizeWord(format.format(Date.UTC(2026, month)))),
)

function normalizeWord(text: string): string {
  return text
    .normalize('NFD')
    .replace(/[^\p{L}]/gu, '')
    .toLowerCase()
}

function parseMonth(word: string): number {
  const plain = normalizeWord(word)
  if (plain === 'mrz') return 3
  const exact = MONTHS.findIndex((names) => names.includes(plain))
  if (exact !== -1) return exact + 1
  const found = MONTHS.flatMap((names, month) => (names.some((name) => name.startsWith(plain)) ? month + 1 : []))
  return plain.length > 2 && found.length === 1 ? (found[0] ?? 0) : 0
}

const TIME_PARTS = [
  // The date, and what separates it from the time.
  /^(.*?)(?:^|[ T,]+|(?<=日))(?:(?:at|um|à|kl\.?) )?/,
  // Morning or afternoon in Japanese.
  /(?:(午前|午後) ?)?/,
  // Hours and minutes.
  /(\d{1,2})(?::|\.(?=\d\d)| ?[Hh] ?|時)(\d\d)?/,
  // Seconds and their fraction.
  /(?:(?::|分)(\d\d)?(?:[.,](\d+))?)?[分秒]?(?: ?Uhr)?/,
  // AM or PM.
  /(?: ?([AaPp])\.?[Mm]\.?)?/,
  // An offset from UTC, or the abbreviation of a time zone.
  /(?: ?(?:(Z|UTC|GMT)? ?([+-]\d{1,2}(?::?\d\d)?)?(?: UTC| \([^)]+\))?|([A-Z]{2,5})))$/,
]
const TIME = new RegExp(TIME_PARTS.map(({ source }) => source).join(''))

/** Java and Unix write `Fri Sep 01 12:00:00 EDT 2017`. */
const YEAR_AFTER_CLOCK = /^(?<day>\w{3} \w{3} \d\d?) (?<clock>\d\d:\d\d:\d\d(?: \S+)?) (?<year>\d{4})$/

/**
 * Reads a date or time as people and programs write it.
 *
 * @param nowYear - years with two digits are not after it
 * @returns undefined when it is none
 */
export function parseCellTime(cell: Cell | undefined, order: DateOrder, nowYear = 2_099): WrittenTime | undefined {
  if (cell instanceof Date) {
    const [day = '', time = '00:00:00'] = formatCell(cell).split(' ')
    return { day, time, offset: undefined }
  }
  // Days of the week add nothing.
  const text = formatCell(cell)
    .replace(/ ?\([月火水木金土日]\)|^\p{L}{2,4}\.?,? (?=\d+[-/.])/u, '')
    .replace(YEAR_AFTER_CLOCK, '$<day> $<year> $<clock>')
  if (/^1\d{9}(?:\d{3})?(?:\.\d+)?$/.test(text)) {
    // Seconds or milliseconds since 1970.
    const iso = new Date(Number(text) * (/^\d{13}/.test(text) ? 1 : 1_000)).toISOString()
    return { day: iso.slice(0, 10), time: iso.slice(11, 23), offset: '+00:00' }
  }
  const [, date = text, half, hours, minutes = '00', seconds = '00', fraction, meridiem, zone, offset, zoneName] =
    TIME.exec(text) ?? []
  const day = parseDay(date.trim().replace(/,$/, ''), order, nowYear)
  if (day === undefined) return undefined
  if (hours === undefined) return { day, time: undefined, offset: undefined }
  const isAfternoon = half === '午後' || meridiem?.toLowerCase() === 'p'
  const is12 = half !== undefined || meridiem !== undefined
  const hour = is12 ? (Number(hours) % 12) + (isAfternoon ? 12 : 0) : Number(hours)
  if (hour > 23 || Number(minutes) > 59 || Number(seconds) > 59) return undefined
  const time = `${String(hour).padStart(2, '0')}:${minutes}:${seconds}${fraction === undefined ? '' : `.${fraction.slice(0, 3).padEnd(3, '0')}`}`
  return { day, time, offset: (zone ?? offset) && normalizeOffset(offset ?? ''), abbreviation: zoneName }
}

export function isDate(cell: Cell | undefined): boolean {
  return DATE_ORDERS.some((order) => parseCellTime(cell, order) !== undefined)
}

/** Whether a cell has a time of day other than midnight, which dates have in spreadsheets. */
export function hasTimeOfDay(cell: Cell): boolean {
  const { time, offset } = parseCellTime(cell, 'day-first') ?? parseCellTime(cell, 'month-first') ?? {}
  return time !== undefined && (offset !== undefined || !time.startsWith('00:00:00'))
}

/** Reads a time of day that has no date. */
export function parseTimeOfDay(cell: Cell | undefined): Omit<WrittenTime, 'day'> | undefined {
  // Workbooks have it as one of their first day.
  if (cell instanceof Date) return cell.getUTCFullYear() < 1_905 ? parseCellTime(cell, 'day-first') : undefined
  return /^(?:午[前後] ?)?\d\d?[:時h]\d/.test(formatCell(cell))
    ? parseCellTime(`2000-01-01 ${formatCell(cell)}`, 'day-first')
    : undefined
}

const NUMBERS = /^(\d{1,4})([-/.]|年) ?(\d{1,2})(?:[-/.]|月) ?(\d{1,4})(?:\.|日)?$/
const DAY_AND_NAME =
  /^(?:\p{L}+\.?,? )?(\d{1,2})(?:st|nd|rd|th|er|\.)?[- ]?(?:de )?(\p{L}{3,})\.?,?(?: de)?[- ]?(\d{4}|\d\d)$/u
const NAME_AND_DAY = /^(?:\p{L}+\.?,? )?(\p{L}{3,})\.? (\d{1,2})(?:st|nd|rd|th)?,? (\d{4})$/u

function parseDay(written: string, order: DateOrder, nowYear: number): string | undefined {
  // The year of the emperor, as Japanese offices write it.
  const text = written.replace(/^令和 ?(\d{1,2}|元)/, (_, year: string) => String(2018 + (Number(year) || 1)))
  const [, compactYear, compactMonth, compactDay] = /^(20\d\d)(\d\d)(\d\d)$/.exec(text) ?? []
  if (compactYear !== undefined) return formatDay(compactYear, compactMonth, compactDay)
  const [, first = '', mark, second = '', third = ''] = NUMBERS.exec(text) ?? []
  if (mark !== undefined) {
    if (first.length > 2) return formatDay(first, second, third)
    const isShort = third.length < 3
    if (mark === '.' && order !== 'year-first') return formatDay(parseYear(third, nowYear), second, first)
    if (order === 'year-first') return isShort ? formatDay(parseYear(first, nowYear), second, third) : undefined
    const [day, month] = order === 'day-first' ? [first, second] : [second, first]
    return formatDay(parseYear(third, nowYear), month, day)
  }
  const [, day, name = '', year = ''] = DAY_AND_NAME.exec(text) ?? []
  if (day !== undefined) return formatDay(parseYear(year, nowYear), parseMonth(name), day)
  const [, ownName = '', ownDay, ownYear] = NAME_AND_DAY.exec(text) ?? []
  return ownDay === undefined ? undefined : formatDay(ownYear, parseMonth(ownName), ownDay)
}

function parseYear(text: string, nowYear: number): number {
  const year = Number(text)
  if (text.length === 4) return year
  return text.length === 2 && 2_000 + year <= nowYear ? 2_000 + year : Number.NaN
}

function formatDay(year?: string | number, month?: string | number, day?: string | number): string | undefined {
  const text = [String(year), String(month).padStart(2, '0'), String(day).padStart(2, '0')].join('-')
  return /^(?:19|20)\d\d-\d\d-\d\d$/.test(text) && new Date(text).getUTCDate() === Number(day) ? text : undefined
}
