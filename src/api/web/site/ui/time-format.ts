/** Formats durations and times. All times are displayed in the browser's time zone. */

export const SECOND_MS = 1_000
export const MINUTE_MS = 60 * SECOND_MS
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS

const TIME_FORMAT = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit', second: '2-digit' })
const HOURS_AND_MINUTES_FORMAT = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' })
const DATE_FORMAT = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' })
const DATE_WITH_YEAR_FORMAT = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', year: 'numeric' })
const LONG_DATE_FORMAT = new Intl.DateTimeFormat('en-GB', { dateStyle: 'long' })
const DATE_AND_TIME_FORMAT = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'short' })
/** Formats a month, for example as `December 2026`. */
export const MONTH_FORMAT = new Intl.DateTimeFormat('en-GB', { month: 'long', year: 'numeric' })

/** Formats a duration, rounded down, for example as `42 s`, `9 min`, `2 h 5 min` or `3 d 4 h`. */
export function formatDuration(durationMs: number): string {
  const ms = Math.max(0, durationMs)
  if (ms < MINUTE_MS) return `${Math.floor(ms / SECOND_MS)} s`
  if (ms < HOUR_MS) return `${Math.floor(ms / MINUTE_MS)} min`

  if (ms < DAY_MS) {
    const hours = Math.floor(ms / HOUR_MS)
    const minutes = Math.floor((ms % HOUR_MS) / MINUTE_MS)
    return minutes === 0 ? `${hours} h` : `${hours} h ${minutes} min`
  }

  const days = Math.floor(ms / DAY_MS)
  const hours = Math.floor((ms % DAY_MS) / HOUR_MS)
  return hours === 0 ? `${days} d` : `${days} d ${hours} h`
}

/** Like {@link formatDuration}, but first rounds up to a whole second. */
export function formatDurationRoundedUp(durationMs: number): string {
  return formatDuration(durationMs + (SECOND_MS - 1))
}

const INTERVAL_UNITS = [
  { name: 'day', ms: DAY_MS },
  { name: 'hour', ms: HOUR_MS },
  { name: 'minute', ms: MINUTE_MS },
] as const

/** Formats an interval without rounding, to follow the word "every": `10 seconds`, `90 seconds` or `hour`. */
export function formatInterval(intervalMs: number): string {
  const unit = INTERVAL_UNITS.find(({ ms }) => intervalMs % ms === 0) ?? { name: 'second', ms: SECOND_MS }
  if (intervalMs === unit.ms) return unit.name
  return `${intervalMs / unit.ms} ${unit.name}s`
}

/** Formats an age, for example as `9 min ago`. Ages below 5 s are `just now`, including negative ages caused by clock skew. */
export function formatAge(ageMs: number): string {
  if (ageMs < 5 * SECOND_MS) return 'just now'
  return `${formatDuration(ageMs)} ago`
}

/** Formats the remaining time, rounded up, for example as `4:07` or `1:02:00`. */
export function formatCountdown(remainingMs: number): string {
  const totalSeconds = Math.max(0, Math.ceil(remainingMs / SECOND_MS))
  const hours = Math.floor(totalSeconds / 3_600)
  const minutes = Math.floor(totalSeconds / 60) % 60
  const seconds = padTwoDigits(totalSeconds % 60)
  if (hours > 0) return `${hours}:${padTwoDigits(minutes)}:${seconds}`
  return `${minutes}:${seconds}`
}

function padTwoDigits(value: number): string {
  return String(value).padStart(2, '0')
}

/**
 * Formats the browser's UTC offset at the given time, for example as `UTC+1`. Every render calls this many times, so it
 * avoids `Intl`, which is slow.
 */
export function formatTimeZone(timeMs: number): string {
  const offsetMinutes = -Math.round(new Date(timeMs).getTimezoneOffset())
  if (offsetMinutes === 0) return 'UTC'

  const sign = offsetMinutes < 0 ? '-' : '+'
  const hours = Math.floor(Math.abs(offsetMinutes) / 60)
  const minutes = Math.abs(offsetMinutes) % 60
  if (minutes === 0) return `UTC${sign}${hours}`
  return `UTC${sign}${hours}:${padTwoDigits(minutes)}`
}

/** Formats a time with its time zone, for example as `12:40:00 UTC+1`. The date is included unless it is today. */
export function formatTime(timeMs: number, nowMs: number): string {
  if (!Number.isFinite(timeMs)) return 'invalid time'
  return `${formatTimeWithoutZone(timeMs, nowMs)} ${formatTimeZone(timeMs)}`
}

/** Like {@link formatTime}, but without seconds. */
export function formatTimeToMinute(timeMs: number, nowMs: number): string {
  return removeSeconds(formatTime(timeMs, nowMs))
}

/**
 * Like {@link formatTime}, for a table column whose header shows the current time zone. The zone is included only if it
 * differs from the current one, which happens after a switch to or from daylight saving time.
 */
export function formatTableTime(timeMs: number, nowMs: number): string {
  const isInCurrentZone = Number.isFinite(timeMs) && formatTimeZone(timeMs) === formatTimeZone(nowMs)
  if (isInCurrentZone) return formatTimeWithoutZone(timeMs, nowMs)
  return formatTime(timeMs, nowMs)
}

/** Like {@link formatTableTime}, but without seconds if the round interval is a whole number of minutes. */
export function formatRoundTime(timeMs: number, intervalMs: number, nowMs: number): string {
  const time = formatTableTime(timeMs, nowMs)
  return intervalMs % MINUTE_MS === 0 ? removeSeconds(time) : time
}

function removeSeconds(formattedTime: string): string {
  return formattedTime.replace(/(?<minutes>:\d\d):\d\d/, '$<minutes>')
}

function formatTimeWithoutZone(timeMs: number, nowMs: number): string {
  const time = TIME_FORMAT.format(timeMs)
  const date = new Date(timeMs)
  const today = new Date(nowMs)
  if (date.toDateString() === today.toDateString()) return time

  const dateFormat = date.getFullYear() === today.getFullYear() ? DATE_FORMAT : DATE_WITH_YEAR_FORMAT
  return `${dateFormat.format(timeMs)}, ${time}`
}

/** Formats a time without its date, for example as `12:40 UTC+1`. Seconds are included unless they are zero. */
export function formatTimeOfDay(timeMs: number): string {
  const time = TIME_FORMAT.format(Math.round(timeMs / SECOND_MS) * SECOND_MS)
  return `${time.replace(/:00$/, '')} ${formatTimeZone(timeMs)}`
}

/** Formats a time in the style of receipts, for example as `20 December 2026 at 12:40:00 UTC+1`. */
export function formatDateTime(timeMs: number): string {
  return `${LONG_DATE_FORMAT.format(timeMs)} at ${TIME_FORMAT.format(timeMs)} ${formatTimeZone(timeMs)}`
}

/** Formats a time window, for example as `20 Dec 2026, 12:40 – 14:00`, or as `20 Dec 2026` if it is a whole day. */
export function formatWindow({ fromMs, toMs }: { readonly fromMs: number; readonly toMs: number }): string {
  const coversWholeDays = isMidnight(fromMs) && isMidnight(toMs)
  // The end is exclusive. Without subtracting a millisecond, the range would include the following day.
  if (coversWholeDays) return DATE_WITH_YEAR_FORMAT.formatRange(fromMs, toMs - 1)
  return DATE_AND_TIME_FORMAT.formatRange(fromMs, toMs)
}

function isMidnight(timeMs: number): boolean {
  return TIME_FORMAT.format(timeMs) === '00:00:00'
}

/**
 * Formats a label on the chart's time axis. At midnight, the label is the date.
 *
 * @param stepMs - the time between two labels, which determines their precision
 */
export function formatTimeTick(timeMs: number, stepMs: number): string {
  if (stepMs >= DAY_MS || HOURS_AND_MINUTES_FORMAT.format(timeMs) === '00:00') return DATE_FORMAT.format(timeMs)
  const format = stepMs < MINUTE_MS ? TIME_FORMAT : HOURS_AND_MINUTES_FORMAT
  return format.format(timeMs)
}
