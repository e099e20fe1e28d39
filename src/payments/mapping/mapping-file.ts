import { tryParseJson } from '../../lib/text.ts'
import { findColumns, formatRowCells, readColumns } from '../files/columns.ts'
import { DATE_ORDERS } from '../cells/dates.ts'
import {
  COLUMN_DIRECTIONS,
  type Mapping,
  type TypeMapping,
  ROW_TREATMENTS,
  VALUATION_RULES,
  TREATMENTS,
  TYPE_READERS,
} from './mapping.ts'
import { MAX_TITLE_ROWS } from '../propose/propose-columns.ts'
import { isMainAmount } from './read-rows.ts'
import { normalizeType } from './read-types.ts'
import { OVERRIDE_AMOUNT_PATTERN, isOverrideTime } from './row-overrides.ts'
import { type Table, TableError } from '../files/table.ts'
import { normalizeText } from '../cells/vocabulary.ts'
import { PAYMENT_TIME_ZONE_DESCRIPTION, parsePaymentTimeZone, parseZone } from '../cells/time-zones.ts'

/** The file that `--save-mapping` writes and `--mapping` reads. */
export interface MappingFile {
  readonly version: 1
  readonly tables: readonly Mapping[]
  /** The names of the sheets that are not read. */
  readonly skipSheets?: readonly string[] | undefined
}

export function formatMappingFile(file: MappingFile): string {
  return `${JSON.stringify(file, undefined, 2)}\n`
}

/** Returns what is wrong with a JSON value, starting with its path, or undefined if it is valid. */
type Check = (value: unknown, path: string) => string | undefined

function checkThat(expected: string, test: (value: unknown) => boolean): Check {
  return (value, path) => (test(value) ? undefined : `${path} must be ${expected}`)
}

function checkString(expected: string, test: (text: string) => boolean): Check {
  return checkThat(expected, (value) => typeof value === 'string' && test(value))
}

function checkChoice(choices: readonly unknown[]): Check {
  return checkThat(`one of ${choices.map((choice) => JSON.stringify(choice)).join(', ')}`, (value) =>
    choices.includes(value),
  )
}

function checkList(checkItem: Check): Check {
  return (value, path) => {
    if (!Array.isArray(value)) return `${path} must be a list`
    return value.map((item, index) => checkItem(item, `${path}[${index}]`)).find(Boolean)
  }
}

function checkRecord(findCheck: (key: string) => Check | undefined, requiredKeys: readonly string[] = []): Check {
  return (value, path) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value))
      return `${path || 'it'} must be a JSON object`
    const missing = requiredKeys.find((key) => !Object.hasOwn(value, key))
    if (missing !== undefined) return `${path || 'it'} is missing the field "${missing}"`
    const problems = Object.entries(value).map(([key, item]) => {
      const check = findCheck(key)
      return check === undefined
        ? `${path || 'it'} has an unknown field "${key}"`
        : check(item, path ? `${path}.${key}` : key)
    })
    return problems.find(Boolean)
  }
}

/** Unknown fields are rejected, because a misspelled one would silently have no effect. */
function checkObject(fields: Readonly<Record<string, Check>>, requiredKeys: readonly string[]): Check {
  return checkRecord((key) => (Object.hasOwn(fields, key) ? fields[key] : undefined), requiredKeys)
}

const STRING = checkString('a string', () => true)
const BOOLEAN = checkChoice([true, false])

const AMOUNT = checkObject(
  {
    column: STRING,
    asset: STRING,
    quoteFirst: BOOLEAN,
    unit: STRING,
    direction: checkChoice(COLUMN_DIRECTIONS),
    onlyTypes: checkList(STRING),
  },
  ['column'],
)
const TYPE = checkObject(
  { column: STRING, read: checkChoice(TYPE_READERS), values: checkRecord(() => checkChoice([...TREATMENTS, null])) },
  ['values'],
)
const ROW = checkObject(
  {
    row: checkThat('a row number', (value) => Number.isInteger(value) && Number(value) > 0),
    content: STRING,
    treat: checkChoice([...ROW_TREATMENTS, null]),
    amount: checkString('a string with a decimal number, such as "-0.5"', (text) => OVERRIDE_AMOUNT_PATTERN.test(text)),
    time: checkString('a time such as "2026-11-05 14:05"', isOverrideTime),
    reason: STRING,
  },
  ['row'],
)
const TABLE = checkObject(
  {
    export: STRING,
    file: STRING,
    sheet: STRING,
    headerRow: checkThat('a row number, or 0', (value) => Number.isInteger(value) && Number(value) >= 0),
    header: checkList(STRING),
    time: STRING,
    clock: STRING,
    zoneColumn: STRING,
    fileTimeZone: checkString(PAYMENT_TIME_ZONE_DESCRIPTION, (text) => parseZone(text) !== undefined),
    timeZone: checkString(PAYMENT_TIME_ZONE_DESCRIPTION, (text) => parsePaymentTimeZone(text) !== undefined),
    dates: checkChoice(DATE_ORDERS),
    fillDates: BOOLEAN,
    swapDayAndMonth: BOOLEAN,
    rule: checkChoice(VALUATION_RULES),
    decimal: checkChoice(['point', 'comma']),
    amounts: checkList(AMOUNT),
    ignoreOtherSide: BOOLEAN,
    aliases: checkRecord(() => STRING),
    types: checkList(TYPE),
    rows: checkList(ROW),
  },
  ['time', 'amounts'],
)
const FILE = checkObject({ version: checkChoice([1]), tables: checkList(TABLE), skipSheets: checkList(STRING) }, [
  'version',
  'tables',
])

/** @throws {TableError} if the text is not a valid mapping file */
export function parseMappingFile(name: string, text: string): MappingFile {
  const json = tryParseJson(text.trim())
  const problem = json === undefined ? 'it is not JSON' : FILE(json, '')
  if (problem !== undefined) throw new TableError(`${name} is not a valid mapping file: ${problem}`)
  const file = json as Omit<MappingFile, 'tables'> & {
    readonly tables: readonly (Partial<Mapping> & Pick<Mapping, 'time' | 'amounts'>)[]
  }
  const tables = file.tables.map((table, index): Mapping => {
    const { headerRow = 1, aliases = {}, types = [], rows = [], timeZone } = table
    if (!table.amounts.some(isMainAmount))
      throw new TableError(`${name}: tables[${index}].amounts needs a column to value`)
    if (types.some(({ column, read }) => column === undefined && read !== 'title')) {
      throw new TableError(`${name}: every entry of tables[${index}].types needs a "column"`)
    }
    return {
      ...table,
      headerRow,
      aliases,
      rows,
      types: types.map(normalizeValues),
      timeZone: timeZone && parsePaymentTimeZone(timeZone),
    }
  })
  return { ...file, tables }
}

/** Users write values as their table spells them. */
function normalizeValues(type: TypeMapping): TypeMapping {
  const entries = Object.entries(type.values).map(([value, treatment]) => [normalizeType(value), treatment] as const)
  return { ...type, values: Object.fromEntries(entries) }
}

/**
 * Finds the saved mapping for a table, and the number of the table's header row. Among mappings with the same header, the one made for the
 * same sheet or file wins. Next month's file usually differs only in the digits of its name.
 *
 * @throws {TableError} if several mappings fit equally well and contradict each other
 */
export function findSavedMapping(
  { tables }: MappingFile,
  table: Table,
  fileName: string,
): { readonly mapping: Mapping; readonly headerRow: number } | undefined {
  const matches = tables.flatMap((mapping) => {
    const headerRow = locateHeader(mapping, table)
    if (headerRow === undefined) return []
    const isSameSheet = table.sheet !== undefined && mapping.sheet === table.sheet
    const score =
      4 * Number(isSameSheet) +
      2 * Number(mapping.file === fileName) +
      Number(removeDigits(mapping.file) === removeDigits(fileName))
    return { mapping, headerRow, score }
  })
  const bestScore = Math.max(...matches.map(({ score }) => score))
  const [first, ...others] = matches.filter(({ score }) => score === bestScore)
  if (first !== undefined && others.some((other) => areContradictory(first.mapping, other.mapping))) {
    throw new TableError('several saved mappings fit this table. Set "file" or "sheet" in the one to use')
  }
  return first
}

function removeDigits(name = ''): string {
  return name.replace(/\d/g, '')
}

/** Returns the number of the header row if a mapping fits a table. */
function locateHeader({ header, headerRow, time, amounts }: Mapping, table: Table): number | undefined {
  if (header === undefined) {
    const columns = readColumns(table, headerRow - 1)
    const hasColumns = [time, ...amounts.map(({ column }) => column)].every(
      (name) => findColumns(columns, name).length > 0,
    )
    return hasColumns ? headerRow : undefined
  }
  const key = createHeaderKey(header)
  const index = table.rows
    .slice(0, headerRow + MAX_TITLE_ROWS)
    .findIndex((cells) => createHeaderKey(formatRowCells(cells)) === key)
  return index === -1 ? undefined : index + 1
}

/** Etherscan's header includes the day's price. */
function createHeaderKey(names: readonly string[]): string {
  return names.map((name) => normalizeText(name).replace(/@.*/, '')).join('\n')
}

function areContradictory(a: Mapping, b: Mapping): boolean {
  const hasConflictingValue = a.types.some(({ column, values }) => {
    const other = new Map(Object.entries(b.types.find((type) => type.column === column)?.values ?? {}))
    return Object.entries(values).some(([value, treatment]) => other.has(value) && other.get(value) !== treatment)
  })
  return getSettingsKey(a) !== getSettingsKey(b) || hasConflictingValue
}

function getSettingsKey({ time, timeZone, rule, amounts }: Mapping): string {
  return JSON.stringify([time, timeZone, rule, amounts])
}
