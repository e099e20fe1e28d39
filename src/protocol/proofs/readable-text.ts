import { formatLocalTime, parseTime } from '../../lib/time.ts'
import { formatCount, formatList } from '../../lib/text.ts'
import type { Address } from '../address.ts'
import type { Member } from '../members/network-version.ts'

/** Formats numbers, times and signers for the check page. The templates of proof files have their own frozen formats. */

const NUMBER = /* @__PURE__ */ new Intl.NumberFormat('en', { minimumFractionDigits: 2, maximumFractionDigits: 18 })
const DATE = /* @__PURE__ */ new Intl.DateTimeFormat('en-GB', {
  day: 'numeric',
  month: 'long',
  year: 'numeric',
  timeZone: 'UTC',
})

/** A decimal number with all its decimals, as `3,059.10`. Other texts stay as they are. */
export function formatReadableNumber(text: string): string {
  return /^\d+(?:\.\d+)?$/.test(text) ? NUMBER.format(text as `${number}`) : text
}

/** `21 December 2026 at 23:25 UTC`. */
export function formatReadableTime(ms: number): string {
  const time = formatLocalTime(ms, 'UTC').slice(11, 16)
  return `${DATE.format(ms)} at ${time} UTC`
}

/** A text with its days and times in words, as `2026-12-21` and `2026-12-21T23:25:01Z`. */
export function spellOutDates(text: string): string {
  return text.replaceAll(/\b\d{4}-\d\d-\d\d(?:T[\d:]+Z)?/g, (moment) => {
    const ms = parseTime(moment) ?? 0
    return moment.endsWith('Z') ? formatReadableTime(ms) : DATE.format(ms)
  })
}

/** As UTC+05:30. */
export function formatUtcOffset(offset: number): string {
  const size = formatLocalTime(Math.abs(offset), 'UTC').slice(11, 16)
  return `UTC${offset < 0 ? '-' : '+'}${size}`
}

/** A signed source, as `Coinbase`. @param names - those in it */
export function formatReadableSource(names: readonly string[]): string {
  const text = formatList(names.map((name) => `${name.charAt(0).toUpperCase()}${name.slice(1)}`))
  return names.length === 1 ? text : `${text} (median)`
}

/** Signers by their names, which others chose. Those without one are counted. @param members - of their network */
export function formatSignerNames(
  signers: Iterable<Address>,
  members: readonly Pick<Member, 'signer' | 'name'>[] = [],
): string {
  const names = new Map(members.map(({ signer, name }) => [signer, name]))
  const all = Array.from(new Set(signers), (signer) => names.get(signer) ?? '')
  // Arabic or Hebrew would otherwise change the order of the text around it.
  const named = all.flatMap((name) => (name === '' ? [] : `\u2068${name}\u2069`))
  const others = all.length - named.length
  const rest = formatCount(others, named.length === 0 ? 'signer' : 'other signer')
  return formatList(others === 0 ? named : [...named, rest])
}
