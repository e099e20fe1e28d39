import { DAY_MS } from '../../../../lib/time.ts'
import type { AddedCell } from '../grid.ts'
import type { StyleAppender } from './styles.ts'
import { escapeXml, formatElement } from './xml.ts'

/** What a cell's XML depends on in the rest of the workbook. */
export interface CellContext {
  readonly styles: StyleAppender | undefined
  /** A workbook stores a time as the number of days since this time. */
  readonly epochMs: number
}

interface CellPosition {
  /** For example `D2`. */
  readonly address: string
  /** The namespace prefix of the cell's row. */
  readonly prefix: string
}

/** Matches characters that XML forbids, and an underscore that would be taken for the start of an escape such as `_x000D_`. */
const NEEDS_WORKBOOK_ESCAPE = /[\p{Cc}\p{Cs}\u{fffe}\u{ffff}]|_(?=x[\dA-Fa-f]{4})/gu

export function serializeCell(
  cell: NonNullable<AddedCell>,
  position: CellPosition,
  { styles, epochMs }: CellContext,
): string {
  if ('text' in cell) return serializeText(cell.text, position)
  if ('decimal' in cell) {
    // The format shows as many decimals as the number has. For example, `-12.345` gets `0.000`.
    const format = cell.decimal.replace(/^-?\d+/, '0').replace(/\d/g, '0')
    return serializeNumber(Number(cell.decimal), styles?.getStyleIndex(format), position)
  }

  // Without a style, a time would be shown as a number of days.
  if (styles === undefined) return serializeText(cell.time, position)
  const [date, time] = cell.time.split(' ')
  const days = (Date.parse(`${date}T${time ?? '00:00'}Z`) - epochMs) / DAY_MS
  return serializeNumber(
    days,
    styles.getStyleIndex(time === undefined ? 'yyyy-mm-dd' : 'yyyy-mm-dd hh:mm:ss'),
    position,
  )
}

function serializeNumber(value: number, styleIndex: number | undefined, { address, prefix }: CellPosition): string {
  return formatElement(`${prefix}c`, { r: address, s: styleIndex }, formatElement(`${prefix}v`, {}, String(value)))
}

/** An inline string is never evaluated as a formula, and leaves the workbook's table of shared strings unchanged. */
function serializeText(text: string, { address, prefix }: CellPosition): string {
  const escaped = text.replace(NEEDS_WORKBOOK_ESCAPE, (character) => {
    const code = character.charCodeAt(0).toString(16).toUpperCase()
    return `_x${code.padStart(4, '0')}_`
  })
  const textElement = formatElement(`${prefix}t`, { 'xml:space': 'preserve' }, escapeXml(escaped))
  return formatElement(`${prefix}c`, { r: address, t: 'inlineStr' }, formatElement(`${prefix}is`, {}, textElement))
}
