import { readEncoding } from './encoding.ts'
import { type AddedCell, type Table, TableError, type TableFile, cleanText } from './table.ts'

const MOST_ROWS = 10_000
/** A row rarely has more than a thousand characters. */
const MOST_BYTES = 10_000_000
/** Titles and sums beside the most rows. */
const OTHER_ROWS = 100
const SPLIT = 'split it, for example by year'
const SEPARATORS = [',', ';', '\t', '|'] as const
/** How many rows show which separator a file has. */
const SAMPLE_ROWS = 200

export interface NamedBytes {
  readonly name: string
  readonly bytes: Uint8Array
}

/** @throws {TableError} when it is neither CSV nor a workbook, or too large, with its name */
export async function openTableFile({ name, bytes }: NamedBytes): Promise<TableFile> {
  requireSize(name, bytes.length)
  try {
    const file = await readTables(bytes)
    if (file.tables.every(({ rows }) => rows.length <= MOST_ROWS + OTHER_ROWS)) return file
    throw new TableError(`it has more than ${MOST_ROWS.toLocaleString('en')} rows: ${SPLIT}`)
  } catch (cause) {
    throw cause instanceof TableError ? new TableError(`${name}: ${cause.message}`, { cause }) : cause
  }
}

async function readTables(bytes: Uint8Array): Promise<TableFile> {
  const start = String.fromCharCode(...bytes.subarray(0, 4))
  if (start === '\xd0\xcf\x11\xe0') {
    throw new TableError('it is a workbook of an old version of Excel, or has a password: save it as .xlsx without one')
  }
  if (start === '%PDF') throw new TableError('it is a PDF: export the table as CSV or .xlsx')
  if (start !== 'PK\x03\x04') return readTextTable(bytes)
  const { readWorkbook } = await import('./workbook.ts')
  return readWorkbook(bytes, MOST_ROWS + OTHER_ROWS + 1)
}

/** @throws {TableError} when a file is too large to be read */
export function requireSize(name: string, bytes: number): void {
  if (bytes > MOST_BYTES) throw new TableError(`${name}: it has more than ${MOST_BYTES / 1e6} MB: ${SPLIT}`)
}

/** A row, as parts of the raw text of its file. */
interface RawRow {
  readonly fields: readonly string[]
  /** What ends its line. */
  readonly end: string
}

/**
 * Reads a file with separated values, whatever program and language saved it. What is not changed is written back as it was.
 *
 * @throws {TableError}
 */
export function readTextTable(bytes: Uint8Array): TableFile {
  const encoding = readEncoding(bytes)
  const [mark = ''] = /^(?:\u{feff}|\xef\xbb\xbf)/u.exec(encoding.raw) ?? []
  const text = encoding.raw.slice(mark.length)
  const separator = findSeparator(text)
  const rows = [...rowsOf(text, separator)]
  // Such a mark swallows the rest of the file.
  if (/^ *"[^"]*(?:""[^"]*)*$/.test(rows.at(-1)?.fields.at(-1) ?? '')) {
    throw new TableError(`row ${rows.length} has a quotation mark " that nothing closes: add or remove one`)
  }
  const table: Table = {
    sheet: undefined,
    rows: rows.map(({ fields }) => fields.map((field) => cleanText(encoding.decode(contentOf(field))))),
  }
  return {
    tables: [table],
    async write(all, decimalMark = separator === ';' ? ',' : '.') {
      const added = all.get(table) ?? new Map<number, readonly AddedCell[]>()
      const width = Math.max(0, ...Array.from(added.keys(), (index) => rows[index]?.fields.length ?? 0))
      const lineEnd = rows.find(({ end }) => end !== '')?.end ?? '\r\n'
      const write = (cell: AddedCell): string => encoding.encode(fieldOf(cell, separator, decimalMark))
      const lines = rows.map((row, index) => {
        const cells = added.get(index)
        const own = row.fields.map((field) => withoutFormula(field, separator)).join(separator)
        if (cells === undefined) return own + row.end
        const fill = separator.repeat(width - row.fields.length)
        const isLast = index === rows.length - 1 && row.end === ''
        return `${own}${fill}${cells.map((cell) => separator + write(cell)).join('')}${isLast ? lineEnd : row.end}`
      })
      return encoding.toBytes(mark + lines.join(''))
    },
  }
}

/** Excel names the separator on a first line. Otherwise, it is the one with which most rows have the same number of fields. */
function findSeparator(text: string): string {
  const [, named] = /^"?sep=(.)"?\r?\n/i.exec(text) ?? []
  if (named !== undefined) return named
  const scores = SEPARATORS.flatMap((separator) => {
    const lengths: number[] = []
    for (const { fields } of rowsOf(text, separator)) {
      if (fields.length > 1 || fields[0]?.trim() !== '') lengths.push(fields.length)
      if (lengths.length === SAMPLE_ROWS) break
    }
    const groups = Map.groupBy(lengths, (length) => length)
    return Array.from(groups, ([length, same]) => ({ separator, length, rows: same.length }))
  })
  const [best] = scores.filter(({ length }) => length > 1).toSorted((a, b) => b.rows - a.rows || b.length - a.length)
  return best?.separator ?? ','
}

function* rowsOf(text: string, separator: string): Generator<RawRow> {
  const ends = new RegExp(`[${separator === '\t' ? '\\t' : `\\${separator}`}\\r\\n]|$`, 'g')
  const quoted = / *"[^"]*(?:""[^"]*)*(?:"|$)/y
  let place = 0
  let fields: string[] = []
  while (place < text.length || fields.length > 0) {
    quoted.lastIndex = place
    ends.lastIndex = quoted.test(text) ? quoted.lastIndex : place
    const end = ends.exec(text)?.index ?? text.length
    fields.push(text.slice(place, end))
    if (text.startsWith(separator, end)) {
      place = end + 1
      continue
    }
    place = end + (text.startsWith('\r\n', end) ? 2 : end < text.length ? 1 : 0)
    yield { fields, end: text.slice(end, place) }
    fields = []
  }
}

function contentOf(field: string): string {
  // What follows the closing quotation mark belongs to the text, as spreadsheets read it.
  const [, quoted, rest = ''] = /^ *"([^"]*(?:""[^"]*)*)"?([^]*)$/.exec(field) ?? []
  return quoted === undefined ? field : quoted.replaceAll('""', '"') + rest.trimEnd()
}

/**
 * Whether a spreadsheet would call a function, or ask another program or file: whoever sent a payment may have written it. Other
 * texts that begin like a formula stay as they are, such as `-$20.00` and `@name`.
 */
function isDangerous(text: string): boolean {
  return /^[=+@\t\r-]/.test(text) && /[|!]|[\p{L}\d._]\s*\(/u.test(text)
}

function withoutFormula(field: string, separator: string): string {
  const content = contentOf(field)
  return isDangerous(content) ? quote(`'${content}`, separator) : field
}

function fieldOf(cell: AddedCell, separator: string, decimalMark: string): string {
  if (cell === undefined) return ''
  if ('decimal' in cell) return quote(cell.decimal.replace('.', decimalMark), separator)
  if ('time' in cell) return cell.time
  return quote(/^[=+@\t\r-]/.test(cell.text) ? `'${cell.text}` : cell.text, separator)
}

function quote(text: string, separator: string): string {
  return text.includes(separator) || /["\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}
