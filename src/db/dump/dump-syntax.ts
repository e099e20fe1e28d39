// The parts of SQL that pg_dump and pg_dumpall write. Nothing here is sent to a server as a command.

import { HISTORY_TABLES, type HistoryTable, RAW_BYTES } from './row-batch.ts'

/** A comment and a command of psql end with their line. The other tokens open a string, a name or a function's body. */
const QUOTE_OR_COMMENT = /--|[\\'"]|\$[A-Za-z_]*\$/g
const NAME = /"[^"]*(?:""[^"]*)*"|[^\s",()]+/g
/** In CREATE TABLE, each column has its own line. Constraints and expressions begin with a keyword in upper case. */
const COLUMN_DEFINITION = /^ {4}(?<name>"[^"]*(?:""[^"]*)*"|[a-z_][a-z\d_$]*) /

/** One constant of an INSERT, and what follows it. `B` marks a string of bits. */
const VALUE = /(?:B?'(?<text>[^']*(?:''[^']*)*)'|(?<word>NULL|DEFAULT|true|false|[\d.e+-]+))(?<separator>, |\))/y
const COPY_ESCAPES: Readonly<Record<string, string>> = { '\\': '\\\\', '\t': '\\t', '\n': '\\n', '\r': '\\r' }
const COPY_NULL = '\\N'

/**
 * Returns the delimiter of the string, name or function body that is still open at the end of a line, or an empty string. A
 * doubled quote reads like the end of one string and the start of the next.
 *
 * @param openQuote - the result for the previous line
 */
export function followQuotes(line: string, openQuote: string): string {
  let quote = openQuote
  let position = 0
  for (;;) {
    const end = line.indexOf(quote, position)
    if (end === -1) return quote
    QUOTE_OR_COMMENT.lastIndex = end + quote.length
    const token = QUOTE_OR_COMMENT.exec(line)?.[0]
    if (token === undefined || token === '--' || token === '\\') return ''
    quote = token
    position = QUOTE_OR_COMMENT.lastIndex
  }
}

/** Returns the table that a name such as `public.prices` refers to, if it is ours. */
export function findHistoryTable(name: string | undefined): HistoryTable | undefined {
  return HISTORY_TABLES.find((table) => name === `public.${table}` || name === `"public"."${table}"`)
}

/** Parses names that are separated by commas. */
export function parseNames(list: string, encoding: string): readonly string[] {
  return Array.from(list.matchAll(NAME), ([name]) => {
    const unquoted = name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name
    return encoding.startsWith('LATIN') ? unquoted : Buffer.from(unquoted, RAW_BYTES).toString()
  })
}

/** Returns the name of the column that a line of CREATE TABLE defines, if it defines one. */
export function parseColumnDefinition(line: string, encoding: string): string | undefined {
  return parseNames(COLUMN_DEFINITION.exec(line)?.groups?.['name'] ?? '', encoding)[0]
}

export interface InsertedRow {
  /** The row in the text format of COPY. */
  readonly line: string
  /** The text after the closing parenthesis. */
  readonly rest: string
}

/**
 * Converts one row of an INSERT. Returns undefined unless the text starts with constants in parentheses.
 *
 * @param hasDoubledBackslashes - whether the dump has turned off `standard_conforming_strings`
 */
export function parseInsertedRow(text: string, hasDoubledBackslashes: boolean): InsertedRow | undefined {
  const opening = /^\s*\(/.exec(text)
  if (opening === null) return undefined

  const values: string[] = []
  VALUE.lastIndex = opening[0].length
  for (let match = VALUE.exec(text); match !== null; match = VALUE.exec(text)) {
    const { text: quoted = '', word, separator } = match.groups ?? {}
    // DEFAULT stands for a generated column, which is never inserted.
    if (word === 'NULL' || word === 'DEFAULT') values.push(COPY_NULL)
    else values.push(word ?? toCopyValue(quoted, hasDoubledBackslashes))
    if (separator === ')') return { line: values.join('\t'), rest: text.slice(VALUE.lastIndex) }
  }
  return undefined
}

function toCopyValue(quoted: string, hasDoubledBackslashes: boolean): string {
  const text = quoted.replaceAll("''", "'")
  const value = hasDoubledBackslashes ? text.replaceAll('\\\\', '\\') : text
  return value.replaceAll(/[\\\t\n\r]/g, (special) => COPY_ESCAPES[special] ?? special)
}
