import { escapeUnprintable } from '../../lib/text.ts'
import type { Paint } from './terminal.ts'
import { getDisplayWidth, truncateToWidth } from './text-width.ts'

const COLUMN_GAP = '  '
const UNKNOWN_VALUE = '–'

interface PaintedText {
  readonly text: string
  /** Colors the text. Accepting `false` lets callers write `condition && paint.red`. */
  readonly paint?: ((text: string) => string) | false | undefined
}

/** The content of a table cell. It may be untrusted text. Null and undefined mean that the value is unknown. */
export type Cell = string | number | null | undefined | PaintedText

export interface TextColumn<Row> {
  readonly header: string
  readonly align?: 'right' | undefined
  /**
   * If the table is too wide, the columns with the highest drop priority are removed first. Priority 0 means never.
   *
   * @default 0
   */
  readonly dropPriority?: number
  /** The minimum width, in terminal columns. */
  readonly width?: number
  cell(row: Row): Cell
}

interface MeasuredColumn<Row> extends TextColumn<Row> {
  readonly width: number
  /** The header, followed by one cell for each row. */
  readonly cells: readonly PaintedText[]
}

interface TextTable<Row> {
  /** The header line, followed by one line for each row. */
  readonly lines: readonly string[]
  /** The columns that fit, with their widths. Pass them to the next call to continue the table with more rows. */
  readonly visibleColumns: readonly TextColumn<Row>[]
  readonly droppedHeaders: readonly string[]
}

/**
 * Formats rows as a text table. Each column is as wide as its content. If the table is wider than `width`, optional columns
 * are dropped, and after that the lines are truncated. Headers and unknown values are dimmed.
 */
export function layOutTextTable<Row>(
  columns: readonly TextColumn<Row>[],
  options: { readonly rows: readonly Row[]; readonly width: number; readonly paint?: Pick<Paint, 'dim'> },
): TextTable<Row> {
  const { rows, width, paint } = options
  const allColumns = columns.map((column) => measureColumn(column, rows, paint?.dim))
  const visibleColumns = dropColumnsToFit(allColumns, width)
  const droppedColumns = allColumns.filter((column) => !visibleColumns.includes(column))

  const lineCount = 1 + rows.length
  const lines = Array.from({ length: lineCount }, (_, lineIndex) => formatTableLine(visibleColumns, lineIndex, width))
  return { lines, visibleColumns, droppedHeaders: droppedColumns.map(({ header }) => header) }
}

function measureColumn<Row>(
  column: TextColumn<Row>,
  rows: readonly Row[],
  dim: PaintedText['paint'],
): MeasuredColumn<Row> {
  const cells = [{ text: column.header, paint: dim }, ...rows.map((row) => toPaintedText(column.cell(row), dim))]
  let width = column.width ?? 0
  for (const { text } of cells) width = Math.max(width, getDisplayWidth(text))
  return { ...column, cells, width }
}

function toPaintedText(cell: Cell, dim: PaintedText['paint']): PaintedText {
  if (cell === null || cell === undefined) return { text: UNKNOWN_VALUE, paint: dim }
  if (typeof cell === 'object') return { ...cell, text: escapeUnprintable(cell.text) }
  return { text: escapeUnprintable(String(cell)) }
}

function dropColumnsToFit<Row>(columns: readonly MeasuredColumn<Row>[], width: number): readonly MeasuredColumn<Row>[] {
  const contentWidth = columns.reduce((sum, column) => sum + column.width, 0)
  const tableWidth = contentWidth + COLUMN_GAP.length * (columns.length - 1)
  const highestPriority = Math.max(...columns.map(({ dropPriority = 0 }) => dropPriority))
  if (tableWidth <= width || highestPriority === 0) return columns

  const remaining = columns.filter(({ dropPriority }) => dropPriority !== highestPriority)
  return dropColumnsToFit(remaining, width)
}

function formatTableLine<Row>(columns: readonly MeasuredColumn<Row>[], lineIndex: number, width: number): string {
  const formattedCells: string[] = []
  let remainingWidth = width
  for (const column of columns) {
    const { text, paint }: PaintedText = column.cells[lineIndex] ?? { text: '' }
    const truncated = truncateToWidth(text, Math.min(column.width, Math.max(remainingWidth, 0)))
    const padding = ' '.repeat(Math.max(0, column.width - getDisplayWidth(truncated)))
    const painted = truncated !== '' && paint ? paint(truncated) : truncated
    formattedCells.push(column.align === 'right' ? padding + painted : painted + padding)
    remainingWidth -= column.width + COLUMN_GAP.length
  }
  return formattedCells.join(COLUMN_GAP).trimEnd()
}
