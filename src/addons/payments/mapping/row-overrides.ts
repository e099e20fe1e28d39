import { type Sheet, formatRowCells } from '../files/columns.ts'
import { type Grid, SpreadsheetError } from '../files/grid.ts'
import { OVERRIDE_AMOUNT_PATTERN, type RowOverride, isOverrideTime } from './mapping.ts'
import { splitEntry } from './questions.ts'
import { parseTreatment } from './treatments.ts'

// A row override is a decision about a single row of a sheet, such as skipping it or correcting its amount. A saved override
// includes the row's content, so that it can be found again after rows have been inserted or sorted.

/** Returns the `content` that identifies each row of a sheet. Identical rows are told apart by a counter. */
function listRowContents({ rows }: Grid): readonly string[] {
  const counts = new Map<string, number>()
  const contents: string[] = []
  for (const cells of rows) {
    const text = formatRowCells(cells).join(' | ')
    const count = (counts.get(text) ?? 0) + 1
    counts.set(text, count)
    contents.push(count === 1 ? text : `${text} (copy ${count})`)
  }
  return contents
}

/** Whether an override comes from the user. Only the program sets `reason`. */
export function isUserOverride(override: RowOverride | undefined): boolean {
  return override !== undefined && override.reason === undefined
}

/** Describes what an override puts in place of its row's amount and time. The result is empty if it changes neither. */
export function describeCorrection({ amount, time, treat }: RowOverride): string {
  if (treat === 'skip') return ''
  const corrections = Object.entries({ amount, time }).filter(([, value]) => value !== undefined)
  return corrections.map(([name, value]) => `${name} set to ${value}`).join(' and ')
}

/** Records each row's content in its override, so that the override can be saved. */
export function addRowContents(overrides: readonly RowOverride[], grid: Grid): readonly RowOverride[] {
  if (overrides.length === 0) return []
  const contents = listRowContents(grid)
  return overrides.map((override) => ({ ...override, content: contents[override.row - 1] }))
}

/** Moves saved overrides to the current positions of their rows, and drops those whose row no longer exists. */
export function relocateOverrides(overrides: readonly RowOverride[], grid: Grid): readonly RowOverride[] {
  if (overrides.length === 0) return []
  const indexesByContent = new Map(listRowContents(grid).map((content, index) => [content, index]))

  return overrides.flatMap((override) => {
    const index = override.content === undefined ? override.row - 1 : indexesByContent.get(override.content)
    return index === undefined ? [] : { ...override, row: index + 1 }
  })
}

/** Returns overrides that find the same rows in another form of a sheet, such as one with more columns. */
export function translateContents(overrides: readonly RowOverride[], from: Grid, to: Grid): readonly RowOverride[] {
  if (overrides.length === 0) return []
  const newContents = listRowContents(to)
  const translations = new Map(listRowContents(from).map((content, index) => [content, newContents[index]]))
  return overrides.map((override) => {
    const { content } = override
    return content === undefined ? override : { ...override, content: translations.get(content) ?? content }
  })
}

/** An entry of `--row`, such as `7=skip` or `May:7=0.5`. */
export interface RowEdit extends RowOverride {
  /** The name of the file or sheet, if the entry specifies one. */
  readonly sheetName: string | undefined
}

/** @throws {SpreadsheetError} if the entry is malformed */
export function parseRowEdit(entry: string): RowEdit {
  const [target, value] = splitEntry(entry, 'row', '7=skip')
  const { sheetName, rowNumber } = /^(?:(?<sheetName>.+):)?(?<rowNumber>[1-9]\d*)$/.exec(target)?.groups ?? {}
  if (rowNumber === undefined) {
    throw new SpreadsheetError(`--row ${entry} must start with a row number, for example --row 7=skip`)
  }

  const row = Number(rowNumber)
  const treat = value.toLowerCase() === 'count' ? 'count' : parseTreatment(value)
  if (treat !== undefined) return { sheetName, row, treat }
  if (OVERRIDE_AMOUNT_PATTERN.test(value)) return { sheetName, row, amount: value }
  if (isOverrideTime(value)) return { sheetName, row, time: value }
  throw new SpreadsheetError(
    `--row ${entry} must end in skip, count, in, out or signed, an amount such as -0.5, or a time such as 2026-11-05 14:05`,
  )
}

/** Returns what an entry of `--row` has before its equals sign. */
export function formatRowKey(rowIndex: number, { name }: Sheet): string {
  return name === '' ? `${rowIndex + 1}` : `${name}:${rowIndex + 1}`
}

/** Whether an entry of `--row` can refer to a sheet. An entry without a sheet name can refer to any sheet. */
export function isEditForSheet(edit: RowEdit, { name, fileName, grid }: Sheet): boolean {
  return edit.sheetName === undefined || [name, fileName, grid.sheet].includes(edit.sheetName)
}

/**
 * Returns an entry of `--row` in a form that {@link isEditForSheet} accepts for just one sheet. `May:7` refers to the
 * file `May.csv`, unless a sheet is called `May`.
 *
 * @throws {SpreadsheetError} if the entry is malformed, or doesn't refer to exactly one sheet
 */
export function resolveRowEntry(entry: string, sheets: readonly Sheet[]): string {
  const edit = parseRowEdit(entry)
  const matchCount = sheets.filter((sheet) => isEditForSheet(edit, sheet)).length
  if (matchCount === 1) return entry

  const { sheetName = '' } = edit
  const [sheet, ...others] = sheets.filter(({ fileName }) => fileName.replace(/\.[^.]+$/, '') === sheetName)
  if (matchCount === 0 && sheet !== undefined && others.length === 0) {
    return sheet.fileName + entry.trim().slice(sheetName.length)
  }

  const sheetNames = sheets.map(({ name, fileName }) => `"${name || fileName}"`).join(', ')
  throw new SpreadsheetError(
    `--row ${entry} must start with the name of one table, followed by a colon. The tables are ${sheetNames}`,
  )
}

/**
 * Merges the user's edits into a list of overrides. An edit replaces whatever the program had proposed for its row, and extends
 * the user's earlier edits.
 *
 * @throws {SpreadsheetError} if a row is empty or doesn't exist
 */
export function mergeOverrides(
  overrides: readonly RowOverride[],
  edits: readonly RowOverride[],
  { rows }: Grid,
): readonly RowOverride[] {
  const overridesByRow = new Map(overrides.map((override) => [override.row, override]))
  for (const edit of edits) {
    const previous = overridesByRow.get(edit.row)
    const earlierEdit = isUserOverride(previous) ? previous : undefined
    const { row, treat = earlierEdit?.treat, amount = earlierEdit?.amount, time = earlierEdit?.time } = edit
    overridesByRow.set(row, { row, treat, amount, time })
  }

  for (const row of overridesByRow.keys()) {
    const isEmpty = formatRowCells(rows[row - 1]).length === 0
    if (isEmpty) throw new SpreadsheetError(`cannot override row ${row}, because it is empty`)
  }
  return [...overridesByRow.values()]
}
