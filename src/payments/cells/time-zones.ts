import { DAY_MS, HOUR_MS, isTimeZone, parseLocalTime, formatLocalTime, listZoneOffsets } from '../../lib/time.ts'
import { type Result } from '../../lib/result.ts'

/** What a file says of a time zone. */
interface WrittenZone {
  /** An offset, as `+09:00`, or the name of a time zone. */
  readonly zone?: string | undefined
  /** An abbreviation, as `CET`. */
  readonly abbreviation?: string | undefined
}

/** A date as a file has it, perhaps with a time of day. */
export interface WrittenTime extends Pick<WrittenZone, 'abbreviation'> {
  /** Such as `2026-01-31`. */
  readonly day: string
  /** Such as `14:05:00.123`. */
  readonly time: string | undefined
  /** Such as `+09:00`; undefined if the time does not say it. */
  readonly offset: string | undefined
}

/**
 * Abbreviations by hours from UTC. Some stand for several time zones, and people write those of standard time in summer, too: these
 * have a time zone that shows when summer is.
 */
const ZONE_ABBREVIATIONS: readonly (readonly [hours: number, names: string, zone?: string])[] = [
  [-10, 'HST'],
  [-8, 'PST PT', 'America/Los_Angeles'],
  [-7, 'PDT'],
  [-7, 'MST MT', 'America/Denver'],
  [-6, 'MDT'],
  [-6, 'CST CT', 'America/Chicago'],
  [-5, 'CDT'],
  [-5, 'EST ET', 'America/New_York'],
  [-4, 'EDT'],
  [-3, 'BRT'],
  [0, 'WET', 'Europe/Lisbon'],
  [1, 'WEST BST IST'],
  [1, 'CET MEZ', 'Europe/Berlin'],
  [2, 'CEST MESZ IST SAST'],
  [2, 'EET', 'Europe/Athens'],
  [3, 'EEST MSK'],
  [4, 'GST'],
  [5.5, 'IST'],
  [6, 'BST'],
  [8, 'CST HKT SGT AWST'],
  [9, 'JST KST'],
  [10, 'AEST', 'Australia/Sydney'],
  [11, 'AEDT'],
  [12, 'NZST', 'Pacific/Auckland'],
  [13, 'NZDT'],
]

const CITY_ZONES = [...Intl.supportedValuesOf('timeZone'), 'US/Eastern', 'US/Central', 'US/Mountain', 'US/Pacific']

function findZonesByAbbreviation(name: string): typeof ZONE_ABBREVIATIONS {
  return name === '' ? [] : ZONE_ABBREVIATIONS.filter(([, names]) => names.split(' ').includes(name))
}

/** As `+09:00`, of `+9` or `+0900`. */
export function normalizeOffset(text: string): string {
  const [, sign = '+', hours = '', minutes = '00'] = /^([+-])(\d{1,2}):?(\d\d)?$/.exec(text) ?? []
  return `${sign}${hours.padStart(2, '0')}:${minutes}`
}

/** Parses an offset such as `+01:00`, `-5` or `UTC+1`. */
function parseFixedOffset(text: string): string | undefined {
  const [, offset] = /^(?:UTC|GMT)? ?([+-]\d\d?(?::?[0-5]\d)?)$/i.exec(text) ?? []
  const normalized = offset === undefined ? undefined : normalizeOffset(offset)
  return Number(normalized?.slice(1, 3)) <= 14 ? normalized : undefined
}

/** What {@link parsePaymentTimeZone} accepts, to follow "it should be". */
export const PAYMENT_TIME_ZONE_DESCRIPTION = 'UTC, an IANA time zone such as Asia/Tokyo, or an offset such as +01:00'

/** Parses a time zone as a user types it. Offsets are returned in the form `+01:00`. */
export function parsePaymentTimeZone(text: string): string | undefined {
  if (isTimeZone(text)) return text
  const offset = parseFixedOffset(text)
  return offset?.endsWith('00:00') === true ? 'UTC' : offset
}

/** What a cell says of the time zone of its line. */
export function parseZone(text: string): WrittenZone | undefined {
  if (/^(?:[+-]\d\d?(?::?\d\d)?|0)$/.test(text)) return { zone: normalizeOffset(text) }
  return /^(?:\(?(?:UTC|GMT)(?:$| ?[+-]\d)|[A-Z]{2,4}$|[A-Z][a-z]+\/[\w/+-]+$)/.test(text)
    ? findZoneInText(text)
    : findZoneByCity(text)
}

/** As `Berlin` and `Eastern Time`. */
function findZoneByCity(text: string): WrittenZone | undefined {
  const end = `/${text.replace(/ (?:time|zeit)$/i, '').replaceAll(' ', '_')}`
  const zone = text === '' ? undefined : CITY_ZONES.find((name) => name.endsWith(end))
  return zone === undefined ? undefined : { zone }
}

/** The time zone that a heading names, as `Date (UTC)`. */
export function findZoneInText(heading: string): WrittenZone | undefined {
  const [name = ''] = /[A-Z][A-Za-z]+\/[\w/+-]+/.exec(heading) ?? []
  if (isTimeZone(name)) return { zone: name }
  const [utc, offset = ''] = /(?:utc|(?<![a-z])gmt(?![a-z])) ?([+-]\d{1,2}(?::?\d\d)?)?/i.exec(heading) ?? []
  if (utc !== undefined) return { zone: normalizeOffset(offset) }
  const [, bareOffset] = /(?<![\w:])([+-]\d\d:?\d\d)(?![\w:])/.exec(heading) ?? []
  if (bareOffset !== undefined && parseFixedOffset(bareOffset) !== undefined)
    return { zone: normalizeOffset(bareOffset) }
  const words = heading.replace(/_[a-z]{3,4}$/, (end) => end.toUpperCase()).split(/[\W_]+/)
  const zoneName = words.find((word) => findZonesByAbbreviation(word).length > 0)
  const [, city = ''] = /\(([A-Z][a-z][\w ]+)\)/.exec(heading) ?? []
  return zoneName === undefined ? findZoneByCity(city) : { abbreviation: zoneName }
}

const stableOffsets = new Map<string, number | undefined>()

/** The offset of a time zone, unless it changes around that day. `Intl` is too slow to ask it for each payment. */
function getStableOffset(ms: number, zone: string): number | undefined {
  const key = `${zone} ${Math.floor(ms / DAY_MS)}`
  if (!stableOffsets.has(key)) {
    const [first, next] = listZoneOffsets(zone, ms - DAY_MS, ms + 2 * DAY_MS)
    stableOffsets.set(key, next === undefined ? first?.offset : undefined)
  }
  return stableOffsets.get(key)
}

/** What clocks in a time zone show, as 2026-01-31 14:05:06. */
export function formatLocalDateTime(ms: number, zone: string): string {
  const offset = getStableOffset(ms, zone)
  return offset === undefined
    ? formatLocalTime(ms, zone)
    : new Date(ms + offset).toISOString().slice(0, 19).replace('T', ' ')
}

/**
 * The moment of a time, milliseconds since the Unix epoch, or why there is none.
 *
 * @param zone - an offset or a time zone, for times that say none
 */
export function resolveTime(
  { day, time = '00:00:00', offset, abbreviation: zoneName = '' }: WrittenTime,
  zone: string | undefined,
): Result<number> {
  const named = offset === undefined ? findZonesByAbbreviation(zoneName) : []
  const fixed = offset ?? (named.length === 0 && /^[+-]|^UTC$/.test(zone ?? '') ? zone?.replace('UTC', 'Z') : undefined)
  const shownMs = Date.parse(`${day}T${time}${fixed ?? 'Z'}`)
  if (Number.isNaN(shownMs)) return { error: 'there is no such time' }
  if (fixed !== undefined) return shownMs
  const momentsIn = (name: string): readonly number[] => {
    const steady = getStableOffset(shownMs, name)
    if (steady !== undefined) return [shownMs - steady]
    return parseLocalTime(`${day} ${time.slice(0, 8)}`, name).map((ms) => ms + (shownMs % 1_000))
  }
  const moments = zone === undefined ? [] : momentsIn(zone)
  for (const [hours, , ownZone] of named) {
    const ms = shownMs - hours * HOUR_MS
    if (moments.includes(ms)) return ms
    const isSummer = ownZone !== undefined && !momentsIn(ownZone).includes(ms)
    if (isSummer && moments[0] === ms - HOUR_MS) return moments[0]
    if (!isSummer && named.length === 1) return ms
  }
  if (named.length > 0 || zone === undefined)
    return { error: `its time is in ${zoneName}, not in ${zone}: choose another --timezone` }
  const [ms, again] = moments
  if (again !== undefined)
    return { error: `clocks in ${zone} showed this time twice, so it needs an offset such as +02:00` }
  return ms ?? { error: `clocks in ${zone} skipped this time` }
}
