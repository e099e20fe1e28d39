import { type Sheet, formatRowCells } from '../files/columns.ts'
import { isDate } from '../cells/dates.ts'
import type { RowOverride } from './mapping.ts'
import { parseTreatment } from '../propose/propose-types.ts'
import { splitEntry } from './questions.ts'
import { type Table, TableError } from '../files/table.ts'

/** Returns the `content` of every row. Identical rows are told apart by a number. */
function listRowContents({ rows }: Table): readonly string[] {
  const counts = new Map<string, number>()
  return rows.map((cells) => {
    const text = formatRowCells(cells).join(' | ')
    const count = (counts.get(text) ?? 0) + 1
    counts.set(text, count)
    return count === 1 ? text : `${text} (copy ${count})`
  })
}

/** Records each row's content in its override, so that the override can be saved. */
export function addRowContents(overrides: readonly RowOverride[], table: Table): readonly RowOverride[] {
  const contents = overrides.length === 0 ? [] : listRowContents(table)
  return overrides.map((override) => ({ ...override, content: contents[override.row - 1] }))
}

/** Moves saved overrides to where their rows are now. It drops those whose row is gone. */
export function relocateOverrides(overrides: readonly RowOverride[], table: Table): readonly RowOverride[] {
  const indexes = new Map(
    overrides.length === 0 ? [] : listRowContents(table).map((content, index) => [content, index]),
  )
  return overrides.flatMap((override) => {
    const { content, treat, amount, time, row } = override
    const index = content === undefined ? row - 1 : indexes.get(content)
    if (index === undefined) return []
    if (treat !== null) return { ...override, row: index + 1 }
    // Giving a refused row an amount or a time resolves it.
    return { row: index + 1, amount, time }
  })
}

/** An entry of `--row`. */
export interface RowEdit extends RowOverride {
  /** The name of the file or sheet, if the entry has one. */
  readonly table: string | undefined
}

/** Matches an amount in an override. */
export const OVERRIDE_AMOUNT_PATTERN = /^[+-]?\d+(?:\.\d+)?$/

/** @throws {TableError} if the entry is malformed */
export function parseRowEdit(entry: string): RowEdit {
  const [target, value] = splitEntry(entry, 'row', '7=skip')
  const { table, number } = /^(?:(?<table>.+):)?(?<number>[1-9]\d*)$/.exec(target)?.groups ?? {}
  if (number === undefined)
    throw new TableError(`--row ${entry} must start with a row number, for example --row 7=skip`)
  const edit = { table, row: Number(number) }
  const treat = value.toLowerCase() === 'count' ? 'count' : parseTreatment(value)
  if (treat !== undefined) return { ...edit, treat }
  if (OVERRIDE_AMOUNT_PATTERN.test(value)) return { ...edit, amount: value }
  if (isOverrideTime(value)) return { ...edit, time: value }
  throw new TableError(
    `--row ${entry} must end in skip, count, in, out or signed, an amount such as -0.5, or a time such as 2026-11-05 14:05`,
  )
}

/** The year must come first, so that the time doesn't depend on the table's date order. */
export function isOverrideTime(text: string): boolean {
  return /^\d{4}-/.test(text) && isDate(text)
}

/** Whether an entry of `--row` can refer to a table. */
export function isEditForSheet({ table }: RowEdit, { name, fileName, table: { sheet } }: Sheet): boolean {
  return table === undefined || [name, fileName, sheet].includes(table)
}

/**
 * Merges the user's edits into a list of overrides. An edit replaces whatever the program had proposed for its row.
 *
 * @throws {TableError} if a row doesn't exist
 */
export function mergeOverrides(
  overrides: readonly RowOverride[],
  edits: readonly RowOverride[],
  { rows }: Table,
): readonly RowOverride[] {
  const byRow = new Map(overrides.map((override) => [override.row, override]))
  for (const edit of edits) {
    const previous = byRow.get(edit.row)
    const kept = previous?.reason === undefined ? previous : undefined
    const { row, treat = kept?.treat, amount = kept?.amount, time = kept?.time } = edit
    byRow.set(row, { row, treat, amount, time })
  }
  const missing = [...byRow.keys()].find((row) => formatRowCells(rows[row - 1]).length === 0)
  if (missing !== undefined) throw new TableError(`cannot override row ${missing}, because it is empty`)
  return [...byRow.values()]
}
