import { HOURS_TEXT, MOMENT_TEXT, TIME_ZONE_TEXT, isTimeZone, readHours, readMoment } from '../lib/moment.ts'
import { withoutInvisible } from '../lib/text.ts'
import { parseAddress } from '../protocol/address.ts'
import type { JsonSchema } from './json-schema.ts'
import { PAIR } from './price-schemas.ts'
import { Problem, badParameter } from './problem.ts'

/** How a parameter of requests is described and read. */
interface Parameter<Value> {
  readonly description: string
  readonly schema: JsonSchema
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
  { expected, ...schema }: JsonSchema & { readonly expected: string },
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
export const NOT_A_CURSOR = 'the "next" of an earlier page of the same list'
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
  pair: textOf(PAIR.description, { expected: 'BASE-QUOTE in capitals, as ETH-USD', pattern: PAIR.pattern }),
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
 * @param required - those that the request must have
 * @throws {Problem} when some are wrong or unknown
 */
export function readParameters(
  given: object,
  known: readonly ParameterName[],
  required: readonly ParameterName[] = [],
): Parameters {
  const faults: { readonly parameter: string; readonly detail: string }[] = []
  const parameters: Partial<Record<ParameterName, unknown>> = {}
  for (const [parameter, text] of Object.entries(given)) {
    const name = known.find((each) => each === parameter)
    if (name === undefined) {
      faults.push({
        parameter: parameter.slice(0, 64),
        detail: `it is unknown; there are ${known.join(', ') || 'none'}`,
      })
    } else if (typeof text === 'string') {
      parameters[name] = PARAMETERS[name].read(withoutInvisible(text))
      if (parameters[name] === undefined) faults.push({ parameter, detail: describeFault(PARAMETERS[name], text) })
    } else faults.push({ parameter, detail: 'it is given more than once' })
  }
  for (const parameter of required.filter((name) => !Object.hasOwn(given, name))) {
    faults.push({ parameter, detail: `it is missing: it must be ${PARAMETERS[parameter].expected}` })
  }
  const [first] = faults
  if (first === undefined) return parameters as Parameters
  if (faults.length === 1) throw badParameter(first.parameter, first.detail)
  const errors = faults.slice(0, FAULTS_LIMIT)
  const names = errors.map(({ parameter }) => parameter).join(', ')
  throw new Problem(400, `The request has parameters that are wrong: ${names}.`, { members: { errors } })
}

function describeFault({ expected, hint }: Parameter<unknown>, text: string): string {
  const more = hint?.(text)
  return `it must be ${expected}${more === undefined ? '' : `; ${more}`}`
}
