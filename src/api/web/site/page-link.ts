import type { Err } from '../../../lib/result.ts'
import { TIME_FORMAT_HINT, parseTime } from '../../../lib/time.ts'
import { withPin } from './pin.ts'
import { type RangeId, type TimeWindow, getTimeRange } from './time-ranges.ts'
import { SECOND_MS } from './ui/time-format.ts'

/** The part of the page's state that is kept in the URL, so that a reload or a shared link shows the same view. */
export interface PageLink {
  readonly pair: string | null
  readonly range: RangeId
  /** The time window that the chart is zoomed to, from the parameters `from` and `to`. */
  readonly window: TimeWindow | undefined
  /** The time whose price is shown in the dialog, from the parameter `at`. */
  readonly atMs: number | undefined
}

/** Changes to the URL's query parameters. Null removes a parameter. */
export type LinkChanges = Readonly<Partial<Record<'pair' | 'range' | 'at' | 'from' | 'to', string | null>>>

/** Invalid values from the URL are truncated to this length in error messages. */
const MAX_QUOTED_VALUE_LENGTH = 40

/** Parses the URL's query string. Invalid times are ignored here, and {@link validatePageLink} reports them. */
export function parsePageLink(search = location.search): PageLink {
  const query = new URLSearchParams(search)
  const fromMs = parseTimeParameter(query.get('from'))
  const toMs = parseTimeParameter(query.get('to'))
  const hasWindow = fromMs !== undefined && toMs !== undefined && fromMs < toMs
  return {
    pair: query.get('pair')?.toUpperCase() ?? null,
    range: getTimeRange(query.get('range')).id,
    window: hasWindow ? { fromMs, toMs } : undefined,
    atMs: parseTimeParameter(query.get('at')),
  }
}

/** Matches the space in `14:05 01:00`, which is what `14:05+01:00` decodes to if its plus sign wasn't URL-encoded. */
const SPACE_BEFORE_UTC_OFFSET = /(?<timeEnd>:[\d.]+) (?=\d\d(?::?\d\d)?$)/

function parseTimeParameter(value: string | null): number | undefined {
  return parseTime((value ?? '').replace(SPACE_BEFORE_UTC_OFFSET, '$<timeEnd>+'))
}

/** Returns the page's URL with the changes applied. */
export function buildPageUrl(changes: LinkChanges): URL {
  let url = new URL(location.href)
  for (const [name, value] of Object.entries(changes)) {
    if (value === null) url.searchParams.delete(name)
    else url.searchParams.set(name, value)
  }
  // The pin must stay in its place, or Back would tidy the address, and no longer recognize the entry before a dialog.
  url = new URL(withPin(url.href))
  // Leave colons unescaped, so that times stay readable.
  url.search = url.search.replaceAll('%3A', ':')
  return url
}

/** Only an entry that was added to the browser's history for a dialog has a state, which is the URL of the entry before it. */
function isDialogEntry(): boolean {
  return typeof history.state === 'string'
}

/** The state of the current entry. When `popstate` fires, this still describes the entry that was left. */
let urlBeforeDialog: unknown

export function rememberDialogEntry(): void {
  urlBeforeDialog = history.state
}

/** Call this on `popstate`. A link to another fragment causes that event too, and so do Forward and a jump to an older entry. */
export function hasGoneBackFromDialogEntry(): boolean {
  const hasGoneBack = urlBeforeDialog === location.href
  rememberDialogEntry()
  return hasGoneBack
}

/**
 * Adds an entry to the browser's history, so that Back closes the dialog that is about to open. If the dialog is closed in another way,
 * the next dialog or view reuses that entry. Removing it instead would take effect later, and could undo the user's next step.
 */
export function pushDialogEntry(): void {
  const hasEntry = isDialogEntry() || parsePageLink().atMs !== undefined
  if (!hasEntry) history.pushState(location.href, '')
  rememberDialogEntry()
}

/** Applies the changes to the page's URL, as a new entry in the browser's history. If a dialog has added the current entry, it is reused. */
export function pushLinkChanges(changes: LinkChanges): void {
  const url = buildPageUrl(changes)
  if (url.href === location.href) return
  const state = url.searchParams.has('at') ? history.state : null
  if (isDialogEntry()) history.replaceState(state, '', url)
  else history.pushState(null, '', url)
  rememberDialogEntry()
}

/** Applies the changes to the page's URL, without a new entry in the browser's history. */
export function replaceLinkChanges(changes: LinkChanges): void {
  const url = buildPageUrl(changes)
  if (url.href !== location.href) history.replaceState(history.state, '', url)
}

/** Formats a time for a URL, for example as `2026-12-03T14:05Z`. Seconds are included unless they are zero. */
export function formatLinkTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replace(/(?::00)?\.000Z$/, 'Z')
}

/** Returns the changes that zoom the chart to a window, or that reset the zoom if there is no window. */
export function toZoomChanges(window?: TimeWindow): LinkChanges {
  if (window === undefined) return { from: null, to: null }
  // Widen the window to whole seconds, which keeps the URL short.
  const fromMs = Math.floor(window.fromMs / SECOND_MS) * SECOND_MS
  const toMs = Math.ceil(window.toMs / SECOND_MS) * SECOND_MS
  return { from: formatLinkTime(fromMs), to: formatLinkTime(toMs) }
}

const PREFERRED_PAIR = 'ETH-USD'

/**
 * Returns the requested pair if the network signs it. The default is ETH-USD, or else the network's first pair.
 *
 * @param originalPairs - the pairs that the network started with. Adding ETH-USD later doesn't change the default
 */
export function choosePair(
  pairs: readonly string[],
  requestedPair: string | null,
  originalPairs: readonly string[] = pairs,
): string | null {
  if (requestedPair !== null && pairs.includes(requestedPair)) return requestedPair
  if (pairs.includes(PREFERRED_PAIR) && originalPairs.includes(PREFERRED_PAIR)) return PREFERRED_PAIR
  return pairs[0] ?? null
}

/** Validates the URL's query string. The error is a complete message for the user. */
export function validatePageLink(search: string, pairs: readonly string[]): Err | undefined {
  const query = new URLSearchParams(search)
  const { pair, atMs, window } = parsePageLink(search)

  if (query.has('at') && atMs === undefined) {
    const value = query.get('at')?.slice(0, MAX_QUOTED_VALUE_LENGTH)
    return { error: `The link to this page has the invalid time "${value}". It must be ${TIME_FORMAT_HINT}.` }
  }
  if ((query.has('from') || query.has('to')) && window === undefined) {
    return {
      error: `The link to this page has an invalid range: "from" must be earlier than "to", and each must be ${TIME_FORMAT_HINT}.`,
    }
  }
  if (pair !== null && !pairs.includes(pair)) {
    const value = query.get('pair')?.slice(0, MAX_QUOTED_VALUE_LENGTH)
    return {
      error: `The link to this page specifies the pair ${value}, which this network does not sign. Available pairs: ${pairs.join(', ')}.`,
    }
  }
  return undefined
}
