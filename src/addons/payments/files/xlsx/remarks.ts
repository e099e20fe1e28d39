// Finds what a worksheet shows to its reader besides the content of its cells. hucre doesn't get these parts, and they
// are parsed leniently, so that a damaged drawing can't make a workbook unreadable.

import { Parser } from 'htmlparser2'
import { type Remark, cleanText } from '../grid.ts'
import { type WorkbookParts, readRelatedParts } from './parts.ts'
import { readRange } from './scan-sheet.ts'

/** Matches the codes for fonts, positions and page numbers in a printed header or footer. */
const PRINT_CODES = /&(?:"[^"]*"|K[\dA-F+-]{6}|\d+|[A-Z])/g

/** Returns a worksheet's comments, and the text of its text boxes and shapes. */
export function readNotes(parts: WorkbookParts, sheetPath: string): readonly Remark[] {
  const read = (type: string, element: string): readonly Remark[] =>
    readRelatedParts(parts, sheetPath, type).flatMap((xml) => readElementTexts(xml, element))
  const threaded = read('threadedComment', 'threadedComment')
  // Excel repeats each thread as an ordinary comment, with a paragraph for older programs.
  const threadedCells = new Set(threaded.map(({ row, column }) => `${row},${column}`))
  const comments = read('comments', 'comment').filter(({ row, column }) => !threadedCells.has(`${row},${column}`))
  return [...threaded, ...comments, ...read('drawing', 'txBody')]
}

export function readPrintedText(code: string): string {
  return cleanText(code.replace(PRINT_CODES, ' '))
}

/** Returns the text of each element with a name, and the cell to which it refers. */
function readElementTexts(xml: string, elementName: string): readonly Remark[] {
  const remarks: Remark[] = []
  let attributes: Readonly<Record<string, string>> = {}
  let text = ''

  function onopentag(name: string, tagAttributes: typeof attributes): void {
    if (getName(name) !== elementName) return
    attributes = tagAttributes
    text = ''
  }

  function onclosetag(name: string): void {
    if (getName(name) === 'p' || getName(name) === 'br') text += ' '
    if (getName(name) === elementName) remarks.push({ ...readRange({ attributes })?.first, text: cleanText(text) })
  }

  new Parser({ onopentag, onclosetag, ontext: (part) => (text += part) }, { xmlMode: true }).end(xml)
  return remarks.filter((remark) => remark.text !== '')
}

/** Removes a namespace prefix. */
function getName(qualifiedName: string): string {
  return qualifiedName.slice(qualifiedName.indexOf(':') + 1)
}
