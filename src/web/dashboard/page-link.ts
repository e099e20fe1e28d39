import { MOMENT_TEXT, readMoment } from '../../lib/moment.ts'
import type { TimeWindow } from './chart-data.ts'
import { showText } from './dom.ts'
import { linkedHash } from './linked-hash.ts'

/** `at` is a moment whose price is shown; `from` and `to` are the range that the chart is zoomed to. */
type Choice = 'pair' | 'range' | 'at' | 'from' | 'to'

/** What the address of the page names, so that a reload or a shared link shows the same; null if it names nothing. */
export function linkedChoice(name: Choice): string | null {
  return new URLSearchParams(location.search).get(name)
}

/** The address of the page with other choices; null removes one. */
export function linkTo(choices: Readonly<Partial<Record<Choice, string | null>>>): URL {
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
export function linkChoice(choices: Parameters<typeof linkTo>[0]): void {
  const url = linkTo(choices)
  if (url.href !== location.href) history.pushState(null, '', url)
}

/** A time as links have it: `2026-12-03T14:05Z`, with seconds if there are any. */
export function linkedTime(ms: number): string {
  return new Date(ms).toISOString().replace(/(?::00)?\.000Z$/, 'Z')
}

/** The moment whose price the address names; undefined if it names none, or is wrong. */
export function linkedMoment(search: string): number | undefined {
  return readTime(new URLSearchParams(search).get('at'))
}

/** The range that the address names; undefined if it names none, or is wrong. */
export function linkedWindow(search: string): TimeWindow | undefined {
  const query = new URLSearchParams(search)
  const [fromMs, toMs] = [query.get('from'), query.get('to')].map(readTime)
  return fromMs === undefined || toMs === undefined || fromMs >= toMs ? undefined : { fromMs, toMs }
}

function readTime(text: string | null): number | undefined {
  // A plus sign that is not encoded is read as a space.
  return text === null ? undefined : readMoment(text.replace(/(:[\d.]+) (?=\d\d(?::?\d\d)?$)/, '$1+'))
}

/** The pair that the address names, or else the first one. */
export function linkedPair(pairs: readonly string[]): string {
  const pair = linkedChoice('pair')?.toUpperCase() ?? ''
  return pairs.includes(pair) ? pair : (pairs[0] ?? '')
}

/** What is wrong with the address of a page; undefined if nothing is. */
export function linkFault(search: string, pairs: readonly string[]): string | undefined {
  const query = new URLSearchParams(search)
  const pair = query.get('pair')
  try {
    linkedHash(query.get('pin'))
  } catch (error) {
    return `No price can be verified. ${(error as Error).message}.`
  }
  if (query.has('at') && linkedMoment(search) === undefined) {
    return `The link to this page names the time "${query.get('at')?.slice(0, 40)}". It must be ${MOMENT_TEXT}.`
  }
  if ((query.has('from') || query.has('to')) && linkedWindow(search) === undefined) {
    return `The link to this page has no valid range: "from" must be earlier than "to", and each ${MOMENT_TEXT}.`
  }
  if (pair === null || pairs.includes(pair.toUpperCase())) return undefined
  return `The link to this page names the pair ${pair.slice(0, 40)}, which this network does not have. Its pairs: ${pairs.join(', ')}.`
}

export function showLinkFault(pairs: readonly string[]): void {
  showText('link-fault', linkFault(location.search, pairs) ?? '')
}
