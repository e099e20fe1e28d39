import { localText, readMoment } from '../../lib/moment.ts'
import { counted, enumerated } from '../../lib/text.ts'
import type { Address } from '../address.ts'
import type { Member, NetworkVersion } from '../members/network-version.ts'

/** How files write numbers and times for people, beside the texts that programs read. */

const NUMBER = /* @__PURE__ */ new Intl.NumberFormat('en', { minimumFractionDigits: 2, maximumFractionDigits: 18 })
const DATE = /* @__PURE__ */ new Intl.DateTimeFormat('en-GB', {
  day: 'numeric',
  month: 'long',
  year: 'numeric',
  timeZone: 'UTC',
})

/** A decimal number with all its decimals, as `3,059.10`. Other texts stay as they are. */
export function readableNumber(text: string): string {
  return /^\d+(?:\.\d+)?$/.test(text) ? NUMBER.format(text as `${number}`) : text
}

/** `21 December 2026 at 23:25 UTC`. @param offset - by how many milliseconds the reader's clocks are ahead of UTC */
export function readableTime(ms: number, offset = 0): string {
  const time = localText(ms + offset, 'UTC').slice(11, 16)
  return `${DATE.format(ms + offset)} at ${time} ${offset === 0 ? 'UTC' : offsetText(offset)}`
}

/** A text with its days and times in words, as `2026-12-21` and `2026-12-21T23:25:01Z`. */
export function readableMoments(text: string): string {
  return text.replaceAll(/\b\d{4}-\d\d-\d\d(?:T[\d:]+Z)?/g, (moment) => {
    const ms = readMoment(moment) ?? 0
    return moment.endsWith('Z') ? readableTime(ms) : DATE.format(ms)
  })
}

/** As UTC+05:30. */
export function offsetText(offset: number): string {
  const size = localText(Math.abs(offset), 'UTC').slice(11, 16)
  return `UTC${offset < 0 ? '-' : '+'}${size}`
}

/** A signed source, as `Coinbase`. @param names - those in it */
export function readableSource(names: readonly string[]): string {
  const text = enumerated(names.map((name) => `${name.charAt(0).toUpperCase()}${name.slice(1)}`))
  return names.length === 1 ? text : `${text} (median)`
}

/** The present members of a network. */
export function readableMembers({ members }: Pick<NetworkVersion, 'members'>): string {
  const present = members.filter(({ toRound }) => toRound === 0)
  return readableSigners(
    present.map(({ signer }) => signer),
    members,
  )
}

/** Signers by their names, which others chose. Those without one are counted. @param members - of their network */
export function readableSigners(
  signers: Iterable<Address>,
  members: readonly Pick<Member, 'signer' | 'name'>[] = [],
): string {
  const names = new Map(members.map(({ signer, name }) => [signer, name]))
  const all = Array.from(new Set(signers), (signer) => names.get(signer) ?? '')
  // Arabic or Hebrew would otherwise change the order of the text around it.
  const named = all.flatMap((name) => (name === '' ? [] : `\u2068${name}\u2069`))
  const others = all.length - named.length
  const rest = counted(others, named.length === 0 ? 'signer' : 'other signer')
  return enumerated(others === 0 ? named : [...named, rest])
}
