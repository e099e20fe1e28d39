import { isStringArray } from '../lib/json.ts'
import { MAX_TIMER_MS } from '../lib/async.ts'
import {
  type DailyHours,
  TIME_FORMAT_HINT,
  isKnownTimeZone,
  parseDailyHours,
  parseTime,
  getStartOfDay,
} from '../lib/time.ts'
import { findClosestName } from '../lib/closest-name.ts'
import { escapeInvisibleInJson } from '../lib/text.ts'
import type { ConstantsByRound, NetworkConstants } from '../protocol/network.ts'
import type { VersionId } from '../protocol/members/network-version.ts'
import { type PriceRules, getMaxPriceAgeMs } from '../protocol/price-rules.ts'
import { createSignerSet, parseSignerEntry } from '../protocol/signer-set.ts'
import { type Round, isNonNegativeInteger, isValidName, isPair } from '../protocol/statement.ts'
import type { VersionChain } from '../protocol/members/version-chain.ts'
import type { Moment, NodeOptions, PriceOptions } from './client.d.ts'
import { PriceError } from './price-error.ts'

/** Every function takes all of them, so that one object can be passed to several. */
const OPTIONS: Readonly<Record<keyof PriceOptions, true>> = {
  nodes: true,
  signers: true,
  pin: true,
  minimum: true,
  network: true,
  intervalMs: true,
  maxAgeMs: true,
  timeoutMs: true,
  provisional: true,
  timeZone: true,
  hours: true,
  onMissing: true,
  afterRound: true,
  signal: true,
  onProblem: true,
  onProgress: true,
}

/** Valid options, complete. */
export interface Settings extends Pick<NodeOptions, 'signal' | 'onProblem' | 'onProgress'> {
  readonly pair: string
  /** Each once, with a slash at its end. */
  readonly nodes: readonly string[]
  readonly maxAgeMs: number
  readonly timeoutMs: number
  readonly provisional: boolean
  readonly timeZone: string
  readonly hours: DailyHours | undefined
  /** The hash of a version of the network, from which `trust` follows; undefined if the options have it. */
  readonly pin: VersionId | undefined
  trust: Trust
}

/** Whose signatures count, and how many make a quorum. */
interface Trust extends Pick<ConstantsByRound, 'network' | 'signers'> {
  /** The versions of the network that it follows from, if one is pinned and they are known. */
  readonly versions?: VersionChain
  at(round: Round): PriceRules & Pick<NetworkConstants, 'minimumSigners'>
}

/** @throws {PriceError} when an option is missing or invalid: nothing is left unverified by mistake */
export function parseSettings(pair: string, options: PriceOptions): Settings {
  for (const name of Object.keys(options ?? {})) if (!Object.hasOwn(OPTIONS, name)) failUnknown(name)
  const { maxAgeMs = getMaxPriceAgeMs(), timeoutMs = 10_000, provisional = false, timeZone = 'UTC' } = options ?? {}
  // A file or a variable may end with a line break.
  const pin = typeof options?.pin === 'string' ? options.pin.trim() : options?.pin
  const { afterRound, hours: givenHours, signal, onProblem, onProgress } = options ?? {}
  if (!isPair(pair)) fail('pair', pair, 'BASE-QUOTE in capitals, such as ETH-USD')
  if (!(maxAgeMs > 0)) fail('maxAgeMs', maxAgeMs, 'a positive number')
  if (!(timeoutMs > 0)) fail('timeoutMs', timeoutMs, 'a positive number')
  if (typeof provisional !== 'boolean') fail('provisional', provisional, 'true or false')
  if (afterRound !== undefined && !isNonNegativeInteger(afterRound))
    fail('afterRound', afterRound, 'the number of a round')
  if (!isKnownTimeZone(timeZone)) fail('timeZone', timeZone, 'a time zone, such as UTC or Europe/Berlin')
  const hours = Array.isArray(givenHours) ? parseDailyHours(givenHours.join('-')) : undefined
  if (givenHours !== undefined && hours === undefined)
    fail('hours', givenHours, "two times, such as ['15:00', '16:00']")
  const nodes = [...new Set(listOf('nodes', options?.nodes).map(nodeUrl))]
  const trust = readTrust(options, pin)
  const limits = { maxAgeMs, timeoutMs: Math.min(timeoutMs, MAX_TIMER_MS), provisional, timeZone, hours }
  return { pair, nodes, ...limits, pin: pin as VersionId | undefined, trust, signal, onProblem, onProgress }
}

function failUnknown(name: string): never {
  const meant = findClosestName(name, Object.keys(OPTIONS))
  const hint = meant === undefined ? `there are ${Object.keys(OPTIONS).join(', ')}` : `did you mean ${meant}?`
  throw new PriceError('options', `there is no option ${name}: ${hint}`)
}

function readTrust(options: PriceOptions, pin: string | undefined): Trust {
  const { signers, minimum = 3, network = 'gossip-price', intervalMs } = options
  if (pin !== undefined) {
    const isAlone = (options.signers ?? options.minimum ?? options.network ?? options.intervalMs) === undefined
    if (!isAlone || !/^0x[0-9a-f]{64}$/.test(pin)) {
      fail('pin', pin, 'the fingerprint of a network, without signers, minimum, network and intervalMs')
    }
    // No price has a quorum before the versions are known.
    return { network, signers: createSignerSet([]), at: () => ({ minimumSigners: Infinity }) }
  }
  if (signers === undefined || signers === null) {
    throw new PriceError(
      'options',
      "pin or signers is required: pass the network's fingerprint, or its signers' addresses",
    )
  }
  const entries = listOf('signers', signers).map((text) => {
    const entry = parseSignerEntry(text.trim())
    return 'expected' in entry ? fail('signers', text, entry.expected) : entry
  })
  const count = new Set(entries.map(({ address }) => address)).size
  if (!Number.isInteger(minimum) || minimum < 1 || minimum > count) {
    fail('minimum', minimum, `a whole number from 1 to the number of signers, ${count}`)
  }
  if (!isValidName(network)) fail('network', network, 'the name of a network')
  if (intervalMs !== undefined && !(intervalMs > 0 && intervalMs % 1_000 === 0)) {
    fail('intervalMs', intervalMs, 'the length of a round, a whole number of seconds, such as 600_000')
  }
  return { network, signers: createSignerSet(entries), at: () => ({ minimumSigners: minimum, intervalMs }) }
}

function listOf(name: string, value: unknown): readonly string[] {
  const isList = isStringArray(value) && value.length > 0
  return isList ? value : fail(name, value, 'a list with at least one text')
}

/** The address of a node with a slash at its end. @throws {PriceError} when it is none */
function nodeUrl(text: string): string {
  try {
    const { protocol, origin, pathname } = new URL(text)
    if (/^https?:$/.test(protocol)) return `${origin}${pathname.replace(/\/*$/, '/')}`
  } catch {
    // Phones with iOS 16 have no `URL.canParse`.
  }
  return fail('nodes', text, 'an address with https:// or http://')
}

function fail(name: string, value: unknown, expected: string): never {
  const text = escapeInvisibleInJson(JSON.stringify(value) ?? String(value))
  throw new PriceError('options', `${name} is ${text}, it must be ${expected}`)
}

/** The first millisecond since the Unix epoch, and the one after the last. */
export interface Period {
  readonly fromMs: number
  readonly toMs: number
}

/** @param end - undefined: now @throws {PriceError} */
export function parsePeriod(start: Moment, end: Moment | undefined, settings: Settings): Period {
  const fromMs = parseTimeArgument(start, settings)
  const toMs = end === undefined ? Date.now() : parseTimeArgument(end, settings)
  const text = new Date(fromMs).toISOString()
  if (end !== undefined && fromMs > toMs)
    throw new PriceError('options', `the start ${text} is after the end ${new Date(toMs).toISOString()}`)
  if (fromMs > Date.now()) throw new PriceError('no-price', `the start ${text} is in the future`)
  return { fromMs, toMs }
}

/** Milliseconds since the Unix epoch. @throws {PriceError} */
export function parseTimeArgument(moment: Moment, { timeZone }: Settings): number {
  const text = String(moment)
  const ms = moment instanceof Date ? moment.getTime() : (parseTime(text) ?? NaN)
  if (Number.isNaN(ms)) throw new PriceError('options', `the time is ${text}, it must be ${TIME_FORMAT_HINT}`)
  return isCalendarDay(moment) ? getStartOfDay(moment, timeZone) : ms
}

/** Whether it is a day such as `2026-11-20`. */
export function isCalendarDay(moment: Moment): moment is string {
  return /^\d{4}-\d\d-\d\d$/.test(String(moment))
}
