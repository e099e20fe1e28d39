import { type Cell as StyledCell, type RoundtripWorkbook, openXlsx, saveXlsx } from 'hucre/xlsx'
import { isDate } from '../cells/dates.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { findRangeToRead, parseColumnLetters } from './sheet-extent.ts'
import { type AddedCell, type Cell, Quantity, type Table, TableError, type TableFile, cleanText } from './table.ts'

type Sheet = RoundtripWorkbook['sheets'][number]

/**
 * Reads an Excel workbook. All that it has is kept: other sheets, formulas, formats and charts.
 *
 * @throws {TableError} if it is corrupt or too large
 */
export async function readWorkbook(bytes: Uint8Array): Promise<TableFile> {
  const workbook = await openWorkbook(bytes)
  const tables = new Map<Table, Sheet>(workbook.sheets.map((sheet) => [convertSheet(sheet), sheet]))
  return {
    tables: [...tables.keys()],
    async write(added) {
      for (const [table, sheet] of tables) addColumns(sheet, added.get(table))
      return saveXlsx(workbook)
    },
  }
}

async function openWorkbook(bytes: Uint8Array): Promise<RoundtripWorkbook> {
  try {
    const range = await findRangeToRead(bytes)
    return await openXlsx(bytes, { readStyles: true, ...(range !== undefined && { range }) })
  } catch (cause) {
    if (cause instanceof TableError) throw cause
    throw new TableError('it is not a readable .xlsx workbook. Download it again, or export it as CSV', { cause })
  }
}

function convertSheet(sheet: Sheet): Table {
  const { rows: values, merges = [], rowDefs } = sheet
  const rows = values.map((row, index) =>
    row.map((value, place) => convertCell(value, sheet.cells?.get(`${index},${place}`), sheet)),
  )
  // One date or name for several payments. An amount is that of one.
  for (const { startRow, startCol, endRow } of merges) {
    const cell = rows[startRow]?.[startCol] ?? null
    if (parseAnyDecimal(cell) !== undefined && !isDate(cell)) continue
    for (const row of rows.slice(startRow + 1, endRow + 1)) row[startCol] = cell
  }
  return {
    sheet: sheet.name,
    rows,
    isHidden: sheet.hidden === true || sheet.veryHidden === true,
    findRemovalReason(row, place) {
      if (rowDefs?.get(row)?.hidden === true) return 'hidden'
      return sheet.cells?.get(`${row},${place}`)?.style?.font?.strikethrough === true ? 'struck out' : undefined
    },
  }
}

function convertCell(value: Sheet['rows'][number][number], styled: StyledCell | undefined, sheet: Sheet): Cell {
  const format = styled?.style?.numFmt ?? ''
  if (value === null && styled?.formula !== undefined)
    return computeFormula(styled.formula, sheet) ?? `=${styled.formula}`
  if (typeof value === 'number' && format === '') return value
  if (typeof value === 'number') {
    // As in [$€-407] #,##0.00, 0.00 "ETH", "$"#,##0 or 0\ \U\S\D. Later sections are those of negative numbers and zero.
    const [section = ''] = format.replace(/[_*]./g, '').split(';')
    const parts = section.match(/(?<=\[\$)[^\]-]+|"[^"]*"|\\.|(?<!\[)\p{Sc}/gu) ?? []
    const unit = parts.join('').replace(/[^\p{L}\p{Sc}]/gu, '')
    return unit === '' ? value : new Quantity(value, unit)
  }
  // Spreadsheets show whole seconds, and files have times that are a little earlier.
  if (value instanceof Date) return new Date(Math.round(value.getTime() / 1_000) * 1_000)
  return value === null ? null : cleanText(String(value))
}

/**
 * Computes a formula of which a file has no result, since the program that wrote it does not calculate.
 *
 * @returns undefined if it has anything but cells with numbers, other numbers, and + - * /
 */
function computeFormula(formula: string, { rows }: Sheet): number | undefined {
  const readOperand = (text: string): number => {
    const [, letters = '', row] = /^\$?([A-Z]{1,3})\$?(\d+)$/.exec(text.trim()) ?? []
    if (row === undefined) return text.trim() === '' ? Number.NaN : Number(text)
    const value = rows[Number(row) - 1]?.[parseColumnLetters(letters)]
    return typeof value === 'number' ? value : Number.NaN
  }
  const applyFactor = (result: number, part: string): number =>
    part.startsWith('/') ? result / readOperand(part.slice(1)) : result * readOperand(part.replace(/^[+*]/, ''))
  // Terms and factors begin with their operators. A minus is a factor, too.
  const terms = formula.split(/(?=[+-])/).map((term) => term.replace(/^-/, '-1*').split(/(?=[*/])/))
  const result = terms.reduce((sum, factors) => sum + factors.reduce(applyFactor, 1), 0)
  return Number.isFinite(result) ? result : undefined
}

function addColumns(sheet: Sheet, added: Iterable<readonly [number, readonly AddedCell[]]> = []): void {
  const width = sheet.rows.reduce((widest, row) => Math.max(widest, row.findLastIndex((cell) => cell !== null) + 1), 0)
  for (const [index, cells] of added) {
    const row = sheet.rows[index] ?? []
    for (const [place, cell] of cells.entries()) {
      if (cell === undefined) continue
      const styled = toStyledCell(cell)
      while (row.length < width + place) row.push(null)
      row[width + place] = styled.value
      // Texts need no format, and a cell with one takes several times as long to write.
      if ('text' in cell) sheet.cells?.delete(`${index},${width + place}`)
      else (sheet.cells ??= new Map()).set(`${index},${width + place}`, styled)
    }
  }
}

function toStyledCell(cell: NonNullable<AddedCell>): StyledCell {
  if ('text' in cell) return { value: cell.text, type: 'string' }
  if ('time' in cell) {
    const value = new Date(`${cell.time.replace(' ', 'T')}${cell.time.includes(' ') ? 'Z' : ''}`)
    return { value, type: 'date', style: { numFmt: cell.time.includes(' ') ? 'yyyy-mm-dd hh:mm:ss' : 'yyyy-mm-dd' } }
  }
  const numFmt = cell.decimal.replace(/^-?\d+/, '0').replace(/\d/g, '0')
  return { value: Number(cell.decimal), type: 'number', style: { numFmt } }
}
