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
  id: textOf('The id of a statement, or a prefix of it: 0x followed by 6 to 64 hexadecimal digits, in either case', {
    expected: '0x and 64 hexadecimal digits, or the first 6 or more of them',
    pattern: '^0x[0-9a-fA-F]{6,64}$',
  }),
  // Lasts until the year 2286 with rounds of one second.
  round: wholeNumber('The round number', { minimum: 0, maximum: 9_999_999_999 }),
  pair: textOf(PAIR.description, { expected: 'BASE-QUOTE in capitals, as ETH-USD', pattern: PAIR.pattern }),
  day: textOf(
    "A UTC day followed by .json, for example 2026-01-31.json. In a simulated network, use the day's number",
    {
      expected: 'a day and .json, as 2026-01-31.json',
      pattern: String.raw`^(?:\d{4}-\d\d-\d\d|\d{1,9})\.json$`,
    },
  ),
  stamp: textOf('A UTC day followed by .tsr or .json, for example 2026-01-31.tsr', {
    expected: 'a day and .json or .tsr, as 2026-01-31.tsr',
    pattern: String.raw`^(?:\d{4}-\d\d-\d\d|\d{1,9})\.(?:json|tsr)$`,
  }),
  from: moment(
    'The start of the range (inclusive): a UTC day, or a time with Z or an offset. Prices are selected by when they were observed, and rounds by when they start',
  ),
  to: moment(
    'The end of the range (exclusive): a UTC day, or a time with Z or an offset. It must not be earlier than `from`',
  ),
  time: moment('The time to look up. The result is the last price observed at or before it'),
  maxAgeMs: wholeNumber('How old the price may be at the requested time, in milliseconds. The default is two rounds', {
    minimum: 0,
    maximum: 1e12,
  }),
  timezone: {
    description:
      'The time zone in which days start and end: UTC or an IANA name. `from` and `to` are days in this time zone',
    schema: { type: 'string', default: 'UTC', examples: ['Asia/Tokyo'] },
    expected: TIME_ZONE_TEXT,
    read: (text) => (isTimeZone(text) ? text : undefined),
  },
  hours: {
    description: 'Include only the rounds that start within these hours of each day, in `timezone`',
    schema: { type: 'string', pattern: String.raw`^\d\d:\d\d-\d\d:\d\d$`, examples: ['15:00-16:00'] },
    expected: HOURS_TEXT,
    read: readHours,
  },
  proposer: {
    description:
      'Include only prices that this address proposed. It must be all lowercase, all uppercase, or have a valid EIP-55 checksum',
    schema: { type: 'string', pattern: '^0x[0-9a-fA-F]{40}$' },
    expected: '0x and 40 hexadecimal digits',
    read: parseAddress,
    hint: (text) => (parseAddress(text.toLowerCase()) === undefined ? undefined : 'its checksum (EIP-55) is wrong'),
  },
  limit: wholeNumber('The maximum number of items per page', {
    minimum: 1,
    maximum: LARGEST_PAGE,
    default: DEFAULT_LIMIT,
  }),
  cursor: textOf('The `next` value from the previous page', {
    expected: NOT_A_CURSOR,
    minLength: 1,
    maxLength: 200,
    pattern: '^[A-Za-z0-9_-]+$',
  }),
  proof: {
    description: 'Whether to include a proof with each price',
    schema: { type: 'boolean', default: false },
    expected: 'true or false',
    read: (text) => (text === 'true' || text === 'false' ? text === 'true' : undefined),
  },
  format: {
    description:
      'The response format. `csv` is RFC 4180 with a header row. `xlsx` is an Excel workbook that contains the whole range instead of one page',
    schema: { type: 'string', enum: FORMATS, default: 'json' },
    expected: FORMATS.join(' or '),
    read: (text) => FORMATS.find((format) => format === text),
  },
  lastEventId: textOf(
    'An alternative to the Last-Event-ID header, for clients that cannot set headers. The header takes precedence',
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
