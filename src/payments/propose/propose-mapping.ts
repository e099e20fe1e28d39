import { formatCount } from '../../lib/text.ts'
import { addOtherSide, askAboutOtherSide, askAboutUnits } from './asset-questions.ts'
import { type Sheet, formatRowCells, hasAmounts, requireColumn } from '../files/columns.ts'
import { inferDecimalMark } from '../cells/decimals.ts'
import { findKnownExport } from '../known-exports/known-exports.ts'
import type { Mapping, RowOverride } from '../mapping/mapping.ts'
import { type PaymentTable, applyMapping, findRemovalReason } from '../mapping/apply-mapping.ts'
import { proposeAmounts } from './propose-columns.ts'
import { proposeRowOverrides } from './propose-rows.ts'
import { proposeTimeColumns, proposeTimeFormat } from './propose-times.ts'
import { proposeTypes } from './propose-types.ts'
import { type Answers, type MappingDraft, type Question, splitEntry } from '../mapping/questions.ts'
import { type Row, isMainAmount, readRows } from '../mapping/read-rows.ts'
import { createTimeReader } from '../mapping/read-times.ts'
import { isEditForSheet, mergeOverrides, parseRowEdit, relocateOverrides } from '../mapping/row-overrides.ts'
import { formatCell, formatRowNumbers } from '../files/table.ts'
import { isFeeHeader } from '../cells/vocabulary.ts'

/** A table, and the mapping that a known export or a mapping file provides for it. */
export interface SheetWithPreset extends Sheet, Pick<MappingDraft, 'origin'> {
  readonly preset: Mapping | undefined
}

export interface MappingProposal {
  /** The table under the proposed mapping. It is provisional as long as there are questions. */
  readonly result: PaymentTable
  readonly questions: readonly Question[]
  /** Every value that `--types`, `--sent` and `--treat` can refer to. */
  readonly typeValues: readonly string[]
}

/**
 * Completes a table's mapping and applies it. The user's answers take precedence over the preset, and whatever both leave open is
 * proposed from the table's content. Anything doubtful becomes a question.
 *
 * @throws {TableError} if the table has no usable columns, or an answer doesn't fit it
 */
export function proposeMapping(sheet: SheetWithPreset, answers: Answers): MappingProposal {
  const draft: MappingDraft = { ...sheet, answers, questions: [], notes: [] }
  const { questions, notes } = draft
  let mapping = proposeLayout(draft, sheet.preset)
  if (mapping.export !== undefined) notes.push(`an export of ${mapping.export}`)
  if (mapping.rows.length > 0) notes.push(`overridden: ${formatRowNumbers(mapping.rows.map(({ row }) => row - 1))}`)

  const rows = readRows(draft, mapping)
  const detected = [...proposeRowOverrides(draft, mapping, rows), ...treatExportRows(draft, mapping, rows)]
  mapping = { ...mapping, rows: [...mapping.rows, ...detected] }
  const candidates = selectCandidateRows(rows, mapping, draft)
  const typedRows = candidates.filter(({ override }) => (override?.treat ?? 'count') === 'count')
  const { types, values: typeValues } = proposeTypes(draft, mapping, typedRows)
  mapping = proposeTimeFormat(draft, { ...mapping, types }, candidates)
  askAboutUnits(draft, mapping, candidates)

  const result = applyMapping(sheet, mapping, attachOverrides(rows, mapping))
  askAboutOtherSide(draft, result)
  if (result.others.some(({ needsTimeZone }) => needsTimeZone) || needsTimeZoneLater(result, candidates, questions)) {
    const text = `"${result.time.name}" has no time zone. Exports often use UTC, and times entered by hand are usually local. Specify the zone`
    questions.push({ option: 'timezone', text, answers: ['UTC', 'Europe/Berlin'], kind: 'examples' })
  }
  const fees = sheet.columns.find((column) => isFeeHeader(column.normalizedName) && hasAmounts(column))
  if (fees !== undefined) notes.push(`"${fees.name}" is neither valued nor deducted`)
  return { result: { ...result, notes }, questions, typeValues }
}

/** Returns a mapping that is complete enough to read each row's amounts. */
function proposeLayout(draft: MappingDraft, preset: Mapping | undefined): Mapping {
  const { columns, table, headerRow, answers } = draft
  const timeSettings = proposeTimeColumns(draft, preset)
  const amounts = proposeAmounts(draft, requireColumn(columns, timeSettings.time), preset?.amounts ?? [])
  const numberColumns = amounts.filter(isMainAmount).map(({ column }) => requireColumn(columns, column))
  const edits = (answers.row ?? []).map(parseRowEdit).filter((edit) => isEditForSheet(edit, draft))
  const aliases = (answers.alias ?? []).map((entry) => splitEntry(entry, 'alias', 'ETH2=ETH'))
  const savedRows =
    preset?.rows.filter(({ treat, amount, time }) => treat !== null || (amount ?? time) !== undefined) ?? []
  const foundRows = relocateOverrides(savedRows, table)
  if (foundRows.length < savedRows.length) {
    draft.notes.push(
      `not applied, because the table has no such row: ${formatCount(savedRows.length - foundRows.length, 'saved row override')}`,
    )
  }
  const mapping: Mapping = {
    ...preset,
    file: draft.fileName,
    sheet: table.sheet,
    headerRow: headerRow + 1,
    header: headerRow === -1 ? undefined : formatRowCells(table.rows[headerRow]),
    ...timeSettings,
    timeZone: answers.timezone ?? preset?.timeZone,
    dates: answers.dates ?? preset?.dates,
    rule: answers.rule ?? preset?.rule,
    decimal: answers.decimal ?? preset?.decimal ?? inferDecimalMark(numberColumns, draft.questions),
    amounts,
    aliases: { ...preset?.aliases, ...Object.fromEntries(aliases) },
    types: preset?.types ?? [],
    rows: mergeOverrides(foundRows, edits, table),
  }
  return addOtherSide(mapping, draft)
}

/** Returns the rows that have an amount of the base asset, and are not excluded for a reason of their own. */
function selectCandidateRows(rows: readonly Row[], mapping: Mapping, sheet: Sheet): readonly Row[] {
  const skipped = new Set(
    mapping.rows.filter(({ treat }) => treat === 'skip' || treat === null).map(({ row }) => row - 1),
  )
  return rows.filter((row) => {
    const [leg] = row.legs
    return (
      leg?.isBase === true &&
      leg.source.direction !== 'skip' &&
      !skipped.has(row.index) &&
      findRemovalReason(row, sheet) === undefined
    )
  })
}

/** Detected overrides never change an amount, so the rows don't have to be read again. */
function attachOverrides(rows: readonly Row[], mapping: Mapping): readonly Row[] {
  const overrides = new Map(mapping.rows.map((override) => [override.row - 1, override]))
  const attach = (row: Row): Row => (overrides.has(row.index) ? { ...row, override: overrides.get(row.index) } : row)
  return rows.map(attach)
}

function treatExportRows(
  { table, columns, base }: MappingDraft,
  mapping: Mapping,
  rows: readonly Row[],
): readonly RowOverride[] {
  const treatRow = mapping.export === undefined ? undefined : findKnownExport(table)?.known.treatRow
  if (treatRow === undefined) return []
  const indexes = new Map(columns.map(({ name, index }) => [name, index]))
  return rows.flatMap(({ index, cells, legs, override }) => {
    if (legs[0]?.isBase !== true || override !== undefined) return []
    const decision = treatRow((header) => formatCell(cells[indexes.get(header) ?? -1]), base)
    return decision === undefined ? [] : { row: index + 1, ...decision }
  })
}

/** Rows whose type is still open have not had their time read. Looking ahead saves the user a second round of questions. */
function needsTimeZoneLater(result: PaymentTable, rows: readonly Row[], questions: readonly Question[]): boolean {
  if (questions.length === 0 || result.mapping.timeZone !== undefined) return false
  const readRowTime = createTimeReader(result, result.mapping)
  return rows.map(readRowTime).some((time) => 'problem' in time && time.needsTimeZone === true)
}
