import { compileTerms, normalizeText } from './cells/vocabulary.ts'
import { splitList } from './files/columns.ts'
import { type Grid, SpreadsheetError, type Spreadsheet, hasContent } from './files/grid.ts'
import type { MappingFile } from './mapping/mapping-file.ts'
import type { Answers } from './mapping/questions.ts'

// Decides which sheets of a workbook are read.

/** The names of sheets that summarize other sheets. Reading them would count payments twice. */
const SUMMARY_SHEETS = compileTerms(
  'summary, overview, total*, pivot*, balance*, *ubersicht, *summe*, zusammenfassung, auswertung, *bestand, resume*',
)

interface SheetOptions {
  readonly answers?: Answers | undefined
  readonly mappingFile?: MappingFile | undefined
}

/**
 * Returns the sheets that `--sheet` lists. Without that option, it returns the sheets for which the mapping file has a mapping,
 * and all other visible sheets that don't look like summaries.
 */
export function chooseGrids(name: string, file: Spreadsheet, { answers, mappingFile }: SheetOptions): readonly Grid[] {
  const nonEmpty = file.grids.filter(hasContent)
  if (answers?.sheet !== undefined) {
    const wantedNames = splitList(answers.sheet)
    const chosen = nonEmpty.filter(({ sheet }) => sheet === undefined || wantedNames.includes(sheet.trim()))
    if (chosen.length > 0 || nonEmpty.length === 0) return chosen
    const sheetNames = nonEmpty.map(({ sheet }) => `"${sheet}"`).join(', ')
    throw new SpreadsheetError(`${name}: there is no sheet "${answers.sheet}". The sheets are ${sheetNames}`)
  }

  const isMapped = ({ sheet }: Grid): boolean => mappingFile?.tables.some((mapping) => mapping.sheet === sheet) === true
  const isSkipped = ({ sheet = '' }: Grid): boolean => mappingFile?.skipSheets?.includes(sheet) === true
  const visible = nonEmpty.filter((grid) => !isSkipped(grid) && (grid.isHidden !== true || isMapped(grid)))
  const withoutSummaries = visible.filter((grid) => isMapped(grid) || !SUMMARY_SHEETS.test(normalizeText(grid.sheet)))
  return withoutSummaries.length > 0 ? withoutSummaries : visible
}
