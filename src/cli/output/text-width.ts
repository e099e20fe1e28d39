/** Measures, truncates and wraps text by terminal columns. East Asian characters and emoji occupy two columns each. */

import stringWidth from 'string-width'
import wrapAnsi from 'wrap-ansi'

const GRAPHEME_SEGMENTER = new Intl.Segmenter('en', { granularity: 'grapheme' })

/** Printable ASCII, and the ellipsis in abbreviated addresses. */
const SINGLE_COLUMN_TEXT = /^[ -~…]*$/

/** Returns the number of terminal columns that a text occupies. */
export function getDisplayWidth(text: string): number {
  // Nearly all table cells take this path, which avoids the slow segmentation into graphemes.
  if (SINGLE_COLUMN_TEXT.test(text)) return text.length
  return stringWidth(text)
}

/** Truncates a text to `width` columns, including a final `…`. The text must not contain escape sequences. */
export function truncateToWidth(text: string, width: number): string {
  if (getDisplayWidth(text) <= width) return text
  if (width <= 0) return ''

  let truncated = ''
  let remainingWidth = width - '…'.length
  for (const { segment } of GRAPHEME_SEGMENTER.segment(text)) {
    remainingWidth -= getDisplayWidth(segment)
    if (remainingWidth < 0) break
    truncated += segment
  }
  return `${truncated}…`
}

/**
 * Wraps a paragraph at spaces. The first line keeps its leading spaces, and the other lines start with `indent`. A word that
 * is too long for a line, such as a hash, is not split, so that it can still be copied.
 */
export function wrapToWidth(
  text: string,
  { width, indent = '' }: { readonly width: number; readonly indent?: string },
): readonly string[] {
  if (getDisplayWidth(text) <= width) return [text]

  // wrap-ansi has no hanging indent, so the first line and the rest are wrapped separately.
  const content = text.replace(/^ +/, '')
  const firstIndent = ' '.repeat(text.length - content.length)
  const [firstLine = '', ...overflow] = wrapAnsi(content, width - firstIndent.length).split('\n')
  if (overflow.length === 0) return [firstIndent + firstLine]

  const otherLines = wrapAnsi(overflow.join(' '), width - indent.length).split('\n')
  return [firstIndent + firstLine, ...otherLines.map((line) => indent + line)]
}
