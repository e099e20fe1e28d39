import * as v from 'valibot'
import type { Err } from '../../lib/result.ts'
import { DATE_ORDERS } from '../cells/dates.ts'
import { PAYMENT_TIME_ZONE_DESCRIPTION, parsePaymentTimeZone, parseZone } from '../cells/time-zones.ts'
import {
  COLUMN_DIRECTIONS,
  ROW_TREATMENTS,
  TREATMENTS,
  TYPE_READERS,
  VALUATION_RULES,
  getOwnProperty,
} from './mapping.ts'
import { OVERRIDE_AMOUNT_PATTERN, isOverrideTime } from './row-overrides.ts'

// The schema of a mapping file. Users edit these files by hand, so an error specifies the path of the first mistake in the file.
// Each message in this schema completes a sentence that starts with that path, as in `tables[0].time must be a string`.

function stringThat(test: (text: string) => boolean, expected: string): v.GenericSchema {
  const message = `must be ${expected}`
  return v.pipe(v.string(message), v.check(test, message))
}

function integerAtLeast(min: number, expected: string): v.GenericSchema {
  const message = `must be ${expected}`
  return v.pipe(v.number(message), v.integer(message), v.minValue(min, message))
}

/** Unlike `v.picklist`, this also supports booleans and null. */
function oneOf(choices: readonly unknown[]): v.GenericSchema {
  const choicesAsJson = choices.map((choice) => JSON.stringify(choice))
  return v.custom((value) => choices.includes(value), `must be one of ${choicesAsJson.join(', ')}`)
}

function jsonArray(item: v.GenericSchema): v.GenericSchema {
  return v.array(item, 'must be a list')
}

/** An object with arbitrary keys. */
function jsonRecord(value: v.GenericSchema): v.GenericSchema {
  return jsonObject(() => value, [])
}

/** An object with fixed fields. Unknown fields are rejected, because a misspelled one would silently have no effect. */
function objectWith(
  fields: Readonly<Record<string, v.GenericSchema>>,
  requiredKeys: readonly string[],
): v.GenericSchema {
  return jsonObject((key) => getOwnProperty(fields, key), requiredKeys)
}

/**
 * Replaces Valibot's object schemas, which don't fit here: they accept arrays, they skip keys such as `constructor`, which can be a
 * value in a user's table, and they check fields in the order of the schema instead of the file.
 */
function jsonObject(
  getFieldSchema: (key: string) => v.GenericSchema | undefined,
  requiredKeys: readonly string[],
): v.GenericSchema {
  return v.pipe(
    v.custom<Record<string, unknown>>(isObject, 'must be a JSON object'),
    v.rawCheck(({ dataset, addIssue }) => {
      if (!dataset.typed) return
      const input = dataset.value
      const missingKey = requiredKeys.find((key) => !Object.hasOwn(input, key))
      if (missingKey !== undefined) return addIssue({ message: `is missing the field "${missingKey}"` })

      for (const [key, value] of Object.entries(input)) {
        const schema = getFieldSchema(key)
        if (schema === undefined) return addIssue({ message: `has an unknown field "${key}"` })

        const issue = findFirstIssue(schema, value)
        if (issue === undefined) continue
        const pathItem = { type: 'object', origin: 'value', input, key, value } as const
        return addIssue({ message: issue.message, path: [pathItem, ...(issue.path ?? [])] })
      }
    }),
  )
}

function isObject(value: unknown): boolean {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function findFirstIssue(schema: v.GenericSchema, value: unknown): v.BaseIssue<unknown> | undefined {
  return v.safeParse(schema, value, { abortEarly: true }).issues?.[0]
}

const StringSchema = v.string('must be a string')
const BooleanSchema = oneOf([true, false])

const AmountSchema = objectWith(
  {
    column: StringSchema,
    asset: StringSchema,
    quoteFirst: BooleanSchema,
    unit: StringSchema,
    direction: oneOf(COLUMN_DIRECTIONS),
    onlyTypes: jsonArray(StringSchema),
  },
  ['column'],
)

const TypeSchema = objectWith(
  {
    column: StringSchema,
    read: oneOf(TYPE_READERS),
    values: jsonRecord(oneOf([...TREATMENTS, null])),
  },
  ['values'],
)

const RowSchema = objectWith(
  {
    row: integerAtLeast(1, 'a row number'),
    content: StringSchema,
    treat: oneOf([...ROW_TREATMENTS, null]),
    amount: stringThat((text) => OVERRIDE_AMOUNT_PATTERN.test(text), 'a string with a decimal number, such as "-0.5"'),
    time: stringThat(isOverrideTime, 'a time such as "2026-11-05 14:05"'),
    reason: StringSchema,
  },
  ['row'],
)

const TableSchema = objectWith(
  {
    export: StringSchema,
    file: StringSchema,
    sheet: StringSchema,
    headerRow: integerAtLeast(0, 'a row number, or 0'),
    header: jsonArray(StringSchema),
    time: StringSchema,
    clock: StringSchema,
    zoneColumn: StringSchema,
    fileTimeZone: stringThat((text) => parseZone(text) !== undefined, PAYMENT_TIME_ZONE_DESCRIPTION),
    timeZone: stringThat((text) => parsePaymentTimeZone(text) !== undefined, PAYMENT_TIME_ZONE_DESCRIPTION),
    dates: oneOf(DATE_ORDERS),
    fillDates: BooleanSchema,
    swapDayAndMonth: BooleanSchema,
    rule: oneOf(VALUATION_RULES),
    decimal: oneOf(['point', 'comma']),
    amounts: jsonArray(AmountSchema),
    ignoreOtherSide: BooleanSchema,
    aliases: jsonRecord(StringSchema),
    types: jsonArray(TypeSchema),
    rows: jsonArray(RowSchema),
  },
  ['time', 'amounts'],
)

const FileSchema = objectWith(
  {
    version: oneOf([1]),
    tables: jsonArray(TableSchema),
    skipSheets: jsonArray(StringSchema),
  },
  ['version', 'tables'],
)

/** Checks the JSON of a mapping file. An error reads like `tables[0].rows[2].row must be a row number`. */
export function validateMappingJson(json: unknown): Err | undefined {
  const issue = findFirstIssue(FileSchema, json)
  if (issue === undefined) return undefined

  const steps = (issue.path ?? []).map(({ type, key }) => (type === 'array' ? `[${key}]` : `.${String(key)}`))
  const path = steps.join('').replace(/^\./, '')
  return { error: `${path || 'it'} ${issue.message}` }
}
