/**
 * Finds markup that a browser may read differently than our parser does. The parser assumes that a file is HTML in Unicode, and
 * drops or repairs whatever is malformed. A browser first chooses a file type and an encoding, and a forger who can influence that
 * choice can make the dropped markup visible.
 */
import { type DefaultTreeAdapterTypes as Dom, type ParserError, defaultTreeAdapter } from 'parse5'

const QUOTATION_LENGTH = 60

/** With this header, a page that is renamed to `.mhtml` is a web archive, and the browser shows a page that is encoded in it. */
const MIME_HEADER = /^[^\S\n]*content-type/im

/** The start of any markup, except for a tag without attributes, which has no room for content. */
const MARKUP_START = /<(?!\/?\w+\s*>)/g

/** These errors occur in honest copies: editors rewrite the doctype, and a member's name may contain any character. */
const HARMLESS_ERROR = /doctype|noncharacter/

interface ParseResult {
  /** All nodes of the page, with their source locations. */
  readonly nodes: readonly Dom.Node[]
  /** They include repeated attributes, XML declarations, and the control characters with which ISO-2022-JP hides text. */
  readonly errors: readonly ParserError[]
}

/** Returns a quotation of ambiguous markup, or undefined if the page has none. */
export function findAmbiguousMarkup(html: string, { nodes, errors }: ParseResult): string | undefined {
  const offset = MIME_HEADER.exec(html)?.index ?? findDroppedMarkup(html, nodes) ?? findMalformedMarkup(html, errors)
  return offset === undefined ? undefined : html.slice(offset, offset + QUOTATION_LENGTH)
}

/** Returns the offset of the tag in which, or after which, the parser found the first error. */
function findMalformedMarkup(html: string, errors: readonly ParserError[]): number | undefined {
  const error = errors.find(({ code }) => !HARMLESS_ERROR.test(code))
  return error && Math.max(0, html.lastIndexOf('<', error.startOffset))
}

/** Returns the offset of the first markup that did not become a node, such as a stray tag or a tag inside an attribute. */
function findDroppedMarkup(html: string, nodes: readonly Dom.Node[]): number | undefined {
  const markupNodes = nodes.filter((node) => !defaultTreeAdapter.isTextNode(node))
  const nodeOffsets = new Set(markupNodes.map((node) => node.sourceCodeLocation?.startOffset))
  for (const { index } of html.matchAll(MARKUP_START)) {
    if (!nodeOffsets.has(index)) return index
  }
  return undefined
}
