/** What {@link parseTime} reads, to follow `it must be`. */
export const TIME_FORMAT_HINT = 'a day in UTC, such as 2026-01-31, or a time, such as 2026-01-31T12:00:00Z'

const MOMENT =
  /^(\d{4}-\d\d-\d\d)(?:[T ]((?:[01]\d|2[0-3]):\d\d(?::\d\d(?:\.\d+)?)?) ?(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?))?$/
/** A time between two milliseconds, of which JavaScript parses the earlier one. */
const BETWEEN_MILLISECONDS = /\.\d{3}\d*[1-9]/

/**
 * Parses a day, which stands for its start in UTC, or a time with its offset: as in RFC 3339, as Postgres and Python print it
 * (`2026-01-31 12:00:00.25+00`), or as exchanges export it (`2026-01-31 12:00:00 UTC`). Seconds may be left out.
 *
 * @returns the first millisecond since the Unix epoch that is not before it; undefined when the text is neither
 */
export function parseTime(text: string): number | undefined {
  const [, day, time = '00:00', hours = '+00', minutes = '00'] = MOMENT.exec(text.toUpperCase()) ?? []
  // JavaScript takes February 30 for a day in March.
  if (day === undefined || !new Date(`${day}T00:00:00Z`).toJSON()?.startsWith(day)) return undefined
  const ms = Date.parse(`${day}T${time}${hours}:${minutes}`)
  // Leap seconds are well-formed, but JavaScript has none.
  if (Number.isNaN(ms)) return undefined
  return BETWEEN_MILLISECONDS.test(time) ? ms + 1 : ms
}

export const DAY_MS = 86_400_000
export const HOUR_MS = 3_600_000
const MINUTE_MS = 60_000

/** The day, as 2026-01-31, that begins in UTC at this time; undefined when none does. */
export function findDayStartingAt(ms: number): string | undefined {
  return ms % DAY_MS === 0 ? new Date(ms).toISOString().slice(0, 10) : undefined
}

/** What {@link isTimeZone} accepts, to follow `it must be`. */
export const TIME_ZONE_HINT = 'UTC or the name of an IANA time zone, as Asia/Tokyo'

/** Abbreviations are refused: IST is the time of India or of Israel, and CET has summer time or not. */
export function isTimeZone(text: string): boolean {
  return /^(?:UTC|[A-Za-z_]+\/[\w+/-]+)$/.test(text) && isKnownTimeZone(text)
}

/** Whether this runtime knows it, also as an abbreviation or offset. */
export function isKnownTimeZone(text: string): boolean {
  // Without it, the first look at a time zone loads all of them.
  if (text === 'UTC') return true
  try {
    return Intl.DateTimeFormat('en', { timeZone: text }) !== undefined
  } catch {
    return false
  }
}

/** JavaScript and browsers call them so; Postgres may know only the names of today. */
const FORMER_TIME_ZONES: Readonly<Record<string, string>> = {
  'Africa/Asmera': 'Africa/Asmara',
  'America/Buenos_Aires': 'America/Argentina/Buenos_Aires',
  'America/Catamarca': 'America/Argentina/Catamarca',
  'America/Coral_Harbour': 'America/Atikokan',
  'America/Cordoba': 'America/Argentina/Cordoba',
  'America/Godthab': 'America/Nuuk',
  'America/Indianapolis': 'America/Indiana/Indianapolis',
  'America/Jujuy': 'America/Argentina/Jujuy',
  'America/Louisville': 'America/Kentucky/Louisville',
  'America/Mendoza': 'America/Argentina/Mendoza',
  'Asia/Calcutta': 'Asia/Kolkata',
  'Asia/Katmandu': 'Asia/Kathmandu',
  'Asia/Rangoon': 'Asia/Yangon',
  'Asia/Saigon': 'Asia/Ho_Chi_Minh',
  'Atlantic/Faeroe': 'Atlantic/Faroe',
  'Europe/Kiev': 'Europe/Kyiv',
  'Pacific/Enderbury': 'Pacific/Kanton',
  'Pacific/Ponape': 'Pacific/Pohnpei',
  'Pacific/Truk': 'Pacific/Chuuk',
}

/** The name that a time zone has today. */
export function getCurrentTimeZoneName(name: string): string {
  return FORMER_TIME_ZONES[name] ?? name
}

const LOCAL = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d)?))?$/

/**
 * The moments at which clocks of a time zone show a time without an offset, as 2026-01-31 14:05, or a day, which stands for
 * its start: milliseconds since the Unix epoch. None if the text is something else, or clocks skip that time; two if they
 * show it twice, when summer time ends.
 */
export function parseLocalTime(text: string, timeZone: string): readonly number[] {
  const [, day, time = '00:00'] = LOCAL.exec(text) ?? []
  const shown = parseTime(`${day}T${time}Z`)
  if (shown === undefined) return []
  return getCandidateTimes(shown, timeZone).filter((ms) => ms + getZoneOffsetMs(ms, timeZone) === shown)
}

/** Offsets change by less than a day, and not twice within two. */
function getCandidateTimes(shown: number, timeZone: string): readonly number[] {
  const offsets = new Set([shown - DAY_MS, shown + DAY_MS].map((ms) => getZoneOffsetMs(ms, timeZone)))
  return Array.from(offsets, (offset) => shown - offset)
}

function getZoneOffsetMs(ms: number, timeZone: string): number {
  return Date.parse(`${formatLocalTime(ms, timeZone).replace(' ', 'T')}Z`) - ms
}

/** By how much clocks are ahead of UTC from a time on, milliseconds. */
export interface ZoneOffset {
  readonly from: number
  readonly offset: number
}

/** The name of a time zone, or its offsets in some period, oldest first: these stay when a law changes the zone. */
export type TimeZone = string | readonly ZoneOffset[]

/** The offsets of a time zone in a period. */
export function listZoneOffsets(timeZone: string, fromMs: number, toMs: number): readonly ZoneOffset[] {
  const offsets: ZoneOffset[] = []
  for (let ms = Math.floor(fromMs / DAY_MS) * DAY_MS; ms < toMs + DAY_MS; ms += DAY_MS) {
    const offset = getZoneOffsetMs(ms, timeZone)
    if (offset === offsets.at(-1)?.offset) continue
    const isFirst = offsets.length === 0
    // Clocks change at whole minutes.
    const minute = findFirstInteger(
      (ms - DAY_MS) / MINUTE_MS,
      ms / MINUTE_MS,
      (each) => getZoneOffsetMs(each * MINUTE_MS, timeZone) === offset,
    )
    offsets.push({ from: isFirst ? ms : minute * MINUTE_MS, offset })
  }
  return offsets
}

/** Whether clocks of a time zone have, or once had, this offset. */
export function hasEverHadOffset(timeZone: string, offset: number): boolean {
  // Summer time lasts longer than two weeks, and no data says more of the time after 2037.
  for (let ms = 0; ms < Date.UTC(2038); ms += 14 * DAY_MS) if (getZoneOffsetMs(ms, timeZone) === offset) return true
  return false
}

const clocks = new Map<string, Intl.DateTimeFormat>()

/** What clocks in a time zone show, as 2026-01-31 14:05:06. */
export function formatLocalTime(ms: number, timeZone: TimeZone): string {
  if (typeof timeZone !== 'string') {
    const { offset = 0 } = timeZone.findLast(({ from }) => from <= ms) ?? timeZone[0] ?? {}
    return formatLocalTime(ms + offset, 'UTC')
  }
  let clock = clocks.get(timeZone)
  if (clock === undefined) {
    // Swedes write times so. Years of other calendars are only for those who read the text.
    const format = { calendar: 'gregory', numberingSystem: 'latn', dateStyle: 'short', timeStyle: 'medium' } as const
    clock = new Intl.DateTimeFormat('sv', { timeZone, ...format })
    clocks.set(timeZone, clock)
  }
  return clock.format(ms)
}

/** The day of a time, such as `2026-11-20`. */
export function formatLocalDay(timeMs: number, timeZone: TimeZone): string {
  return formatLocalTime(timeMs, timeZone).slice(0, 10)
}

export function getNextDay(day: string): string {
  return new Date(Date.parse(day) + DAY_MS).toISOString().slice(0, 10)
}

/** The first millisecond of a day, which may be another one than midnight when the clocks change. */
export function getStartOfDay(day: string, timeZone: TimeZone): number {
  // No time zone differs from UTC by more than 14 hours.
  const end = Date.parse(day) + 15 * HOUR_MS
  return findFirstInteger(end - 30 * HOUR_MS, end, (ms) => formatLocalDay(ms, timeZone) >= day)
}

/** The first whole number after one, and up to another one, from which on something is true. */
function findFirstInteger(before: number, end: number, isTrue: (value: number) => boolean): number {
  if (end - before <= 1) return end
  const middle = Math.floor((before + end) / 2)
  return isTrue(middle) ? findFirstInteger(before, middle, isTrue) : findFirstInteger(middle, end, isTrue)
}

/** A part of each day, from a time on and before another one, as 15:00 and 16:00. */
export type DailyHours = readonly [from: string, to: string]

/** What {@link parseDailyHours} reads, to follow `it must be`. */
export const DAILY_HOURS_HINT = 'two times of a day, as 15:00-16:00; the last one may be 24:00'

export function parseDailyHours(text: string): DailyHours | undefined {
  const [, from = '', to = ''] = /^((?:[01]\d|2[0-3]):[0-5]\d)-((?:[01]\d|2[0-3]):[0-5]\d|24:00)$/.exec(text) ?? []
  return from < to ? [from, to] : undefined
}

/**
 * When clocks show a time on a day, milliseconds since the Unix epoch. As in Postgres, it is the later one if they show it twice,
 * and the time that they would have shown without the change if they skip it.
 */
export function getTimeOnDay(day: string, time: string, timeZone: string): number {
  if (time === '24:00') return getTimeOnDay(getNextDay(day), '00:00', timeZone)
  const moments = parseLocalTime(`${day} ${time}`, timeZone)
  return Math.max(...(moments.length > 0 ? moments : getCandidateTimes(Date.parse(`${day}T${time}Z`), timeZone)))
}
