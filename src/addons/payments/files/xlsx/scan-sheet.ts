import { InvalidDataError } from '../../../../lib/errors.ts'
import { formatColumnLetter, parseColumnLetters } from '../columns.ts'
import { type XmlElement, scanXml } from './xml.ts'

/** Both indexes start at 0. */
export interface Address {
  readonly row: number
  readonly column: number
}

export interface CellRange {
  readonly first: Address
  readonly last: Address
}

export interface SheetCell extends Address {
  readonly element: XmlElement
  /** Whether it has a value or a formula. A workbook stores other cells only for their format. */
  readonly hasContent: boolean
}

interface SheetVisitor {
  readonly onCell: (cell: SheetCell) => void
  /** Called after the row's cells. */
  readonly onRow?: (row: number, element: XmlElement) => void
  readonly onOtherElement?: (element: XmlElement) => void
}

/**
 * Visits the elements of a worksheet. The addresses of rows and cells are optional in the XML, and default to the next position.
 *
 * @throws {InvalidDataError} if the XML or an address is malformed
 */
export function scanSheet(xml: string, { onCell, onRow, onOtherElement }: SheetVisitor): void {
  let nextRow = 0
  let nextColumn = 0
  let rowOfCells: number | undefined
  let hasContent = false

  function getRowIndex({ attributes }: XmlElement): number {
    const rowNumber = Number(attributes['r'])
    return rowNumber > 0 ? rowNumber - 1 : nextRow
  }

  scanXml(xml, (element) => {
    const { name, parent, attributes } = element
    if (name === 'c' && parent?.name === 'row') {
      const address = attributes['r'] ?? ''
      const { row, column } = address === '' ? { row: getRowIndex(parent), column: nextColumn } : parseAddress(address)
      onCell({ row, column, element, hasContent })
      rowOfCells = row
      nextColumn = column + 1
      hasContent = false
    } else if (name === 'row' && parent?.name === 'sheetData') {
      const row = getRowIndex(element)
      // A row without an address may have cells with addresses, which can skip rows.
      onRow?.(rowOfCells ?? row, element)
      rowOfCells = undefined
      nextRow = row + 1
      nextColumn = 0
    } else {
      if (parent?.name === 'c' && isCellContent(element)) hasContent = true
      onOtherElement?.(element)
    }
  })
}

/** Recognizes a formula (`f`), an inline string (`is`) and a value (`v`). */
function isCellContent({ name, contentStart, contentEnd }: XmlElement): boolean {
  return name === 'f' || ((name === 'is' || name === 'v') && contentEnd > contentStart)
}

const ADDRESS = /^\$?(?<letters>[A-Z]{1,3})\$?(?<rowNumber>\d+)$/

function findAddress(text: string): Address | undefined {
  const { letters, rowNumber } = ADDRESS.exec(text.toUpperCase())?.groups ?? {}
  return letters === undefined ? undefined : { row: Number(rowNumber) - 1, column: parseColumnLetters(letters) }
}

function parseAddress(text: string): Address {
  const address = findAddress(text)
  if (address === undefined) throw new InvalidDataError(`"${text}" is not the address of a cell`)
  return address
}

/** Reads an element's attribute `ref`. The result is undefined unless it looks like `A1:C5` or `A1`. */
export function readRange({ attributes }: Pick<XmlElement, 'attributes'>): CellRange | undefined {
  const [first, last = first] = attributes['ref']?.split(':').map(findAddress) ?? []
  return first === undefined || last === undefined ? undefined : { first, last }
}

export function formatAddress({ row, column }: Address): string {
  return `${formatColumnLetter(column)}${row + 1}`
}
