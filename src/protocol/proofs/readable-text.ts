/** Formats numbers, times and signers for the check page. The templates of proof files have their own frozen formats. */
import { formatCount, formatList } from '../../lib/text.ts'
import { formatLocalTime, parseTime } from '../../lib/time.ts'
import type { Address } from '../address.ts'
import type { Member } from '../members/network-version.ts'

const NUMBER_FORMAT = /* @__PURE__ */ new Intl.NumberFormat('en', {
  minimumFractionDigits: 2,
  maximumFractionDigits: 18,
})
const DATE_FORMAT = /* @__PURE__ */ new Intl.DateTimeFormat('en-GB', {
  day: 'numeric',
  month: 'long',
  year: 'numeric',
  timeZone: 'UTC',
})

/** Turns `3059.1` into `3,059.10` without dropping any decimals. A string that is not a number is returned unchanged. */
export function formatReadableNumber(text: string): string {
  const isDecimalNumber = /^\d+(?:\.\d+)?$/.test(text)
  return isDecimalNumber ? NUMBER_FORMAT.format(text as `${number}`) : text
}

/** Returns, for example, `21 December 2026 at 23:25 UTC`. */
export function formatReadableTime(timeMs: number): string {
  const timeOfDay = formatHoursAndMinutes(timeMs)
  return `${DATE_FORMAT.format(timeMs)} at ${timeOfDay} UTC`
}

/** Replaces the ISO dates and times in a message, such as `2026-12-21` and `2026-12-21T23:25:01Z`, with readable ones. */
export function spellOutDates(message: string): string {
  return message.replaceAll(/\b\d{4}-\d\d-\d\d(?:T[\d:]+Z)?/g, (isoDate) => {
    const timeMs = parseTime(isoDate) ?? 0
    return isoDate.endsWith('Z') ? formatReadableTime(timeMs) : DATE_FORMAT.format(timeMs)
  })
}

/** Returns, for example, `UTC+05:30`. */
export function formatUtcOffset(offsetMs: number): string {
  const sign = offsetMs < 0 ? '-' : '+'
  return `UTC${sign}${formatHoursAndMinutes(Math.abs(offsetMs))}`
}

function formatHoursAndMinutes(timeMs: number): string {
  return formatLocalTime(timeMs, 'UTC').slice(11, 16)
}

/** Formats the exchanges in a price's source, for example as `Coinbase`, or as `Coinbase and Kraken (median)`. */
export function formatReadableSource(exchanges: readonly string[]): string {
  const list = formatList(exchanges.map((name) => `${name.charAt(0).toUpperCase()}${name.slice(1)}`))
  return exchanges.length === 1 ? list : `${list} (median)`
}

/**
 * Lists the signers that have a name and counts the rest, for example `Alice, Bob and 2 other signers`.
 *
 * @param members - the members of the network. Other people chose their names, so the result is untrusted text.
 */
export function formatSignerNames(
  signers: Iterable<Address>,
  members: readonly Pick<Member, 'signer' | 'name'>[] = [],
): string {
  const namesBySigner = new Map(members.map(({ signer, name }) => [signer, name]))
  const allNames = Array.from(new Set(signers), (signer) => namesBySigner.get(signer) ?? '')
  // The Unicode isolate characters stop an Arabic or Hebrew name from reordering the text around it.
  const names = allNames.filter((name) => name !== '').map((name) => `\u2068${name}\u2069`)

  const unnamedCount = allNames.length - names.length
  if (unnamedCount === 0) return formatList(names)
  const noun = names.length === 0 ? 'signer' : 'other signer'
  return formatList([...names, formatCount(unnamedCount, noun)])
}
