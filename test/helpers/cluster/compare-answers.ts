/** Compares what two versions of the program answer to the same request or command. */

export interface Difference {
  /** Where the answers differ, for example `body.prices.0.price`. */
  readonly path: string
  readonly before: unknown
  readonly after: unknown
}

/**
 * Lists the differences between two JSON values that could break a reader of the earlier one. An object may gain fields,
 * but an array must keep its length and its order.
 */
export function findDifferences(before: unknown, after: unknown, keys: readonly string[] = []): Difference[] {
  const path = keys.join('.')
  if (getJsonType(before) !== getJsonType(after)) return [{ path, before, after }]
  if (typeof before !== 'object' || before === null) return before === after ? [] : [{ path, before, after }]

  if (Array.isArray(before) && Array.isArray(after) && before.length !== after.length) {
    return findDifferences(before.length, after.length, [...keys, 'length'])
  }
  const fieldsAfter = after as Readonly<Record<string, unknown>>
  return Object.entries(before).flatMap(([key, value]) => findDifferences(value, fieldsAfter[key], [...keys, key]))
}

function getJsonType(value: unknown): string {
  if (value === null) return 'null'
  return Array.isArray(value) ? 'array' : typeof value
}

/** A comma is outside of quotes if an even number of quotes follows it. */
const CSV_SEPARATOR = /,(?=(?:[^"]*"[^"]*")*[^"]*$)/

/**
 * Converts CSV to one object per line, including the header. The keys are the positions of the columns, so
 * {@link findDifferences} accepts a new column only at the end.
 */
export function parseCsv(text: string): Record<number, string>[] {
  const lines = text.split(/\r?\n/).filter((line) => line !== '')
  return lines.map((line) => Object.fromEntries(line.split(CSV_SEPARATOR).entries()))
}

export function parseJsonOrJsonLines(text: string): unknown {
  const lines = text.split('\n').filter((line) => line !== '')
  const isJsonLines = lines.every((line) => line.startsWith('{') && line.endsWith('}'))
  return isJsonLines ? { lines: lines.map((line) => JSON.parse(line)) } : JSON.parse(text)
}
