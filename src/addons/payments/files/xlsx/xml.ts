import { Parser } from 'htmlparser2'
import { InvalidDataError } from '../../../../lib/errors.ts'

// Finds elements in XML and edits them by their position, so that everything else in the document stays exactly as it was.

/** An attribute that is undefined is not written. */
export type Attributes = Readonly<Record<string, string | number | undefined>>

export interface XmlElement {
  /** The name without its namespace prefix. */
  readonly name: string
  /** For example `x:` in `<x:row>`, and usually empty. New elements need the same prefix as their parent. */
  readonly prefix: string
  readonly attributes: Readonly<Record<string, string>>
  readonly parent: XmlElement | undefined
  /** The position of the start tag. */
  readonly start: number
  /** The position after the start tag. */
  readonly contentStart: number
  /** The position of the end tag. For a self-closing tag such as `<c/>`, this and `end` equal `contentStart`. */
  contentEnd: number
  /** The position after the end tag. */
  end: number
}

/** Replaces the characters from `start` up to `end`, which is exclusive. */
export interface XmlEdit {
  readonly start: number
  readonly end: number
  readonly text: string
}

/** The parser's time per element grows with the depth. Real workbooks have about ten levels. */
const MAX_DEPTH = 100

/**
 * Calls `visit` at the end of each element, so children come before their parent. It builds no tree.
 *
 * @throws {InvalidDataError} if an element is not closed, or is nested too deeply
 */
export function scanXml(xml: string, visit: (element: XmlElement) => void): void {
  const openElements: XmlElement[] = []

  function onopentag(qualifiedName: string, attributes: XmlElement['attributes']): void {
    if (openElements.length === MAX_DEPTH) throw new InvalidDataError(`the XML has more than ${MAX_DEPTH} levels`)
    const nameStart = qualifiedName.indexOf(':') + 1
    const contentStart = parser.endIndex + 1
    openElements.push({
      name: qualifiedName.slice(nameStart),
      prefix: qualifiedName.slice(0, nameStart),
      attributes,
      parent: openElements.at(-1),
      // The parser's index can be too low after an XML declaration, or after an end tag that contains whitespace.
      start: xml.indexOf('<', parser.startIndex),
      contentStart,
      contentEnd: contentStart,
      end: contentStart,
    })
  }

  function onclosetag(qualifiedName: string, hasNoEndTag: boolean): void {
    const element = openElements.pop()
    if (element === undefined || (hasNoEndTag && !xml.endsWith('/>', element.contentStart))) {
      throw new InvalidDataError(`the XML element ${qualifiedName} is not closed`)
    }
    if (!hasNoEndTag) {
      element.contentEnd = xml.lastIndexOf('<', parser.endIndex)
      element.end = xml.indexOf('>', parser.endIndex) + 1
    }
    visit(element)
  }

  const parser = new Parser({ onopentag, onclosetag }, { xmlMode: true })
  parser.end(xml)
}

/** Returns the direct children of every element with the given name. */
export function findChildren(xml: string, parentName: string): readonly XmlElement[] {
  const children: XmlElement[] = []
  scanXml(xml, (element) => {
    if (element.parent?.name === parentName) children.push(element)
  })
  return children
}

/** Escapes markup and everything outside of printable ASCII, so that the result doesn't depend on the document's encoding. */
export function escapeXml(text: string): string {
  return text.replace(/[&<>"]|[^ -~]/gu, (character) => `&#${character.codePointAt(0)};`)
}

/** @param content - XML, in which any text is already escaped */
export function formatElement(qualifiedName: string, attributes: Attributes, content = ''): string {
  const tag = qualifiedName + formatAttributes(attributes)
  return content === '' ? `<${tag}/>` : `<${tag}>${content}</${qualifiedName}>`
}

function formatAttributes(attributes: Attributes): string {
  return Object.entries(attributes)
    .map(([name, value]) => (value === undefined ? '' : ` ${name}="${escapeXml(String(value))}"`))
    .join('')
}

export function insertAt(position: number, text: string): XmlEdit {
  return { start: position, end: position, text }
}

export function replaceElement({ start, end }: XmlElement, text: string): XmlEdit {
  return { start, end, text }
}

/** Changes some of an element's attributes, and edits its content. A self-closing element gets an end tag. */
export function editElement(
  element: XmlElement,
  changedAttributes: Attributes,
  contentEdits: readonly XmlEdit[],
): readonly XmlEdit[] {
  const { prefix, name, attributes, start, contentStart, contentEnd, end } = element
  const startTag = `<${prefix}${name}${formatAttributes({ ...attributes, ...changedAttributes })}>`
  return [
    { start, end: contentStart, text: startTag },
    ...contentEdits,
    { start: contentEnd, end, text: `</${prefix}${name}>` },
  ]
}

/** The edits must not overlap. Insertions at the same position keep their order. */
export function applyEdits(xml: string, edits: readonly XmlEdit[]): string {
  const pieces: string[] = []
  let position = 0
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start || a.end - b.end)) {
    if (start < position) throw new Error(`two edits of an XML document overlap at position ${start}`)
    pieces.push(xml.slice(position, start), text)
    position = end
  }
  pieces.push(xml.slice(position))
  return pieces.join('')
}
