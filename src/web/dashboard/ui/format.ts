export function formatPercent(share: number): string {
  return `${(share * 100).toFixed(share < 0.001 && share > 0 ? 3 : 2)}%`
}

/** `0x1d44…f489`; cuts any long text. */
export function shortenHex(text: string): string {
  return text.length > 14 ? `${text.slice(0, 6)}…${text.slice(-4)}` : text
}

/** What the network calls its signers, by address: text that others chose. */
export type SignerNames = Readonly<Record<string, string>>

/** The name of a signer, or its address if it has none. */
export function formatSigner(signer: string, names: SignerNames = {}): string {
  const name = names[signer]
  return name === undefined ? shortenHex(signer) : isolateBidi(name)
}

/** A name in Arabic or Hebrew would otherwise change the order of the text around it. */
function isolateBidi(text: string): string {
  return `\u2068${text}\u2069`
}

const SEGMENTER = new Intl.Segmenter()

/** Shortens a name to `maxLength` characters as a reader counts them, including the ellipsis. */
export function truncateName(name: string, maxLength: number): string {
  const characters = Array.from(SEGMENTER.segment(name), ({ segment }) => segment)
  return characters.length > maxLength ? `${characters.slice(0, maxLength - 1).join('')}…` : name
}

/** The end of a peer id: all begin alike. */
export function shortenPeerId(text: string): string {
  return text.length > 8 ? `…${text.slice(-6)}` : text
}

/** Prevents line breaks within shortened addresses, by word joiners. */
export function preventLineBreaks(text: string): string {
  return text.replaceAll('…', '\u2060…\u2060')
}

/** A sentence of the node with names in place of addresses, which are shortened where there is none, and local times. */
export function localizeMessage(sentence: string, nowMs = Date.now()): string {
  return sentence
    .replace(/\b0x[0-9a-f]+ ("(?:[^"\\]|\\.)*")/g, (_, name: string) => isolateBidi(String(JSON.parse(name))))
    .replace(/\b0x[0-9a-f]{40,64}\b/g, (hex) => preventLineBreaks(shortenHex(hex)))
    .replace(/\b\d{4}-\d\d-\d\dT[\d:.]+Z/g, (time) => formatTime(Date.parse(time), nowMs))
}

export const SECOND_MS = 1_000
export const MINUTE_MS = 60 * SECOND_MS
export const HOUR_MS = 60 * MINUTE_MS
export const DAY_MS = 24 * HOUR_MS

/** `42 s`, `9 min`, `2 h 5 min`, `3 d 4 h`. */
export function formatDuration(ms: number): string {
  const left = Math.max(0, ms)
  if (left < MINUTE_MS) return `${Math.floor(left / SECOND_MS)} s`
  if (left < HOUR_MS) return `${Math.floor(left / MINUTE_MS)} min`
  const [large, small] = left < DAY_MS ? [HOUR_MS, MINUTE_MS] : [DAY_MS, HOUR_MS]
  const rest = Math.floor((left % large) / small)
  const units = left < DAY_MS ? ['h', 'min'] : ['d', 'h']
  return `${Math.floor(left / large)} ${units[0]}${rest === 0 ? '' : ` ${rest} ${units[1]}`}`
}

const INTERVAL_UNITS = [
  { name: 'day', ms: DAY_MS },
  { name: 'hour', ms: HOUR_MS },
  { name: 'minute', ms: MINUTE_MS },
] as const

/** An exact interval in words, to follow "every": `10 seconds`, `90 seconds`, `hour`. */
export function formatInterval(intervalMs: number): string {
  const unit = INTERVAL_UNITS.find(({ ms }) => intervalMs % ms === 0) ?? { name: 'second', ms: SECOND_MS }
  return intervalMs === unit.ms ? unit.name : `${intervalMs / unit.ms} ${unit.name}s`
}

/** Clocks differ by seconds: what seems to be in the future is `just now`. */
export function formatAge(ms: number): string {
  return ms < 5 * SECOND_MS ? 'just now' : `${formatDuration(ms)} ago`
}

const padTwoDigits = (value: number): string => String(value).padStart(2, '0')

/** `4:07` or `1:02:00`. */
export function formatCountdown(ms: number): string {
  const seconds = Math.max(0, Math.ceil(ms / SECOND_MS))
  const [hours, minutes, rest] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60, seconds % 60]
  return hours > 0 ? `${hours}:${padTwoDigits(minutes)}:${padTwoDigits(rest)}` : `${minutes}:${padTwoDigits(rest)}`
}

const TIME_FORMAT = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit', second: '2-digit' })
const DATE_FORMAT = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short' })
const DATE_WITH_YEAR_FORMAT = new Intl.DateTimeFormat('en-GB', { day: 'numeric', month: 'short', year: 'numeric' })

/** The local time zone at a time: `UTC+1`. It avoids `Intl`, which is slow, because every render needs it many times. */
export function formatTimeZone(timeMs: number): string {
  const offsetMinutes = -Math.round(new Date(timeMs).getTimezoneOffset())
  if (offsetMinutes === 0) return 'UTC'
  const hours = Math.floor(Math.abs(offsetMinutes) / 60)
  const minutes = Math.abs(offsetMinutes) % 60
  return `UTC${offsetMinutes < 0 ? '-' : '+'}${hours}${minutes === 0 ? '' : `:${padTwoDigits(minutes)}`}`
}

/** The local time with its zone, and with the date unless that is today. */
export function formatTime(timeMs: number, nowMs: number): string {
  return Number.isFinite(timeMs) ? `${formatLocalTime(timeMs, nowMs)} ${formatTimeZone(timeMs)}` : 'invalid time'
}

const WITH_SECONDS = /(:\d\d):\d\d/

/** As {@link formatTime}, to the minute. */
export function formatTimeToMinute(timeMs: number, nowMs: number): string {
  return formatTime(timeMs, nowMs).replace(WITH_SECONDS, '$1')
}

/** As {@link formatTime}, in a column whose head names the zone of now: summer time has another one. */
export function formatTableTime(timeMs: number, nowMs: number): string {
  const isSame = Number.isFinite(timeMs) && formatTimeZone(timeMs) === formatTimeZone(nowMs)
  return isSame ? formatLocalTime(timeMs, nowMs) : formatTime(timeMs, nowMs)
}

/** As {@link formatTableTime}, with seconds only if rounds are shorter than minutes. */
export function formatRoundTime(ms: number, intervalMs: number, nowMs: number): string {
  return intervalMs % MINUTE_MS === 0
    ? formatTableTime(ms, nowMs).replace(WITH_SECONDS, '$1')
    : formatTableTime(ms, nowMs)
}

function formatLocalTime(timeMs: number, nowMs: number): string {
  const time = TIME_FORMAT.format(timeMs)
  if (new Date(timeMs).toDateString() === new Date(nowMs).toDateString()) return time
  const isSameYear = new Date(timeMs).getFullYear() === new Date(nowMs).getFullYear()
  return `${(isSameYear ? DATE_FORMAT : DATE_WITH_YEAR_FORMAT).format(timeMs)}, ${time}`
}

/** `12:40 UTC+1`, with seconds if there are any. */
export function formatTimeOfDay(timeMs: number): string {
  const time = TIME_FORMAT.format(Math.round(timeMs / SECOND_MS) * SECOND_MS)
  return `${time.endsWith(':00') ? time.slice(0, -3) : time} ${formatTimeZone(timeMs)}`
}

const LONG_DATE_FORMAT = new Intl.DateTimeFormat('en-GB', { dateStyle: 'long' })

/** As in receipts: `20 December 2026 at 12:40:00 UTC+1`. */
export function formatDateTime(timeMs: number): string {
  return `${LONG_DATE_FORMAT.format(timeMs)} at ${TIME_FORMAT.format(timeMs)} ${formatTimeZone(timeMs)}`
}

const DATE_AND_TIME_FORMAT = new Intl.DateTimeFormat('en-GB', { dateStyle: 'medium', timeStyle: 'short' })
/** `December 2026` */
export const MONTH_FORMAT = new Intl.DateTimeFormat('en-GB', { month: 'long', year: 'numeric' })

/** A local range: `20 Dec 2026, 12:40 – 14:00`, or `20 Dec 2026` for a whole day. */
export function formatWindow({ fromMs, toMs }: { readonly fromMs: number; readonly toMs: number }): string {
  const isWhole = [fromMs, toMs].every((ms) => TIME_FORMAT.format(ms) === '00:00:00')
  return isWhole ? DATE_WITH_YEAR_FORMAT.formatRange(fromMs, toMs - 1) : DATE_AND_TIME_FORMAT.formatRange(fromMs, toMs)
}

const HOURS_AND_MINUTES_FORMAT = new Intl.DateTimeFormat('en-GB', { hour: '2-digit', minute: '2-digit' })

/** A label of a time axis. @param stepMs - how far labels are apart */
export function formatTimeTick(ms: number, stepMs: number): string {
  if (stepMs >= DAY_MS || HOURS_AND_MINUTES_FORMAT.format(ms) === '00:00') return DATE_FORMAT.format(ms)
  return (stepMs < MINUTE_MS ? TIME_FORMAT : HOURS_AND_MINUTES_FORMAT).format(ms)
}

/** Labels of a price axis with all decimals of `step`: a rounded label would be wrong. */
export function formatPriceTicks(splits: readonly number[], step: number): string[] {
  // Rounded, since 0.1 + 0.2 is not 0.3.
  const [mantissa = '', exponent = '0'] = step.toExponential(2).split('e')
  const places = Math.max(0, (mantissa.replace(/0+$/, '').split('.')[1]?.length ?? 0) - Number(exponent))
  const format = getNumberFormat(places)
  return splits.map((split) => format.format(split))
}

const numberFormats: Intl.NumberFormat[] = []

/** With thousands separators. Each is kept, since creating it takes much longer than using it. */
export function getNumberFormat(decimals: number): Intl.NumberFormat {
  const digits = { minimumFractionDigits: decimals, maximumFractionDigits: decimals }
  return (numberFormats[decimals] ??= new Intl.NumberFormat('en-US', digits))
}
