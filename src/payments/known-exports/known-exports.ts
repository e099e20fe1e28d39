import { type Column, type Sheet, formatRowCells, getColumnId, requireColumn } from '../files/columns.ts'
import type { KnownExport } from './export-format.ts'
import { EXCHANGE_EXPORTS } from './exchange-exports.ts'
import { type Mapping, TREATMENTS, type Treatment, type TypeMapping } from '../mapping/mapping.ts'
import { normalizeType } from '../mapping/read-types.ts'
import type { Table } from '../files/table.ts'
import { normalizeText } from '../cells/vocabulary.ts'
import { WALLET_EXPORTS } from './wallet-exports.ts'

export const KNOWN_EXPORTS: readonly KnownExport[] = [...EXCHANGE_EXPORTS, ...WALLET_EXPORTS]

/** No known export has more title rows than this. */
const MAX_TITLE_ROWS = 20

export interface RecognizedExport {
  readonly known: KnownExport
  readonly headerRow: number
}

/** Recognizes an export by its header, which must have all of a layout's columns in their order, and no others. */
export function findKnownExport({ rows }: Table): RecognizedExport | undefined {
  for (const [headerRow, cells] of rows.slice(0, MAX_TITLE_ROWS).entries()) {
    const header = formatRowCells(cells)
    const known = KNOWN_EXPORTS.find(({ layouts }) => layouts.some((layout) => matchesLayout(header, layout)))
    if (known !== undefined) return { known, headerRow }
  }
  return undefined
}

function matchesLayout(header: readonly string[], layout: string): boolean {
  let matched = 0
  for (const entry of layout.split(',')) {
    const pattern = entry.trim()
    const isOptional = pattern.endsWith('?')
    const name = header[matched]
    if (name !== undefined && matchesPattern(name, isOptional ? pattern.slice(0, -1) : pattern)) matched++
    else if (!isOptional) return false
  }
  return matched === header.length
}

function matchesPattern(name: string, pattern: string): boolean {
  const plain = normalizeText(name)
  return pattern.split('|').some((alternative) => {
    const [start = '', end] = normalizeText(alternative).split('*')
    return end === undefined ? plain === start : plain.startsWith(start) && plain.endsWith(end)
  })
}

/** Creates the mapping for a table with a known layout. */
export function createExportMapping(known: KnownExport, { columns, headerRow }: Sheet): Mapping {
  const findColumn = (pattern: string): Column | undefined => columns.find(({ name }) => matchesPattern(name, pattern))
  const resolve = (pattern: string): string => {
    const column = findColumn(pattern)
    return column === undefined ? pattern : getColumnId(column, columns)
  }
  const amounts = known.amounts.map(({ column, asset, findUnit, ...settings }) => {
    const header = findUnit && requireColumn(columns, resolve(column)).name
    return { column: resolve(column), asset: asset && resolve(asset), unit: header && findUnit(header), ...settings }
  })
  const types = known.types
    .filter(({ column }) => findColumn(column) !== undefined)
    .map(({ column, read, ...lists }): TypeMapping => ({ column: resolve(column), read, values: collectValues(lists) }))
  return {
    export: known.program,
    headerRow: headerRow + 1,
    time: resolve(known.time),
    fileTimeZone: known.isUtc === true ? 'UTC' : undefined,
    amounts,
    aliases: known.aliases ?? {},
    types,
    rows: [],
  }
}

function collectValues(lists: Partial<Record<Treatment, string>>): TypeMapping['values'] {
  const entries = TREATMENTS.flatMap((treatment) =>
    (lists[treatment]?.split(',') ?? []).map((value) => [normalizeType(value), treatment] as const),
  )
  return Object.fromEntries(entries)
}
