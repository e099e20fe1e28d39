import {
  DAILY_HOURS_HINT,
  TIME_FORMAT_HINT,
  TIME_ZONE_HINT,
  isTimeZone,
  parseDailyHours,
  parseTime,
} from '../lib/time.ts'
import { stripInvisible } from '../lib/text.ts'
import { parseAddress } from '../protocol/address.ts'
import type { JsonSchema } from './schemas/json-schema.ts'
import { PAIR } from './schemas/price-schemas.ts'
import { HttpProblem, createParameterProblem } from './problem.ts'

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

function defineIntegerParameter(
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
function defineStringParameter(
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

function defineTimeParameter(description: string): Parameter<number> {
  const maxLength = 40
  return {
    description,
    schema: {
      type: 'string',
      maxLength,
      anyOf: [{ format: 'date' }, { format: 'date-time' }],
      examples: ['2026-01-31', '2026-01-31T12:00:00Z'],
    },
    expected: TIME_FORMAT_HINT,
    read: (text) => (text.length <= maxLength ? parseTime(text) : undefined),
    // An unencoded plus sign is decoded as a space.
    hint: (text) => (/:[\d.]+ \d\d(?::?\d\d)?$/.test(text) ? 'write the + of an offset as %2B' : undefined),
  }
}

const FORMATS = ['json', 'csv', 'xlsx'] as const
export const EXPECTED_CURSOR = 'the "next" of an earlier page of the same list'
export const DEFAULT_PAGE_SIZE = 100
export const MAX_PAGE_SIZE = 500

/** All parameters of requests, by name. */
export const PARAMETERS = {
  id: defineStringParameter(
    'The id of a statement, or a prefix of it: 0x followed by 6 to 64 hexadecimal digits, in either case',
    {
      expected: '0x and 64 hexadecimal digits, or the first 6 or more of them',
      pattern: '^0x[0-9a-fA-F]{6,64}$',
    },
  ),
  // Lasts until the year 2286 with rounds of one second.
  round: defineIntegerParameter('The round number', { minimum: 0, maximum: 9_999_999_999 }),
  pair: defineStringParameter(PAIR.description, {
    expected: 'BASE-QUOTE in capitals, as ETH-USD',
    pattern: PAIR.pattern,
  }),
  day: defineStringParameter(
    "A UTC day followed by .json, for example 2026-01-31.json. In a simulated network, use the day's number",
    {
      expected: 'a day and .json, as 2026-01-31.json',
      pattern: String.raw`^(?:\d{4}-\d\d-\d\d|\d{1,9})\.json$`,
    },
  ),
  stamp: defineStringParameter('A UTC day followed by .tsr or .json, for example 2026-01-31.tsr', {
    expected: 'a day and .json or .tsr, as 2026-01-31.tsr',
    pattern: String.raw`^(?:\d{4}-\d\d-\d\d|\d{1,9})\.(?:json|tsr)$`,
  }),
  from: defineTimeParameter(
    'The start of the range (inclusive): a UTC day, or a time with Z or an offset. Prices are selected by when they were observed, and rounds by when they start',
  ),
  to: defineTimeParameter(
    'The end of the range (exclusive): a UTC day, or a time with Z or an offset. It must not be earlier than `from`',
  ),
  time: defineTimeParameter('The time to look up. The result is the last price observed at or before it'),
  maxAgeMs: defineIntegerParameter(
    'How old the price may be at the requested time, in milliseconds. The default is two rounds',
    {
      minimum: 0,
      maximum: 1e12,
    },
  ),
  timezone: {
    description:
      'The time zone in which days start and end: UTC or an IANA name. `from` and `to` are days in this time zone',
    schema: { type: 'string', default: 'UTC', examples: ['Asia/Tokyo'] },
    expected: TIME_ZONE_HINT,
    read: (text) => (isTimeZone(text) ? text : undefined),
  },
  hours: {
    description: 'Include only the rounds that start within these hours of each day, in `timezone`',
    schema: { type: 'string', pattern: String.raw`^\d\d:\d\d-\d\d:\d\d$`, examples: ['15:00-16:00'] },
    expected: DAILY_HOURS_HINT,
    read: parseDailyHours,
  },
  proposer: {
    description:
      'Include only prices that this address proposed. It must be all lowercase, all uppercase, or have a valid EIP-55 checksum',
    schema: { type: 'string', pattern: '^0x[0-9a-fA-F]{40}$' },
    expected: '0x and 40 hexadecimal digits',
    read: parseAddress,
    hint: (text) => (parseAddress(text.toLowerCase()) === undefined ? undefined : 'its checksum (EIP-55) is wrong'),
  },
  limit: defineIntegerParameter('The maximum number of items per page', {
    minimum: 1,
    maximum: MAX_PAGE_SIZE,
    default: DEFAULT_PAGE_SIZE,
  }),
  cursor: defineStringParameter('The `next` value from the previous page', {
    expected: EXPECTED_CURSOR,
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
  lastEventId: defineStringParameter(
    'An alternative to the Last-Event-ID header, for clients that cannot set headers. The header takes precedence',
    { expected: 'at most 80 characters', maxLength: 80 },
  ),
} as const satisfies Readonly<Record<string, Parameter<unknown>>>

export type ParameterName = keyof typeof PARAMETERS

/** The names in the braces of a path. */
export function getPathParameters(path: string): readonly ParameterName[] {
  return [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name as ParameterName)
}

/** The values of the parameters that a request has. */
export type ParameterValues = {
  readonly [Name in ParameterName]?: NonNullable<ReturnType<(typeof PARAMETERS)[Name]['read']>>
}

/** How many faults of one request are listed. */
const MAX_REPORTED_ERRORS = 8

/**
 * Reads the parameters in the query or the path of a request.
 *
 * @param known - the names that the route has
 * @param required - those that the request must have
 * @throws {HttpProblem} when some are wrong or unknown
 */
export function parseParameters(
  given: object,
  known: readonly ParameterName[],
  required: readonly ParameterName[] = [],
): ParameterValues {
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
      parameters[name] = PARAMETERS[name].read(stripInvisible(text))
      if (parameters[name] === undefined)
        faults.push({ parameter, detail: describeExpectedValue(PARAMETERS[name], text) })
    } else faults.push({ parameter, detail: 'it is given more than once' })
  }
  for (const parameter of required.filter((name) => !Object.hasOwn(given, name))) {
    faults.push({ parameter, detail: `it is missing: it must be ${PARAMETERS[parameter].expected}` })
  }
  const [first] = faults
  if (first === undefined) return parameters as ParameterValues
  if (faults.length === 1) throw createParameterProblem(first.parameter, first.detail)
  const errors = faults.slice(0, MAX_REPORTED_ERRORS)
  const names = errors.map(({ parameter }) => parameter).join(', ')
  throw new HttpProblem(400, `The request has parameters that are wrong: ${names}.`, { members: { errors } })
}

function describeExpectedValue({ expected, hint }: Parameter<unknown>, text: string): string {
  const more = hint?.(text)
  return `it must be ${expected}${more === undefined ? '' : `; ${more}`}`
}
