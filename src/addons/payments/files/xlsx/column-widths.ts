import { type AddedCells, formatAddedCell } from '../grid.ts'
import type { SheetLayout } from './sheet-layout.ts'
import { type Attributes, type XmlEdit, type XmlElement, formatElement, insertAt } from './xml.ts'

// A spreadsheet shows a number or a time as `###` if its column is too narrow. Widths are measured in digits.

/** Leaves room for margins, and for capital letters, which are wider than digits. */
const WIDTH_PER_CHARACTER = 1.35
/** Only a remark can be longer, and it overflows into the empty cells next to it. */
const MAX_WIDTH = 50

/** The attributes of a `col` element, which formats the columns from `min` to `max`. These numbers start at 1. */
type ColumnFormat = Attributes & { readonly min: number; readonly max: number }

/**
 * Makes the added columns visible and wide enough. Formats must not overlap, and many sheets have one format for all unused
 * columns, so such a format is split.
 */
export function widenColumns(layout: SheetLayout, sheetData: XmlElement, added: AddedCells): XmlEdit {
  const min = layout.addedRange.first.column + 1
  const max = layout.addedRange.last.column + 1
  const oldFormats = layout.columnFormats.map(readColumnFormat)

  const before = oldFormats.map((format) => ({ ...format, max: Math.min(format.max, min - 1) }))
  const after = oldFormats.map((format) => ({ ...format, min: Math.max(format.min, max + 1) }))
  const widened = measureWidths(added).map((width, offset) => createWideFormat(min + offset, width, oldFormats))

  const { prefix } = sheetData
  const formats = [...before, ...widened, ...after].filter((format) => format.min <= format.max)
  const content = formats.map((format) => formatElement(`${prefix}col`, format)).join('')
  const list = formatElement(`${prefix}cols`, {}, content)

  const lastList = layout.sections.get('cols')
  if (lastList === undefined) return insertAt(sheetData.start, list)
  // A sheet may have several lists in a row, which are all replaced.
  const firstList = layout.columnFormats[0]?.parent ?? lastList
  return { start: firstList.start, end: lastList.end, text: list }
}

function createWideFormat(column: number, neededWidth: number, oldFormats: readonly ColumnFormat[]): ColumnFormat {
  const old = oldFormats.find(({ min, max }) => min <= column && column <= max)
  const width = Math.max(neededWidth, Number(old?.['width']) || 0)
  return { ...old, min: column, max: column, width, customWidth: 1, hidden: undefined }
}

function readColumnFormat({ attributes }: XmlElement): ColumnFormat {
  return { ...attributes, min: Number(attributes['min']), max: Number(attributes['max']) }
}

function measureWidths(added: AddedCells): readonly number[] {
  const lengths: number[] = []
  for (const cells of added.values()) {
    for (const [offset, cell] of cells.entries()) {
      lengths[offset] = Math.max(lengths[offset] ?? 1, formatAddedCell(cell).length)
    }
  }
  return lengths.map((length) => Math.min(Math.ceil(length * WIDTH_PER_CHARACTER), MAX_WIDTH))
}
