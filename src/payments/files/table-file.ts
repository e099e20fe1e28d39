import { detectEncoding } from './encoding.ts'
import { MAX_FILE_BYTES, MAX_ROWS, createLimitError } from './limits.ts'
import { type AddedCell, type Table, TableError, type TableFile, cleanText } from './table.ts'

const SEPARATORS = [',', ';', '\t', '|'] as const
/** How many rows show which separator a file has. */
const SAMPLE_ROWS = 200

export interface NamedBytes {
  readonly name: string
  readonly bytes: Uint8Array
}

/**
 * Opens a CSV file or a workbook.
 *
 * @param isValued - allows for the size of the columns that `value` added
 * @throws {TableError} if it has another format or is too large, with its name
 */
export async function openTableFile({ name, bytes }: NamedBytes, { isValued = false } = {}): Promise<TableFile> {
  requireFileSizeLimit(name, isValued ? bytes.length / 2 : bytes.length)
  try {
    return await readTables(bytes)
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
  return readWorkbook(bytes)
}

/** @throws {TableError} when a file is too large to be read */
export function requireFileSizeLimit(name: string, bytes: number): void {
  if (bytes > MAX_FILE_BYTES) throw new TableError(`${name}: ${createLimitError(MAX_FILE_BYTES / 1e6, 'MB').message}`)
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
  const encoding = detectEncoding(bytes)
  const [mark = ''] = /^(?:\u{feff}|\xef\xbb\xbf)/u.exec(encoding.raw) ?? []
  const text = encoding.raw.slice(mark.length)
  const separator = findSeparator(text)
  const contentEnd = findContentEnd(text, separator)
  const rows: RawRow[] = []
  for (const row of splitRows(text.slice(0, contentEnd), separator)) {
    if (rows.push(row) > MAX_ROWS) throw createLimitError(MAX_ROWS, 'rows')
  }
  // Such a mark swallows the rest of the file.
  if (/^ *"[^"]*(?:""[^"]*)*$/.test(rows.at(-1)?.fields.at(-1) ?? '')) {
    throw new TableError(`row ${rows.length} has a quotation mark " that nothing closes: add or remove one`)
  }
  const table: Table = {
    sheet: undefined,
    rows: rows.map(({ fields }) => fields.map((field) => cleanText(encoding.decode(unquote(field))))),
  }
  return {
    tables: [table],
    async write(all, decimalMark = separator === ';' ? ',' : '.') {
      const added = all.get(table) ?? new Map<number, readonly AddedCell[]>()
      const width = [...added.keys()].reduce((widest, index) => Math.max(widest, rows[index]?.fields.length ?? 0), 0)
      const lineEnd = rows.find(({ end }) => end !== '')?.end ?? '\r\n'
      const write = (cell: AddedCell): string => encoding.encode(formatField(cell, separator, decimalMark))
      const lines = rows.map((row, index) => {
        const cells = added.get(index)
        const own = row.fields.map((field) => escapeFormula(field, separator)).join(separator)
        if (cells === undefined) return own + row.end
        const fill = separator.repeat(width - row.fields.length)
        const isLast = index === rows.length - 1 && row.end === ''
        return `${own}${fill}${cells.map((cell) => separator + write(cell)).join('')}${isLast ? lineEnd : row.end}`
      })
      return encoding.toBytes(mark + lines.join('') + text.slice(contentEnd))
    },
  }
}

/** Returns where the last row with content ends. Spreadsheets can append a million rows of nothing but separators. */
function findContentEnd(text: string, separator: string): number {
  let end = text.length
  while (end > 0 && `${separator} \r\n`.includes(text.charAt(end - 1))) end--
  const lineEnd = /\r\n|\r|\n|$/g
  lineEnd.lastIndex = end
  lineEnd.test(text)
  return lineEnd.lastIndex
}

/** Excel names the separator on a first line. Otherwise, it is the one with which most rows have the same number of fields. */
function findSeparator(text: string): string {
  const [, named] = /^"?sep=(.)"?\r?\n/i.exec(text) ?? []
  if (named !== undefined) return named
  const scores = SEPARATORS.flatMap((separator) => {
    const lengths: number[] = []
    for (const { fields } of splitRows(text, separator)) {
      if (fields.length > 1 || fields[0]?.trim() !== '') lengths.push(fields.length)
      if (lengths.length === SAMPLE_ROWS) break
    }
    const groups = Map.groupBy(lengths, (length) => length)
    return Array.from(groups, ([length, same]) => ({ separator, length, rows: same.length }))
  })
  const [best] = scores.filter(({ length }) => length > 1).toSorted((a, b) => b.rows - a.rows || b.length - a.length)
  return best?.separator ?? ','
}

function* splitRows(text: string, separator: string): Generator<RawRow> {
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

function unquote(field: string): string {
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

function escapeFormula(field: string, separator: string): string {
  const content = unquote(field)
  return isDangerous(content) ? quote(`'${content}`, separator) : field
}

function formatField(cell: AddedCell, separator: string, decimalMark: string): string {
  if (cell === undefined) return ''
  if ('decimal' in cell) return quote(cell.decimal.replace('.', decimalMark), separator)
  if ('time' in cell) return cell.time
  return quote(/^[=+@\t\r-]/.test(cell.text) ? `'${cell.text}` : cell.text, separator)
}

function quote(text: string, separator: string): string {
  return text.includes(separator) || /["\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}
