import pc from 'picocolors'
import type { Environment } from '../../config/variables.ts'
import { escapeUnprintable, escapeInvisibleInJson } from '../../lib/text.ts'

/** What {@link pc.createColors} gives. */
export type Paint = ReturnType<typeof pc.createColors>

/** A value as JSON on one line, without characters that have an effect on terminals. */
export function formatJsonLine(value: object): string {
  return `${escapeInvisibleInJson(JSON.stringify(value))}\n`
}

export function printLines(lines: readonly string[], stream: NodeJS.WritableStream = process.stdout): void {
  stream.write(lines.map((line) => `${line}\n`).join(''))
}

/** Prints a line on standard error, without characters that have an effect on terminals. */
export function printNote(text: string): void {
  printLines([escapeUnprintable(text)], process.stderr)
}

export interface JsonFlag {
  readonly json?: boolean
}

/** Prints `lines`, or with `--json` a line for each of `objects`. */
export function printResult({ json }: JsonFlag, objects: object | readonly object[], lines: readonly string[]): void {
  if (json === true) process.stdout.write([objects].flat().map(formatJsonLine).join(''))
  else printLines(lines)
}

/** Whether a stream is a terminal that understands escape sequences. */
export function supportsEscapeSequences(
  { isTTY }: { readonly isTTY?: boolean },
  env: Environment = process.env,
): boolean {
  return isTTY === true && env['TERM'] !== 'dumb'
}

/** Whether text for people has colours in a stream: on a terminal, unless the environment says otherwise. */
export function supportsColor(stream: { readonly isTTY?: boolean }, env: Environment = process.env): boolean {
  // https://no-color.org: set to anything but the empty text.
  if (env['NO_COLOR'] !== undefined && env['NO_COLOR'] !== '') return false
  // https://force-color.org, and 0 as many programs understand it.
  const forced = env['FORCE_COLOR'] ?? ''
  if (forced !== '') return forced !== '0' && forced !== 'false'
  return supportsEscapeSequences(stream, env)
}

/** Columns of a terminal; Infinity where output goes elsewhere and lines may have any length. */
export function getOutputWidth({ isTTY, columns }: { readonly isTTY: boolean; readonly columns: number }): number {
  return isTTY && columns > 0 ? columns : Infinity
}

/** How text for people looks. */
export interface Layout {
  /** Has no effect where there are no colours. */
  readonly paint: Paint
  /** Columns of the terminal, or Infinity. */
  readonly width: number
}

export function getLayout(stream: NodeJS.WriteStream): Layout {
  return { paint: pc.createColors(supportsColor(stream)), width: getOutputWidth(stream) }
}

/** Columns of a terminal; some do not say how wide they are. */
export function getTerminalColumns({ columns = 0 }: { readonly columns?: number }): number {
  return columns > 0 ? columns : 80
}

/** `0x1234…cdef` */
export function abbreviateAddress(address: string): string {
  return `${address.slice(0, 6)}…${address.slice(-4)}`
}

/** A name that nodes give themselves, which can take 40 columns; null if it has none. */
export function abbreviateName(name = ''): string | null {
  return truncateToWidth(escapeUnprintable(name), 24) || null
}

/** A duration in the largest unit of which there are at least two. */
export function formatRoughDuration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000))
  if (seconds < 120) return `${seconds} s`
  if (seconds < 120 * 60) return `${Math.floor(seconds / 60)} min`
  if (seconds < 48 * 3_600) return `${Math.floor(seconds / 3_600)} h`
  return `${Math.floor(seconds / 86_400)} d`
}

const SEGMENTER = new Intl.Segmenter('en', { granularity: 'grapheme' })
/** Characters that take two columns: East Asian wide and full-width characters, and emoji. */
const WIDE =
  /\p{Emoji_Presentation}|\u{fe0f}|[\u1100-\u115f\u2e80-\u303e\u3041-\u33ff\u3400-\u4dbf\u4e00-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6]|[\u{20000}-\u{3fffd}]/u
/** Most texts: each of their characters takes one column. */
const NARROW = /^[ -~…]*$/
const INVISIBLE = /^[\p{M}\p{Cf}\p{Cc}]+$/u

function graphemeWidth(grapheme: string): number {
  if (INVISIBLE.test(grapheme)) return 0
  return WIDE.test(grapheme) ? 2 : 1
}

/** How many columns a text takes that has no escape sequences. */
export function getDisplayWidth(text: string): number {
  if (NARROW.test(text)) return text.length
  return Array.from(SEGMENTER.segment(text)).reduce((sum, { segment }) => sum + graphemeWidth(segment), 0)
}

/** The text, or as much of it as fits into `width` columns with a `…` at its end. */
export function truncateToWidth(text: string, width: number): string {
  if (getDisplayWidth(text) <= width) return text
  let cut = ''
  let room = width - 1
  for (const { segment } of SEGMENTER.segment(text)) {
    room -= graphemeWidth(segment)
    if (room < 0) break
    cut += segment
  }
  return width > 0 ? `${cut}…` : ''
}

/** Breaks a text into lines at its spaces; every line after the first begins with `indent`. */
export function wrapToWidth(
  text: string,
  { width, indent = '' }: { readonly width: number; readonly indent?: string },
): readonly string[] {
  const lines: string[] = []
  const [, lead = '', rest = ''] = /^( *)(.*)$/s.exec(text) ?? []
  const [first = '', ...words] = rest.split(' ')
  let line = `${lead}${first}`
  for (const word of words) {
    if (getDisplayWidth(line) + 1 + getDisplayWidth(word) > width) {
      lines.push(line)
      line = `${indent}${word}`
    } else {
      line += ` ${word}`
    }
  }
  return [...lines, line]
}

interface PaintedText {
  readonly text: string
  readonly paint?: ((text: string) => string) | false | undefined
}

/** Any text, also with characters that have an effect on terminals. Null stands for a value that is not known. */
export type Cell = string | number | null | undefined | PaintedText

export interface TableColumn<Row> {
  readonly header: string
  readonly align?: 'right' | undefined
  /** Where there is no room for all columns, those with the highest number are left out first; 0 stays. @default 0 */
  readonly dropPriority?: number
  /** At least. */
  readonly width?: number
  cell(row: Row): Cell
}

/** Between columns. */
const GAP = '  '

interface SizedColumn<Row> extends TableColumn<Row> {
  readonly width: number
  /** The heading, and one for each row. */
  readonly cells: readonly PaintedText[]
}

/** Leaves out columns, by {@link TableColumn.dropPriority}, until the others fit into `width`. */
function columnsThatFit<Row>(columns: readonly SizedColumn<Row>[], width: number): readonly SizedColumn<Row>[] {
  const total = columns.reduce((sum, column) => sum + column.width + GAP.length, -GAP.length)
  const most = Math.max(...columns.map(({ dropPriority: spare = 0 }) => spare))
  const others = columns.filter(({ dropPriority: spare }) => spare !== most)
  return total <= width || most === 0 ? columns : columnsThatFit(others, width)
}

interface Table<Row> {
  readonly lines: readonly string[]
  /** The columns as they are shown. */
  readonly visibleColumns: readonly TableColumn<Row>[]
  /** The headings of the other columns. */
  readonly droppedHeaders: readonly string[]
}

/**
 * A table whose columns are as wide as their content, and together no wider than the terminal. Headings are dim, and so are
 * dashes for what is not known.
 */
export function layOutTable<Row>(
  columns: readonly TableColumn<Row>[],
  options: { readonly rows: readonly Row[]; readonly width: number; readonly paint?: Pick<Paint, 'dim'> },
): Table<Row> {
  const { rows, width } = options
  const dim = options.paint?.dim
  const textOf = (cell: Cell): PaintedText => {
    if (cell === null || cell === undefined) return { text: '–', paint: dim }
    return typeof cell === 'object'
      ? { ...cell, text: escapeUnprintable(cell.text) }
      : { text: escapeUnprintable(String(cell)) }
  }
  const all = columns.map((column): SizedColumn<Row> => {
    const cells = [{ text: column.header, paint: dim }, ...rows.map((row) => textOf(column.cell(row)))]
    const columnWidth = cells.reduce((most, { text }) => Math.max(most, getDisplayWidth(text)), column.width ?? 0)
    return { ...column, cells, width: columnWidth }
  })
  const shown = columnsThatFit(all, width)
  const lines = [undefined, ...rows].map((_, line) => {
    let room = width
    const cells = shown.map(({ align, cells: own, width: columnWidth }) => {
      const { text, paint }: PaintedText = own[line] ?? { text: '' }
      const cut = truncateToWidth(text, Math.min(columnWidth, Math.max(room, 0)))
      room -= columnWidth + GAP.length
      const padding = ' '.repeat(Math.max(0, columnWidth - getDisplayWidth(cut)))
      const painted = cut !== '' && paint ? paint(cut) : cut
      return align === 'right' ? `${padding}${painted}` : `${painted}${padding}`
    })
    return cells.join(GAP).trimEnd()
  })
  return {
    lines,
    visibleColumns: shown,
    droppedHeaders: all.filter((column) => !shown.includes(column)).map(({ header: heading }) => heading),
  }
}
