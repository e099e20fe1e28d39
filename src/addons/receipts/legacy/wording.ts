/**
 * How releases up to 0.5 worded the values in their files. FROZEN: the legacy reader compares old files with these strings,
 * so they must not follow the wording of today's messages.
 */
import type { Address } from '../../../protocol/address.ts'
import type { Member } from '../../../protocol/members/network-version.ts'
import { isSimulatedNetwork } from '../../../protocol/network.ts'
import { type PriceStatement, inferIntervalSeconds } from '../../../protocol/statement.ts'
import type { DatedRecord } from '../../../protocol/timestamps/verify-timestamps.ts'

const MONTHS = 'January February March April May June July August September October November December'.split(' ')
const MAX_LIST_ITEMS = 4
const DAY_MS = 86_400_000
const ROUNDS_PER_SIMULATED_DAY = 60

/** Turns `3059.1` into `3,059.10`, and returns anything that isn't a number unchanged. */
export function formatAmount(text: string): string {
  const { whole, fraction = '' } = /^(?<whole>\d+)(?:\.(?<fraction>\d+))?$/.exec(text)?.groups ?? {}
  return whole === undefined ? text : `${groupDigits(whole)}.${fraction.padEnd(2, '0')}`
}

/** Returns, for example, `2026-12-21T23:25:01Z`. */
export function formatIsoTime(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`
}

/** Returns, for example, `21 December 2026 at 23:25 UTC`. */
export function formatLongTime(ms: number, offsetMs = 0): string {
  const local = formatIsoTime(ms + offsetMs)
  return `${formatLongDate(local)} at ${local.slice(11, 16)} ${offsetMs === 0 ? 'UTC' : formatOffset(offsetMs)}`
}

/** Spells out the ISO dates and times in a text. */
export function spellOutDates(text: string): string {
  return text.replaceAll(/\b\d{4}-\d\d-\d\d(?:T[\d:]+Z)?/g, (iso) =>
    iso.endsWith('Z') ? formatLongTime(Date.parse(iso)) : formatLongDate(iso),
  )
}

/** Returns a day's date, or its rounds in a simulated network. */
export function formatDayNumber(day: number, network: string): string {
  if (!isSimulatedNetwork(network)) return formatIsoTime(day * DAY_MS).slice(0, 10)
  return `rounds ${day * ROUNDS_PER_SIMULATED_DAY} to ${(day + 1) * ROUNDS_PER_SIMULATED_DAY - 1}`
}

/** Since release 0.4, a simulated day is labeled with its start time, which follows from any price of the network. */
export function formatDayLabel(day: number, { network, round, observedAt }: PriceStatement): string {
  const [shortest, longest] = inferIntervalSeconds(round, observedAt)
  if (!isSimulatedNetwork(network) || shortest !== longest) return formatDayNumber(day, network)
  return formatIsoTime(day * ROUNDS_PER_SIMULATED_DAY * 1_000 * shortest).replace(':00Z', 'Z')
}

export function formatOffset(offsetMs: number): string {
  return `UTC${offsetMs < 0 ? '-' : '+'}${formatIsoTime(Math.abs(offsetMs)).slice(11, 16)}`
}

export function formatSource(names: readonly string[]): string {
  const list = joinList(names.map(capitalize))
  return names.length === 1 ? list : `${list} (median)`
}

/** Names the signers that have a name, and counts the others. */
export function formatSigners(signers: Iterable<Address>, members: readonly Member[]): string {
  const namesBySigner = new Map(members.map(({ signer, name }) => [signer, name]))
  const allNames = Array.from(new Set(signers), (signer) => namesBySigner.get(signer) ?? '')
  const names = allNames.filter((name) => name !== '').map((name) => `\u2068${name}\u2069`)
  const unnamed = allNames.length - names.length
  if (unnamed === 0) return joinList(names)
  return joinList([...names, formatCount(unnamed, names.length === 0 ? 'signer' : 'other signer')])
}

/** Returns what the script of a file said about its timestamps, which remains in a copy that a browser has saved. */
export function formatTimestampNote(records: readonly DatedRecord[], network: string): string {
  const hasProblem = records.some(({ problem: fault }) => fault !== undefined)
  const sentences = [
    hasProblem ? 'A time-stamp in this file cannot be confirmed here.' : undefined,
    describeStampedDays(records),
    describeUnstampedDays(records, network),
  ]
  return sentences.filter((sentence) => sentence !== undefined).join(' ')
}

function describeStampedDays(records: readonly DatedRecord[]): string | undefined {
  const stamps = records.flatMap(({ stamp }) => stamp ?? [])
  if (stamps.length === 0) return undefined
  const time = formatLongTime(Math.max(...stamps.map(({ timeMs }) => timeMs)))
  const names = joinList([...new Set(stamps.map(({ authority }) => authority))])
  const authorities = /[.?!]$/.test(names) ? names : `${names}.`
  if (records.length === 1) return `The prices of the day existed on ${time}, by a time-stamp of ${authorities}`
  const timely = records.some(isUnstamped) ? '' : ', each within ten days after its day'
  const days = formatCount(stamps.length, 'day')
  return `The prices of ${days} existed on ${time} or earlier${timely}, by time-stamps of ${authorities}`
}

function describeUnstampedDays(records: readonly DatedRecord[], network: string): string | undefined {
  const unstamped = records.filter(isUnstamped)
  if (unstamped.length === 0 && records.length > 0) return undefined
  const late = unstamped.some(({ isLate }) => isLate === true) ? ' from the ten days after the day' : ''
  const subject = ['it', 'the prices'][records.length] ?? `the prices of ${formatCount(unstamped.length, 'day')}`
  const dayNames = unstamped.map(({ day }) => formatDayNumber(day, network))
  const days = unstamped.length < records.length ? `: ${joinList(dayNames)}` : ''
  return `Without an independent time-stamp${late}, all signers together could have written ${subject} later${days}.`
}

function isUnstamped({ stamp, isLate }: DatedRecord): boolean {
  return stamp === undefined || isLate === true
}

function formatLongDate(iso: string): string {
  return `${Number(iso.slice(8, 10))} ${MONTHS[Number(iso.slice(5, 7)) - 1]} ${iso.slice(0, 4)}`
}

function formatCount(count: number, noun: string): string {
  return `${groupDigits(String(count))} ${noun}${count === 1 ? '' : 's'}`
}

function joinList(items: readonly string[]): string {
  const hidden = items.length - MAX_LIST_ITEMS
  const shown = hidden > 0 ? [...items.slice(0, MAX_LIST_ITEMS), `${hidden} more`] : items
  return shown.length < 2 ? shown.join('') : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`
}

function groupDigits(digits: string): string {
  return digits.replaceAll(/\B(?=(?:\d{3})+$)/g, ',')
}

function capitalize(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}`
}
