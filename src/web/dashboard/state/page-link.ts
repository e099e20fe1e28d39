import { TIME_FORMAT_HINT, parseTime } from '../../../lib/time.ts'
import { type Hex, isHash } from '../../../protocol/hex.ts'
import { type RangeId, type TimeWindow, getTimeRange } from '../chart/chart-data.ts'

/** What the address of the page names, so that a reload or a shared link shows the same. Wrong times count as none. */
export interface PageLink {
  readonly pair: string | null
  readonly range: RangeId
  /** What the chart is zoomed to. */
  readonly window: TimeWindow | undefined
  /** A moment whose price is shown. */
  readonly atMs: number | undefined
  /** The hash of a version of the network that the reader trusts. */
  readonly pin: string | null
}

export function parsePageLink(search = location.search): PageLink {
  const query = new URLSearchParams(search)
  // A plus sign that is not encoded is read as a space.
  const times = ['from', 'to', 'at'].map((name) => query.get(name)?.replace(/(:[\d.]+) (?=\d\d(?::?\d\d)?$)/, '$1+'))
  const [fromMs, toMs, atMs] = times.map((text) => parseTime(text ?? ''))
  const window = fromMs === undefined || toMs === undefined || fromMs >= toMs ? undefined : { fromMs, toMs }
  const pair = query.get('pair')?.toUpperCase() ?? null
  return { pair, range: getTimeRange(query.get('range')).id, window, atMs, pin: query.get('pin') }
}

/** Members of the query of the address; null removes one. */
export type LinkChanges = Readonly<Partial<Record<'pair' | 'range' | 'at' | 'from' | 'to', string | null>>>

/** The address of the page with other choices. */
export function buildPageUrl(choices: LinkChanges): URL {
  const url = new URL(location.href)
  for (const [name, value] of Object.entries(choices)) {
    if (value === null) url.searchParams.delete(name)
    else url.searchParams.set(name, value)
  }
  // Times remain readable.
  url.search = url.search.replaceAll('%3A', ':')
  return url
}

/** Changes the address, as a new entry of the history. */
export function pushLinkChanges(choices: LinkChanges): void {
  const url = buildPageUrl(choices)
  if (url.href !== location.href) history.pushState(null, '', url)
}

/** A time as links have it: `2026-12-03T14:05Z`, with seconds if there are any. */
export function formatLinkTime(ms: number): string {
  return new Date(ms).toISOString().replace(/(?::00)?\.000Z$/, 'Z')
}

/** Zooms to a window, to the second, so that the address is short; without one, to the selected range. */
export function toZoomChanges(window?: TimeWindow): LinkChanges {
  if (window === undefined) return { from: null, to: null }
  const [fromMs, toMs] = [Math.floor(window.fromMs / 1_000) * 1_000, Math.ceil(window.toMs / 1_000) * 1_000]
  return { from: formatLinkTime(fromMs), to: formatLinkTime(toMs) }
}

/** The pair that is named if the network has it, or else its first one. */
export function choosePair(pairs: readonly string[], named: string | null): string | null {
  return pairs.find((pair) => pair === named) ?? pairs[0] ?? null
}

const MAX_QUOTED_LENGTH = 80

/**
 * The hash of the network that a link names, whose members the reader trusts.
 *
 * @param text - what the link has in its place; null if there is nothing
 * @throws {Error} when it is damaged: without it, the page would trust its node
 */
export function parseLinkFingerprint(text: string | null): Hex | null {
  if (text === null) return null
  const hash = text.toLowerCase()
  if (isHash(hash)) return hash
  const digits = /^0x([0-9a-f]*)$/.exec(hash)?.[1]
  const found = digits === undefined ? `"${text.slice(0, MAX_QUOTED_LENGTH)}"` : `${digits.length} digits`
  throw new Error(
    `The link to this page is damaged: the network's fingerprint must be 0x followed by 64 hexadecimal digits, but the link has ${text === '' ? 'none' : found}. ` +
      'Copy the whole link again, or ask whoever sent it',
  )
}

/** What is wrong with the address of a page; undefined if nothing is. */
export function validatePageLink(search: string, pairs: readonly string[]): string | undefined {
  const query = new URLSearchParams(search)
  const { pair, atMs, window, pin } = parsePageLink(search)
  try {
    parseLinkFingerprint(pin)
  } catch (error) {
    return `No price can be verified. ${(error as Error).message}.`
  }
  if (query.has('at') && atMs === undefined) {
    return `The link to this page has the invalid time "${query.get('at')?.slice(0, 40)}". It must be ${TIME_FORMAT_HINT}.`
  }
  if ((query.has('from') || query.has('to')) && window === undefined) {
    return `The link to this page has an invalid range: "from" must be earlier than "to", and each must be ${TIME_FORMAT_HINT}.`
  }
  if (pair === null || pairs.includes(pair)) return undefined
  return `The link to this page specifies the pair ${query.get('pair')?.slice(0, 40)}, which this network does not sign. Available pairs: ${pairs.join(', ')}.`
}
