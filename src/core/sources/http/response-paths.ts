// Fills in the templates of an `Exchange`, and looks up its paths in a JSON response.

import type { Exchange } from '../exchanges.ts'

/** Matches a dot that separates two segments of a path. */
const PATH_SEPARATOR = /(?<!\\)\./

/** The array or object that contains a value, and the value's key in it. */
interface Location {
  readonly parent: object
  readonly key: string
}

/** Fills in the currencies of a pair, such as `ETH-USD`, in one of an {@link Exchange}'s templates. */
export function fillTemplate(
  template: string,
  pair: string,
  { symbols }: Pick<Exchange, 'symbols'>,
  escape: (symbol: string) => string = (symbol) => symbol,
): string {
  const [base = '', quote = ''] = pair.split('-').map((code) => escape(symbols?.get(code) ?? code))
  return template
    .replaceAll('{BASE}', base)
    .replaceAll('{QUOTE}', quote)
    .replaceAll('{base}', base.toLowerCase())
    .replaceAll('{quote}', quote.toLowerCase())
}

/** Returns the URL for a pair. Of the characters that a symbol may contain, only `+` and `^` need to be encoded. */
export function fillUrl(pair: string, exchange: Exchange): string {
  return fillTemplate(exchange.url, pair, exchange, (symbol) => symbol.replace(/[+^]/g, encodeURIComponent))
}

/** Returns a string that is the same for identical requests. It may contain API keys. */
export function getRequestKey(pair: string, exchange: Exchange): string {
  const headers = Object.entries(exchange.headers ?? {}).map(([name, value]) => `${name.toLowerCase()}: ${value}`)
  return [fillUrl(pair, exchange), ...headers.toSorted()].join('\n')
}

/** Like {@link fillTemplate}, but for a path, in which a symbol such as `BRK.B` must stay one segment. */
export function fillPath(path: string, pair: string, exchange: Exchange): string {
  return fillTemplate(path, pair, exchange, (symbol) => symbol.replaceAll('.', '\\.'))
}

/** Resolves a path (see {@link Exchange.pricePath}). The value itself may be missing. */
export function locatePath(json: unknown, path: string): Location | undefined {
  let location: Location | undefined
  let value = json
  for (const segment of path.split(PATH_SEPARATOR)) {
    location = locateSegment(value, segment.replaceAll('\\.', '.'))
    value = getValue(location)
  }
  return location
}

export function getValueAt(json: unknown, path: string): unknown {
  return getValue(locatePath(json, path))
}

/** Returns a number exactly as it is written in a JSON document. The parsed number has been rounded to binary floating point. */
export function getNumberTextAt(body: string, path: string): string {
  return String(getValueAt(JSON.parse(body, keepNumberText), path))
}

function isArrayIndex(segment: string): boolean {
  return /^-?\d+$/.test(segment)
}

function keepNumberText(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  return typeof value === 'number' ? context?.source : value
}

function locateSegment(parent: unknown, segment: string): Location | undefined {
  if (typeof parent !== 'object' || parent === null) return undefined
  if (Array.isArray(parent)) {
    if (!isArrayIndex(segment)) return undefined
    const isFromEnd = segment.startsWith('-')
    return { parent, key: isFromEnd ? String(parent.length + Number(segment)) : segment }
  }
  // `Object.keys` lists numeric keys first, in ascending order, wherever they were in the response.
  if (segment === '*') return { parent, key: Object.keys(parent)[0] ?? segment }
  return { parent, key: segment }
}

/** Unlike `parent[key]`, this ignores inherited properties such as `constructor`. */
function getValue(location: Location | undefined): unknown {
  return location && Object.getOwnPropertyDescriptor(location.parent, location.key)?.value
}
