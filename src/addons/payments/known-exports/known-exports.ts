import { normalizeText } from '../cells/vocabulary.ts'
import { type Column, type Sheet, formatRowCells, getColumnId, requireColumn } from '../files/columns.ts'
import type { Grid } from '../files/grid.ts'
import { type AmountMapping, type Mapping, TREATMENTS, type Treatment, type TypeMapping } from '../mapping/mapping.ts'
import { normalizeType } from '../mapping/read-types.ts'
import { EXCHANGE_EXPORTS } from './exchange-exports.ts'
import type { KnownExport } from './export-format.ts'
import { WALLET_EXPORTS } from './wallet-exports.ts'

/** The CSV exports of exchanges and wallets for which the program has a built-in mapping. */
export const KNOWN_EXPORTS: readonly KnownExport[] = [...EXCHANGE_EXPORTS, ...WALLET_EXPORTS]

/** Every known export has its header within this many rows. */
const HEADER_SEARCH_ROWS = 20

export interface RecognizedExport {
  readonly known: KnownExport
  /** The index of the header row. */
  readonly headerRow: number
}

/** Recognizes an export by its header, which must have all of a layout's columns in their order, and no others. */
export function findKnownExport({ rows }: Grid): RecognizedExport | undefined {
  for (const [headerRow, cells] of rows.slice(0, HEADER_SEARCH_ROWS).entries()) {
    const header = formatRowCells(cells)
    const known = KNOWN_EXPORTS.find(({ layouts }) => layouts.some((layout) => matchesLayout(header, layout)))
    if (known !== undefined) return { known, headerRow }
  }
  return undefined
}

function matchesLayout(header: readonly string[], layout: string): boolean {
  let matchedCount = 0
  for (const entry of layout.split(',')) {
    const pattern = entry.trim()
    const isOptional = pattern.endsWith('?')
    const nextName = header[matchedCount]
    const isMatch = nextName !== undefined && matchesPattern(nextName, isOptional ? pattern.slice(0, -1) : pattern)
    if (isMatch) matchedCount++
    else if (!isOptional) return false
  }
  return matchedCount === header.length
}

/** In a pattern, `|` separates alternatives, and each alternative may contain one `*` that stands for any text. */
function matchesPattern(columnName: string, pattern: string): boolean {
  const name = normalizeText(columnName)
  return pattern.split('|').some((alternative) => {
    const [prefix = '', suffix] = normalizeText(alternative).split('*')
    if (suffix === undefined) return name === prefix
    return name.startsWith(prefix) && name.endsWith(suffix)
  })
}

export function findExportColumn(columns: readonly Column[], pattern: string): Column | undefined {
  return columns.find(({ name }) => matchesPattern(name, pattern))
}

/**
 * Creates the mapping for a sheet with a known layout. A mapping specifies how to read the sheet's payments, and is derived by
 * replacing the export's header patterns with the sheet's actual column names.
 */
export function createExportMapping(known: KnownExport, { columns, headerRow }: Sheet): Mapping {
  /** A reference such as `column C` matches no header, and is kept as it is. */
  function toColumnId(pattern: string): string {
    const column = findExportColumn(columns, pattern)
    return column === undefined ? pattern : getColumnId(column, columns)
  }

  const amounts = known.amounts.map(({ column, asset, findUnit, ...settings }): AmountMapping => {
    const columnId = toColumnId(column)
    return {
      column: columnId,
      asset: asset === undefined ? undefined : toColumnId(asset),
      unit: findUnit?.(requireColumn(columns, columnId).name),
      ...settings,
    }
  })

  const types: TypeMapping[] = []
  for (const { column, read, ...valuesByTreatment } of known.types) {
    if (findExportColumn(columns, column) === undefined) continue
    types.push({ column: toColumnId(column), read, values: toTreatmentByValue(valuesByTreatment) })
  }

  return {
    export: known.program,
    headerRow: headerRow + 1,
    time: toColumnId(known.time),
    fileTimeZone: known.isUtc === true ? 'UTC' : undefined,
    amounts,
    aliases: known.aliases ?? {},
    types,
    rows: [],
  }
}

function toTreatmentByValue(valuesByTreatment: Partial<Record<Treatment, string>>): TypeMapping['values'] {
  const treatmentByValue: Record<string, Treatment> = {}
  for (const treatment of TREATMENTS) {
    const values = valuesByTreatment[treatment]?.split(',') ?? []
    for (const value of values) treatmentByValue[normalizeType(value)] = treatment
  }
  return treatmentByValue
}
