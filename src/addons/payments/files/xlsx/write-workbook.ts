import { binaryStringToBytes } from '../encoding.ts'
import { type AddedCells, SpreadsheetError } from '../grid.ts'
import { packZip } from '../zip.ts'
import { type CellContext, serializeCell } from './cell-xml.ts'
import { widenColumns } from './column-widths.ts'
import { type WorkbookParts, readRawXml } from './parts.ts'
import { formatAddress, readRange } from './scan-sheet.ts'
import { type RowLayout, type SheetLayout, readSheetLayout } from './sheet-layout.ts'
import { createStyleAppender } from './styles.ts'
import { type XmlEdit, applyEdits, editElement, formatElement, insertAt, replaceElement } from './xml.ts'

// Saving a workbook from a parsed model would lose every feature that the model doesn't support. This module only
// inserts cells and appends their styles, and copies all other parts byte for byte.

export interface SheetAddition {
  readonly name: string
  /** The path of the worksheet in the archive. */
  readonly path: string
  readonly added: AddedCells
}

/**
 * Returns a copy of a workbook with more columns in some of its sheets.
 *
 * @param epochMs - the time from which the workbook counts its days
 * @throws {SpreadsheetError} if a sheet has no room for the columns
 */
export async function writeWorkbook(
  parts: WorkbookParts,
  additions: readonly SheetAddition[],
  epochMs: number,
): Promise<Uint8Array> {
  const { stylesPath } = parts
  const files = new Map(parts.files)
  const styles = createStyleAppender(readRawXml(parts, stylesPath))
  for (const { name, path, added } of additions) {
    try {
      files.set(path, binaryStringToBytes(addColumns(readRawXml(parts, path), added, { styles, epochMs })))
    } catch (cause) {
      if (!(cause instanceof SpreadsheetError)) throw cause
      throw new SpreadsheetError(`in the sheet "${name}", ${cause.message}`, { cause })
    }
  }
  if (stylesPath !== undefined && styles !== undefined) files.set(stylesPath, binaryStringToBytes(styles.toXml()))
  return packZip(files)
}

function addColumns(xml: string, added: AddedCells, context: CellContext): string {
  const layout = readSheetLayout(xml, added)
  const { addedRange, rows, rowEnds, sections } = layout
  const sheetData = sections.get('sheetData')
  if (sheetData === undefined) throw new SpreadsheetError('the list of rows is missing. Export the sheet as CSV')

  /** Returns the XML of a row's added cells by their column. */
  function serializeRow(row: number, prefix: string): ReadonlyMap<number, string> {
    const cells = new Map<number, string>()
    for (const [offset, cell] of added.get(row)?.entries() ?? []) {
      if (cell === undefined) continue
      const column = addedRange.first.column + offset
      cells.set(column, serializeCell(cell, { address: formatAddress({ row, column }), prefix }, context))
    }
    return cells
  }

  const rowEdits: XmlEdit[] = []
  let previousRowEnd = sheetData.contentStart
  for (let row = 0; row <= addedRange.last.row; row++) {
    const existing = rows.get(row)
    if (existing !== undefined) {
      rowEdits.push(...insertCells(existing, serializeRow(row, existing.element.prefix)))
    } else if (added.has(row)) {
      const cells = [...serializeRow(row, sheetData.prefix).values()].join('')
      rowEdits.push(insertAt(previousRowEnd, formatElement(`${sheetData.prefix}row`, { r: row + 1 }, cells)))
    }
    previousRowEnd = rowEnds.get(row) ?? previousRowEnd
  }

  return applyEdits(xml, [
    ...extendDimension(layout),
    widenColumns(layout, sheetData, added),
    ...editElement(sheetData, {}, rowEdits),
  ])
}

/** Keeps the cells in the order of their columns. An added cell replaces an empty one with the same address. */
function insertCells(
  { element, contentEnd, emptyCells }: RowLayout,
  cellsByColumn: ReadonlyMap<number, string>,
): readonly XmlEdit[] {
  const edits = Array.from(cellsByColumn, ([column, xml]) => {
    const nearest = emptyCells.findLast((cell) => cell.column <= column)
    if (nearest?.column === column) return replaceElement(nearest.element, xml)
    return insertAt(nearest?.element.end ?? contentEnd, xml)
  })
  // `spans` is an optional hint about the columns in use, which is no longer true.
  return editElement(element, { spans: undefined }, edits)
}

/** The optional element `dimension` states the range in use. Some readers ignore all cells outside of it. */
function extendDimension({ sections, addedRange }: SheetLayout): readonly XmlEdit[] {
  const dimension = sections.get('dimension')
  if (dimension === undefined) return []
  const { last } = readRange(dimension) ?? addedRange
  const row = Math.max(last.row, addedRange.last.row)
  const column = Math.max(last.column, addedRange.last.column)
  return editElement(dimension, { ref: `A1:${formatAddress({ row, column })}` }, [])
}
