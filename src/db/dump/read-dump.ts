// Takes the rows of our tables from a plain SQL dump. Its commands never run, because they could drop the live database, need
// roles or extensions that it doesn't have, or change sessions that a pooler shares with others.

import { formatList } from '../../lib/text.ts'
import { findHistoryTable, followQuotes, parseColumnDefinition, parseInsertedRow, parseNames } from './dump-syntax.ts'
import {
  type HistoryTable,
  type RowBatch,
  type RowLayout,
  type SourceRow,
  DumpError,
  RAW_BYTES,
  splitLines,
  toBatches,
} from './row-batch.ts'

export const DUMP_START = '-- PostgreSQL database dump'
export const DUMP_END = '-- PostgreSQL database dump complete'
/** The output of pg_dumpall has one complete dump for each database between these lines. */
const CLUSTER_START = '-- PostgreSQL database cluster dump'
const CLUSTER_END = '-- PostgreSQL database cluster dump complete'
const DATABASE_HEADER = /^-- Database "(?<name>.*)" dump$/
/** With --inserts, this comment is all that shows an empty table. */
const PRICES_HEADER = '-- Data for Name: prices; Type: TABLE DATA; Schema: public;'

// Commands count only at the start of a line. pg_dump indents those in a rule or in the body of a function.
const ENCODING_SETTING = /^SET client_encoding = '(?<encoding>\w+)';$/
const STRINGS_SETTING = /^SET standard_conforming_strings = (?<value>on|off);$/
const CREATE_COMMAND = /^CREATE (?:UNLOGGED )?TABLE (?<target>\S+) \($/
const COPY_COMMAND = /^COPY (?:(?<target>\S+) \((?<columns>.*)\)|.*) FROM stdin;$/s
const INSERT_COMMAND =
  /^INSERT INTO (?<target>\S+) (?:\((?<columns>(?:[^")]|"[^"]*")*)\) )?(?:OVERRIDING SYSTEM VALUE )?VALUES/
const END_OF_INSERT = /^(?: ON CONFLICT DO NOTHING)?;(?<otherText>.*)$/s

export interface DumpOptions {
  /** Selects one database in the output of pg_dumpall. */
  readonly database?: string | undefined
  readonly warn: (message: string) => void
}

/** @throws {DumpError} possibly after the last batch, so the caller must commit nothing before the end */
export function readDump(chunks: AsyncIterable<Buffer>, options: DumpOptions): AsyncGenerator<RowBatch> {
  return toBatches(readRows(chunks, new DumpParser(options)))
}

async function* readRows(chunks: AsyncIterable<Buffer>, parser: DumpParser): AsyncGenerator<SourceRow> {
  for await (const line of splitLines(chunks)) {
    const row = parser.readLine(line)
    if (row !== undefined) yield row
  }
  parser.finish()
}

/** A command that continues on the next line. It has no layout if its table isn't ours. */
type OpenCommand =
  | { readonly kind: 'copy'; readonly layout: RowLayout | undefined }
  | { readonly kind: 'insert'; readonly layout: RowLayout }
  | { readonly kind: 'create'; readonly columns: string[] }

class DumpParser {
  readonly #options: DumpOptions
  #command: OpenCommand | undefined
  #openQuote = ''
  /** The lines since the start of the open quote, if they may be needed. */
  #pendingText: string | undefined

  #encoding = 'UTF8'
  #hasDoubledBackslashes = false
  /** The columns in CREATE TABLE. An INSERT doesn't list them by default. */
  readonly #createdColumns = new Map<HistoryTable, readonly string[]>()
  /** The start of the last INSERT, so that its rows share a layout. */
  #lastInsert: { readonly header: string; readonly layout: RowLayout | undefined } | undefined

  /** The current dump. Its name is only known in the output of pg_dumpall. */
  #database: { readonly name: string | undefined } = { name: undefined }
  #nextDatabaseName: string | undefined
  /** The dump that has our tables. */
  #source: { readonly name: string | undefined } | undefined
  #hasDump = false
  #hasPrices = false
  #isInDump = false
  #isInCluster = false
  #hasWarned = false

  constructor(options: DumpOptions) {
    this.#options = options
  }

  /** Returns the row of one of our tables that ends with this line, if there is one. */
  readLine(line: string): SourceRow | undefined {
    const command = this.#command
    if (command?.kind === 'copy') {
      // The rows of other tables are followed too, so that their contents are never mistaken for anything else.
      if (line !== '\\.') return command.layout && { layout: command.layout, line }
      this.#command = undefined
      return undefined
    }

    // Any role can store a comment, a function or a name with lines that look like commands.
    const startsInQuotes = this.#openQuote !== ''
    this.#openQuote = followQuotes(line, this.#openQuote)
    if (!startsInQuotes) this.#pendingText = this.#openQuote === '' || this.#mayBeNeeded(line) ? line : undefined
    else if (this.#pendingText !== undefined) this.#pendingText += `\n${line}`
    if (this.#openQuote !== '' || this.#pendingText === undefined) return undefined
    return this.#readUnquotedLine(this.#pendingText)
  }

  finish(): void {
    const { database } = this.#options
    const isComplete = !this.#isInDump && !this.#isInCluster && this.#command === undefined && this.#openQuote === ''
    if (!this.#hasDump && this.#source === undefined) {
      throw new DumpError(
        'unreadable',
        'the source is empty, or is neither a backup nor a dump in a format that we can read',
      )
    }
    if (!isComplete)
      throw new DumpError('cut-off', 'the dump is cut off or corrupt: use another copy or an earlier one')
    if (this.#hasPrices) return
    const subject = database === undefined ? 'the dump has no' : `the dump has no database ${database} with`
    throw new DumpError('no-prices', `${subject} data for the table public.prices: check that it is the right one`)
  }

  #mayBeNeeded(line: string): boolean {
    return this.#command !== undefined || /^(?:COPY |INSERT INTO "?public"?\.)/.test(line)
  }

  /** @param text - a line, or several that a quote holds together */
  #readUnquotedLine(text: string): SourceRow | undefined {
    const command = this.#command
    if (command?.kind === 'insert') return this.#readInsertedRow(command.layout, text)
    if (command?.kind === 'create') {
      const column = parseColumnDefinition(text, this.#encoding)
      if (column !== undefined) command.columns.push(column)
      if (text.startsWith(')')) this.#command = undefined
      return undefined
    }

    if (text.startsWith('INSERT INTO ')) return this.#readInsert(text)
    if (text.startsWith('--')) this.#readComment(text)
    else this.#readOtherCommand(text)
    return undefined
  }

  #readComment(comment: string): void {
    const name = DATABASE_HEADER.exec(comment)?.groups?.['name']
    if (name !== undefined) this.#nextDatabaseName = Buffer.from(name, RAW_BYTES).toString()
    if (comment === DUMP_START) this.#startDump()
    if (comment === DUMP_END) this.#isInDump = false
    if (comment === CLUSTER_START) this.#isInCluster = true
    if (comment === CLUSTER_END) this.#isInCluster = false
    if (comment.startsWith(PRICES_HEADER)) this.#selectTable('public.prices')
  }

  #startDump(): void {
    this.#database = { name: this.#nextDatabaseName }
    this.#nextDatabaseName = undefined
    this.#createdColumns.clear()
    this.#lastInsert = undefined
    this.#hasDump = true
    this.#isInDump = true
  }

  #readOtherCommand(text: string): void {
    this.#encoding = ENCODING_SETTING.exec(text)?.groups?.['encoding'] ?? this.#encoding
    const strings = STRINGS_SETTING.exec(text)?.groups?.['value']
    if (strings !== undefined) this.#hasDoubledBackslashes = strings === 'off'

    const createdTable = findHistoryTable(CREATE_COMMAND.exec(text)?.groups?.['target'])
    if (createdTable !== undefined) {
      this.#command = { kind: 'create', columns: [] }
      this.#createdColumns.set(createdTable, this.#command.columns)
    }

    const copy = COPY_COMMAND.exec(text)
    if (copy !== null) this.#command = { kind: 'copy', layout: this.#parseLayout(copy) }
  }

  #readInsert(text: string): SourceRow | undefined {
    const insert = INSERT_COMMAND.exec(text)
    if (insert === null) {
      const table = this.#selectTable(text.split(' ', 3)[2])
      return table && { layout: { table, columns: undefined, encoding: this.#encoding }, line: undefined }
    }

    const [header] = insert
    if (this.#lastInsert?.header !== header) this.#lastInsert = { header, layout: this.#parseLayout(insert) }
    const { layout } = this.#lastInsert
    if (layout === undefined) return undefined
    // With --rows-per-insert, each row has its own line.
    this.#command = { kind: 'insert', layout }
    return text === header ? undefined : this.#readInsertedRow(layout, text.slice(header.length))
  }

  #readInsertedRow(layout: RowLayout, text: string): SourceRow {
    if (!text.endsWith(',')) this.#command = undefined
    const row = parseInsertedRow(text, this.#hasDoubledBackslashes)
    if (row === undefined || row.rest === ',') return { layout, line: row?.line }

    const otherText = END_OF_INSERT.exec(row.rest)?.groups?.['otherText']
    if (otherText === undefined) return { layout, line: undefined }
    if (otherText.trim() !== '' && !this.#hasWarned) {
      this.#options.warn(`the dump has other text after an INSERT into ${layout.table}, which was ignored`)
      this.#hasWarned = true
    }
    return { layout, line: row.line }
  }

  #parseLayout({ groups }: RegExpExecArray): RowLayout | undefined {
    const table = this.#selectTable(groups?.['target'])
    if (table === undefined) return undefined
    const list = groups?.['columns']
    const columns = list === undefined ? this.#createdColumns.get(table) : parseNames(list, this.#encoding)
    return { table, columns, encoding: this.#encoding }
  }

  /** Returns the table with this name, if it is ours and is in the selected database. */
  #selectTable(name: string | undefined): HistoryTable | undefined {
    const table = findHistoryTable(name)
    const { database = this.#database.name } = this.#options
    if (table === undefined || database !== this.#database.name) return undefined

    this.#source ??= this.#database
    if (this.#source !== this.#database) throw createAmbiguityError([this.#source.name, this.#database.name])
    if (table === 'prices') this.#hasPrices = true
    // Rows are only complete if the last line of a dump follows them.
    this.#isInDump = true
    return table
  }
}

function createAmbiguityError(names: readonly (string | undefined)[]): DumpError {
  const message = names.every((name) => name !== undefined)
    ? `several databases in the dump have our tables, including ${formatList(names)}: select one with --source-database`
    : 'the source has several dumps with our tables: merge each from its own file'
  return new DumpError('several-databases', message)
}
