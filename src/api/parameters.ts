import type { PriceMark, RoundMark } from '../db/read/price-reader.ts'
import { HOURS_TEXT, MOMENT_TEXT, TIME_ZONE_TEXT, isTimeZone, readHours, readMoment } from '../lib/moment.ts'
import { DATE_LIMIT_MS, withoutInvisible } from '../lib/text.ts'
import { parseAddress } from '../protocol/address.ts'
import { type Round, type StatementId, isPair, isStatementId } from '../protocol/statement.ts'
import { type Schema, pair as pairSchema } from './json-schema.ts'
import { type ParameterFault, Problem, badParameter } from './problem.ts'

/** How a parameter of requests is described and read. */
interface Parameter<Value> {
  readonly description: string
  readonly schema: Schema
  /** What it must be, to follow `it must be`. */
  readonly expected: string
  /** Undefined when the text is not valid. */
  readonly read: (text: string) => Value | undefined
  /** An addition to the message about an invalid text. */
  readonly hint?: (text: string) => string | undefined
}

function wholeNumber(
  description: string,
  schema: { readonly minimum: number; readonly maximum: number; readonly default?: number },
): Parameter<number> {
  const { minimum, maximum } = schema
  return {
    description,
    schema: { type: 'integer', ...schema },
    expected: `a whole number from ${minimum} to ${maximum}`,
    read(text) {
      const value = Number(text)
      return /^\d{1,15}$/.test(text) && value >= minimum && value <= maximum ? value : undefined
    },
  }
}

/** A text of some length, which matches the pattern if there is one. */
function textOf(
  description: string,
  {
    expected,
    ...schema
  }: { readonly expected: string; readonly minLength?: number; readonly maxLength?: number; readonly pattern?: string },
): Parameter<string> {
  const { minLength = 0, maxLength = Infinity, pattern = '' } = schema
  const expression = new RegExp(pattern, 'u')
  return {
    description,
    schema: { type: 'string', ...schema },
    expected,
    read: (text) => (text.length >= minLength && text.length <= maxLength && expression.test(text) ? text : undefined),
  }
}

function moment(description: string): Parameter<number> {
  const maxLength = 40
  return {
    description,
    schema: {
      type: 'string',
      maxLength,
      anyOf: [{ format: 'date' }, { format: 'date-time' }],
      examples: ['2026-01-31', '2026-01-31T12:00:00Z'],
    },
    expected: MOMENT_TEXT,
    read: (text) => (text.length <= maxLength ? readMoment(text) : undefined),
    // An unencoded plus sign is decoded as a space.
    hint: (text) => (/:[\d.]+ \d\d(?::?\d\d)?$/.test(text) ? 'write the + of an offset as %2B' : undefined),
  }
}

const FORMATS = ['json', 'csv', 'xlsx'] as const
const NOT_A_CURSOR = 'the "next" of an earlier page of the same list'
export const DEFAULT_LIMIT = 100
export const LARGEST_PAGE = 500

/** All parameters of requests, by name. */
export const PARAMETERS = {
  id: textOf('Id of a statement, or its first digits: 0x and 6 to 64 hexadecimal digits, in lower or upper case', {
    expected: '0x and 64 hexadecimal digits, or the first 6 or more of them',
    pattern: '^0x[0-9a-fA-F]{6,64}$',
  }),
  // Lasts until the year 2286 with rounds of one second.
  round: wholeNumber('Number of a round', { minimum: 0, maximum: 9_999_999_999 }),
  pair: textOf(pairSchema.description, {
    expected: 'BASE-QUOTE in capitals, as ETH-USD',
    pattern: pairSchema.pattern,
  }),
  day: textOf('A day in UTC; in networks of simulated prices, its number', {
    expected: 'a day and .json, as 2026-01-31.json',
    pattern: String.raw`^(?:\d{4}-\d\d-\d\d|\d{1,9})\.json$`,
  }),
  stamp: textOf('A day in UTC', {
    expected: 'a day and .json or .tsr, as 2026-01-31.tsr',
    pattern: String.raw`^(?:\d{4}-\d\d-\d\d|\d{1,9})\.(?:json|tsr)$`,
  }),
  from: moment(
    'Prices observed, or rounds that start, at or after: a day, which starts in UTC, or a time with Z or an offset',
  ),
  to: moment(
    'Prices observed, or rounds that start, before: a day, which starts in UTC and is not included, or a time with Z or an offset; not before `from`',
  ),
  time: moment('The price of this moment is the last one that was observed before or at it'),
  maxAgeMs: wholeNumber('The greatest age of that price at that time, milliseconds; by default two rounds', {
    minimum: 0,
    maximum: 1e12,
  }),
  timezone: {
    description: 'Where days begin and end: UTC, or the name of an IANA time zone. `from` and `to` are such days',
    schema: { type: 'string', default: 'UTC', examples: ['Asia/Tokyo'] },
    expected: TIME_ZONE_TEXT,
    read: (text) => (isTimeZone(text) ? text : undefined),
  },
  hours: {
    description: 'Only the rounds that begin in these hours of each day, in the time zone',
    schema: { type: 'string', pattern: String.raw`^\d\d:\d\d-\d\d:\d\d$`, examples: ['15:00-16:00'] },
    expected: HOURS_TEXT,
    read: readHours,
  },
  proposer: {
    description: 'Address of the proposer: in lower case, in upper case, or with a correct checksum (EIP-55)',
    schema: { type: 'string', pattern: '^0x[0-9a-fA-F]{40}$' },
    expected: '0x and 40 hexadecimal digits',
    read: parseAddress,
    hint: (text) => (parseAddress(text.toLowerCase()) === undefined ? undefined : 'its checksum (EIP-55) is wrong'),
  },
  limit: wholeNumber('How many at most', { minimum: 1, maximum: LARGEST_PAGE, default: DEFAULT_LIMIT }),
  cursor: textOf('The `next` of the previous page', {
    expected: NOT_A_CURSOR,
    minLength: 1,
    maxLength: 200,
    pattern: '^[A-Za-z0-9_-]+$',
  }),
  proof: {
    description: 'Whether to add the proof of the price of each round',
    schema: { type: 'boolean', default: false },
    expected: 'true or false',
    read: (text) => (text === 'true' || text === 'false' ? text === 'true' : undefined),
  },
  format: {
    description:
      'csv: comma-separated values with a header line (RFC 4180), for programs; xlsx: an Excel workbook, which has all rows of the range and not a page',
    schema: { type: 'string', enum: FORMATS, default: 'json' },
    expected: FORMATS.join(' or '),
    read: (text) => FORMATS.find((format) => format === text),
  },
  lastEventId: textOf(
    'Like the header Last-Event-ID, for clients that cannot send headers; the header takes precedence',
    { expected: 'at most 80 characters', maxLength: 80 },
  ),
} as const satisfies Readonly<Record<string, Parameter<unknown>>>

export type ParameterName = keyof typeof PARAMETERS

/** The names in the braces of a path. */
export function pathParameters(path: string): readonly ParameterName[] {
  return [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name as ParameterName)
}

/** The values of the parameters that a request has. */
export type Parameters = {
  readonly [Name in ParameterName]?: NonNullable<ReturnType<(typeof PARAMETERS)[Name]['read']>>
}

/** How many faults of one request are listed. */
const FAULTS_LIMIT = 8

/**
 * Reads the parameters in the query or the path of a request.
 *
 * @param known - the names that the route has
 * @param options - `ignoresOthers`: whether the request may have others; `required`: names that it must have
 * @throws {Problem} when some are wrong
 */
export function readParameters(
  given: unknown,
  known: readonly ParameterName[],
  {
    ignoresOthers = false,
    required = [],
  }: { readonly ignoresOthers?: boolean; readonly required?: readonly ParameterName[] | undefined } = {},
): Parameters {
  const faults: ParameterFault[] = []
  const parameters: Partial<Record<ParameterName, unknown>> = {}
  for (const [parameter, text] of Object.entries(given as Readonly<Record<string, string | string[]>>)) {
    const name = known.find((each) => each === parameter)
    if (name !== undefined) {
      const value = typeof text === 'string' ? PARAMETERS[name].read(withoutInvisible(text)) : undefined
      if (value === undefined) faults.push({ parameter, detail: describeFault(PARAMETERS[name], text) })
      else parameters[name] = value
    } else if (!ignoresOthers) {
      const list = known.length === 0 ? 'there are none' : `there are ${known.join(', ')}`
      faults.push({ parameter: parameter.slice(0, 64), detail: `it is unknown; ${list}` })
    }
  }
  for (const parameter of required) {
    if (Object.hasOwn(given as object, parameter)) continue
    faults.push({ parameter, detail: `it is missing: it must be ${PARAMETERS[parameter].expected}` })
  }
  if (faults.length === 0) return parameters as Parameters
  const errors = faults.slice(0, FAULTS_LIMIT)
  const [only, ...others] = errors
  if (only !== undefined && others.length === 0) throw badParameter(only.parameter, only.detail)
  const names = errors.map(({ parameter }) => parameter).join(', ')
  throw new Problem(400, { detail: `The request has parameters that are wrong: ${names}.`, members: { errors } })
}

function describeFault({ expected, hint }: Parameter<unknown>, text: string | readonly string[]): string {
  if (typeof text !== 'string') return 'it is given more than once'
  const more = hint?.(text)
  return `it must be ${expected}${more === undefined ? '' : `; ${more}`}`
}

/** A cursor holds the last entry of its page, so that the next page is right whatever was added meanwhile. */
export function priceCursor({ observedAt, id }: PriceMark): string {
  return encode(['p', observedAt, id])
}

/** @throws {Problem} when it is not a cursor of a page of prices */
export function readPriceCursor(cursor: string): PriceMark {
  const [observedAt, id] = decode(cursor, 'p', isStatementId)
  return { observedAt, id: id as StatementId }
}

export function roundCursor({ round, pair }: RoundMark): string {
  return encode(['r', round, pair])
}

/** @throws {Problem} when it is not a cursor of a page of rounds */
export function readRoundCursor(cursor: string): RoundMark {
  const [round, pair] = decode(cursor, 'r', isPair)
  return { round: round as Round, pair }
}

function encode(parts: readonly (string | number)[]): string {
  return Buffer.from(JSON.stringify(parts)).toString('base64url')
}

/** @param isText - whether the last part can be that of such a cursor */
function decode(cursor: string, kind: string, isText: (text: string) => boolean): readonly [number, string] {
  try {
    const parts = JSON.parse(Buffer.from(cursor, 'base64url').toString()) as readonly unknown[]
    const [found, count, text] = parts
    const isCount = typeof count === 'number' && Number.isSafeInteger(count) && count >= 0 && count <= DATE_LIMIT_MS
    if (parts.length === 3 && found === kind && isCount && typeof text === 'string' && isText(text))
      return [count, text]
  } catch {
    // Not JSON, or no list.
  }
  throw badParameter('cursor', `it must be ${NOT_A_CURSOR}`)
}
