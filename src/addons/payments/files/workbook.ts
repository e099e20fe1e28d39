import { type Cell as StyledCell, type RoundtripWorkbook, openXlsx, saveXlsx } from 'hucre/xlsx'
import { isDate } from '../cells/dates.ts'
import { parseAnyDecimal } from '../cells/decimals.ts'
import { parseColumnLetters } from './columns.ts'
import {
  type AddedCell,
  type AddedCells,
  type Cell,
  Quantity,
  type Grid,
  SpreadsheetError,
  type Spreadsheet,
  cleanText,
} from './grid.ts'
import { findRangeToRead } from './sheet-extent.ts'

type Worksheet = RoundtripWorkbook['sheets'][number]
type CellValue = Worksheet['rows'][number][number]

/**
 * Reads an Excel workbook. When it is written again, it keeps its other sheets, formulas, formats and charts.
 *
 * @throws {SpreadsheetError} if the workbook is corrupt or too large
 */
export async function readWorkbook(bytes: Uint8Array): Promise<Spreadsheet> {
  const workbook = await openWorkbook(bytes)
  const worksheetsByGrid = new Map<Grid, Worksheet>(workbook.sheets.map((sheet) => [convertSheet(sheet), sheet]))
  return {
    grids: [...worksheetsByGrid.keys()],
    async write(addedByGrid) {
      for (const [grid, sheet] of worksheetsByGrid) appendColumns(sheet, addedByGrid.get(grid) ?? new Map())
      return saveXlsx(workbook)
    },
  }
}

async function openWorkbook(bytes: Uint8Array): Promise<RoundtripWorkbook> {
  try {
    const range = await findRangeToRead(bytes)
    return await openXlsx(bytes, range === undefined ? { readStyles: true } : { readStyles: true, range })
  } catch (cause) {
    if (cause instanceof SpreadsheetError) throw cause
    throw new SpreadsheetError('it is not a readable .xlsx workbook. Download it again, or export it as CSV', { cause })
  }
}

/** Returns the key under which the workbook library stores a cell's style and formula. */
function getCellKey(row: number, column: number): string {
  return `${row},${column}`
}

function convertSheet(sheet: Worksheet): Grid {
  const { merges = [], rowDefs } = sheet
  const rows = sheet.rows.map((values, row) =>
    values.map((value, column) => convertCell(value, sheet.cells?.get(getCellKey(row, column)), sheet)),
  )

  // A merged date or name applies to all of its rows. A merged amount is not repeated, because it was only paid once.
  for (const { startRow, startCol, endRow } of merges) {
    const cell = rows[startRow]?.[startCol] ?? null
    const isAmount = parseAnyDecimal(cell) !== undefined && !isDate(cell)
    if (isAmount) continue
    for (const row of rows.slice(startRow + 1, endRow + 1)) row[startCol] = cell
  }

  return {
    sheet: sheet.name,
    rows,
    isHidden: sheet.hidden === true || sheet.veryHidden === true,
    findRemovalReason(row, column) {
      if (rowDefs?.get(row)?.hidden === true) return 'hidden'
      const font = sheet.cells?.get(getCellKey(row, column))?.style?.font
      return font?.strikethrough === true ? 'struck out' : undefined
    },
  }
}

function convertCell(value: CellValue, styled: StyledCell | undefined, sheet: Worksheet): Cell {
  if (value === null) {
    const formula = styled?.formula
    if (formula === undefined) return null
    return evaluateFormula(formula, sheet) ?? `=${formula}`
  }
  if (typeof value === 'number') {
    const unit = getFormatUnit(styled?.style?.numFmt ?? '')
    return unit === '' ? value : new Quantity(value, unit)
  }
  // Workbooks store times as fractions of a day, which can be slightly less than the whole second that a spreadsheet shows.
  if (value instanceof Date) return new Date(Math.round(value.getTime() / 1_000) * 1_000)
  return cleanText(String(value))
}

/** Matches the literal text in a number format: `[$€-407]`, `"ETH"`, escaped characters as in `\U\S\D`, and currency symbols. */
const FORMAT_LITERALS = /(?<=\[\$)[^\]-]+|"[^"]*"|\\.|(?<!\[)\p{Sc}/gu

/** Returns the unit that a number format displays, such as `ETH` for `0.00 "ETH"`, or an empty string if there is none. */
function getFormatUnit(format: string): string {
  if (format === '') return ''
  // In a number format, `_x` and `*x` add padding, so they are removed. Sections after a `;` are for negative numbers and zero.
  const [positiveSection = ''] = format.replace(/[_*]./g, '').split(';')
  const literals = positiveSection.match(FORMAT_LITERALS) ?? []
  return literals.join('').replace(/[^\p{L}\p{Sc}]/gu, '')
}

/**
 * Evaluates a simple formula. Programs that generate workbooks often store formulas without their results.
 *
 * @returns undefined unless the formula consists only of numbers, references to numeric cells, and the operators + - * /
 */
function evaluateFormula(formula: string, sheet: Worksheet): number | undefined {
  let sum = 0
  // Splitting leaves each operator at the start of its piece: `A1-B1*2` has the terms `A1` and `-B1*2`. A leading minus is then
  // rewritten as a multiplication by -1.
  for (const term of formula.split(/(?=[+-])/)) {
    let product = 1
    // For example, `-B1/2` has the factors `-1`, `*B1` and `/2`. Each factor's operator is removed below.
    const factors = term.replace(/^-/, '-1*').split(/(?=[*/])/)
    for (const factor of factors) {
      if (factor.startsWith('/')) product /= evaluateOperand(factor.slice(1), sheet)
      else product *= evaluateOperand(factor.replace(/^[+*]/, ''), sheet)
    }
    sum += product
  }
  return Number.isFinite(sum) ? sum : undefined
}

/** Returns the value of a number or of a reference such as `$B$2`, or NaN for anything else. */
function evaluateOperand(operand: string, { rows }: Worksheet): number {
  const text = operand.trim()
  if (text === '') return Number.NaN

  const { letters = '', row } = /^\$?(?<letters>[A-Z]{1,3})\$?(?<row>\d+)$/.exec(text)?.groups ?? {}
  if (row === undefined) return Number(text)
  const value = rows[Number(row) - 1]?.[parseColumnLetters(letters)]
  return typeof value === 'number' ? value : Number.NaN
}

function appendColumns(sheet: Worksheet, added: AddedCells): void {
  let width = 0
  for (const row of sheet.rows) width = Math.max(width, row.findLastIndex((value) => value !== null) + 1)

  for (const [rowIndex, cells] of added) {
    const row = sheet.rows[rowIndex] ?? []
    for (const [offset, cell] of cells.entries()) {
      if (cell === undefined) continue
      const column = width + offset
      const styled = toStyledCell(cell)
      while (row.length < column) row.push(null)
      row[column] = styled.value

      // Text cells get no style. They don't need one, and a styled cell takes several times as long to write.
      if ('text' in cell) {
        sheet.cells?.delete(getCellKey(rowIndex, column))
      } else {
        sheet.cells ??= new Map()
        sheet.cells.set(getCellKey(rowIndex, column), styled)
      }
    }
  }
}

function toStyledCell(cell: NonNullable<AddedCell>): StyledCell {
  if ('text' in cell) return { value: cell.text, type: 'string' }
  if ('time' in cell) {
    const isDateOnly = !cell.time.includes(' ')
    if (isDateOnly) return { value: new Date(cell.time), type: 'date', style: { numFmt: 'yyyy-mm-dd' } }
    const value = new Date(`${cell.time.replace(' ', 'T')}Z`)
    return { value, type: 'date', style: { numFmt: 'yyyy-mm-dd hh:mm:ss' } }
  }

  // The format shows as many decimals as the number has. For example, `-12.345` gets `0.000`.
  const numFmt = cell.decimal.replace(/^-?\d+/, '0').replace(/\d/g, '0')
  return { value: Number(cell.decimal), type: 'number', style: { numFmt } }
}
