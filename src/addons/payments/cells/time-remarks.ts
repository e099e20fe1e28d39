// The date parser passes over some words, as in `VOID 31 Jan 2026 14:05 (refunded)`. Stored proofs depend on that, so
// this file finds those words without changing the parser.

import { isWeekday } from './calendar-names.ts'
import { YEAR_AFTER_TIME, isDate } from './dates.ts'
import { type WrittenZone, parseZone } from './time-zones.ts'

const FIRST_WORD = /^(?<word>\p{L}+)\.?,? (?<rest>.+)/u
/** Matches the brackets at the end of a time, unless they contain a Japanese weekday. */
const NOTE_IN_BRACKETS = /\((?![月火水木金土日]\))(?<note>[^)]+)\)$/
const CAPITALS_AT_END = /(?<![A-Z])(?!(?:[AP]M|UTC|GMT)$)[A-Z]{2,7}$/
const OFFSET_BEFORE_BRACKETS = /(?::\d\d|\.\d+| )(?:Z|UTC|GMT|[+-]\d[\d:]*)+ \(/
/** The names of these zones' islands and bases, such as Christmas and Easter, are more likely to be ordinary words. */
const REMOTE_ZONE = /^(?:Antarctica|Arctic|Atlantic|Indian|Pacific)\//

/** Returns the words in a valid date or time that don't affect how it is read. The result is empty if there are none. */
export function findTimeRemark(cell: string): string {
  if (!/[^\d :./+-]/.test(cell)) return ''
  const text = moveTimeToEnd(cell)

  const { word = '', rest } = FIRST_WORD.exec(text)?.groups ?? {}
  const isExtraWord = rest !== undefined && !isWeekday(word) && isDate(rest)

  const { note = '' } = NOTE_IN_BRACKETS.exec(text)?.groups ?? {}
  // A zone that contradicts the table's makes its row fail, unless the time has an offset of its own.
  const isCheckedZone = isZoneNotation(note) && !OFFSET_BEFORE_BRACKETS.test(text)

  const [capitals = ''] = CAPITALS_AT_END.exec(text) ?? []
  const remarks = [
    isExtraWord ? word : '',
    note === '' || isCheckedZone ? '' : `(${note})`,
    isZoneNotation(capitals) ? '' : capitals,
  ]
  return remarks.filter((remark) => remark !== '').join(' ')
}

function moveTimeToEnd(text: string): string {
  return text.replace(YEAR_AFTER_TIME, '$<day> $<year> $<time>')
}

/** Whether a text is nothing but an abbreviation, an offset or an IANA name. A city can also be a person or a shop. */
export function isZoneNotation(text: string): boolean {
  return /^(?:[A-Z]{2,4}|(?:UTC|GMT)? ?[+-][\d:]+|[A-Z][a-z]+\/[\w/+-]+)$/.test(text) && parseZone(text) !== undefined
}

/** Finds the time zone in the brackets after a time, as in `10:15 (PST)`, `10:15 (PST, late)` or `10:15 (Tokyo)`. */
export function findZoneInBrackets(text: string): (WrittenZone & { readonly name: string }) | undefined {
  const note = NOTE_IN_BRACKETS.exec(moveTimeToEnd(text))?.groups?.['note']
  if (note === undefined) return undefined

  const notation = [note, ...note.split(/[ ,;]+/)].find(isZoneNotation)
  if (notation !== undefined) return { ...parseZone(notation), name: notation }
  const { zone = '' } = parseZone(note) ?? {}
  return zone.includes('/') && !REMOTE_ZONE.test(zone) ? { zone, name: note } : undefined
}
