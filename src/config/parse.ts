import { EXCHANGE_NAMES, isExchange, toSignedSource } from '../core/sources/exchanges.ts'
import { findClosestName } from '../lib/closest-name.ts'
import { TextFileError } from '../lib/decode-text.ts'
import { getErrorCode } from '../lib/errors.ts'
import { readTextFile } from '../lib/files.ts'
import { describeBaseDirectory } from '../lib/full-path.ts'
import { type Err, type Result, isErr } from '../lib/result.ts'
import { hasSecondVariable } from '../lib/secrets/second-variable.ts'
import { stripInvisible } from '../lib/text.ts'
import { DAY_MS } from '../lib/time.ts'
import { DEVIATION_SCALE, MAX_PAIRS } from '../protocol/network.ts'
import { isValidName, isPair } from '../protocol/statement.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'

/** Parses the text of a variable or a command-line option. The text is already trimmed, and is not empty. */
export type Parser<T> = (text: string, files?: FileReader) => ParseResult<T>

/** Either the parsed value, or all problems with the text. */
export type ParseResult<T> = Result<{ readonly value: T }, readonly ParseProblem[]>

export interface ParseProblem {
  /** The invalid item, if the problem only concerns one item of a list. */
  readonly item?: string
  /** Describes a valid value. In the message, it follows the word "expected". */
  readonly expected: string
  /** What the user may have meant. It is only shown if it is valid itself. */
  readonly suggestion?: string | undefined
  /** Whether the value is an `@FILE` that can't be read. The message may then show the path, even for a secret variable. */
  readonly isUnreadableFile?: boolean
}

interface UnreadableFile {
  readonly reason: string
  /** The file's text with invalid bytes replaced by U+FFFD. It is only set if the file was readable but wrongly encoded. */
  readonly partialText?: string | undefined
}

/** Reads the files that variables refer to. */
export interface FileReader {
  read(path: string): { readonly text: string } | UnreadableFile
}

export const NO_SUCH_FILE = 'no such file'
export const EXPECTED_NO_EMPTY_ITEM = 'a list without empty items (is there an extra comma?)'

const READ_ERROR_REASONS: Readonly<Record<string, string>> = {
  ENOENT: NO_SUCH_FILE,
  EACCES: 'permission denied',
  EISDIR: 'it is a directory',
  ENOTDIR: 'part of its path is not a directory',
}

/** The character that replaces bytes which aren't valid UTF-8. */
export const REPLACEMENT_CHARACTER = '\uFFFD'

/** The longest duration that can be configured is a week, which is well within the 24 days that timers support. */
const MAX_SECONDS = 7 * 24 * 3600
const MAX_HISTORY_DAYS = 36_500

/**
 * Matches a path that contains shell syntax: a variable, a comment, quotes, or a leading `~`. The match is the start of the path, up to
 * and including the last segment that contains such syntax.
 */
const UNEXPANDED_SHELL_SYNTAX = /^(?:.*(?:\$\w|\$\{|%\w+%|\s#\s|["'“”]$)|[~"'“”„])[^\\/]*/s

/** Returns a short reason why a file couldn't be read. */
export function describeReadError(error: unknown): string {
  if (error instanceof TextFileError) return error.reason
  const code = getErrorCode(error)
  return READ_ERROR_REASONS[code] ?? code
}

function describeUnreadableFile(path: string, { reason }: UnreadableFile): string {
  return reason === NO_SUCH_FILE ? reason + describeBaseDirectory(path) : reason
}

const systemFileReader: FileReader = {
  read(path) {
    try {
      return { text: readTextFile(path) }
    } catch (error) {
      const partialText = error instanceof TextFileError ? error.partialText : undefined
      return { reason: describeReadError(error), partialText }
    }
  },
}

/** Creates the result for an invalid value that has a single problem. */
export function rejectValue(expected: string, suggestion?: string): Err<readonly ParseProblem[]> {
  return { error: [{ expected, suggestion }] }
}

/** Creates a parser for a comma-separated list. Duplicate items are rejected. */
export function createListParser<T>(parseItem: (item: string) => ParseResult<T>): Parser<readonly T[]> {
  return (text) => {
    const items = text.split(',').map((item) => item.trim())
    const problems: ParseProblem[] = []
    const valuesByItem = new Map<string, T>()
    for (const item of items) {
      const parsed = item === '' ? rejectValue(EXPECTED_NO_EMPTY_ITEM) : parseItem(item)
      if (isErr(parsed)) {
        for (const { expected, suggestion } of parsed.error) {
          // The user can't have meant something that is already in the list.
          const isAlreadyListed = suggestion !== undefined && items.includes(suggestion)
          problems.push({ item, expected, suggestion: isAlreadyListed ? undefined : suggestion })
        }
      } else if (valuesByItem.has(item)) {
        problems.push({ item, expected: 'each item only once' })
      } else {
        valuesByItem.set(item, parsed.value)
      }
    }
    if (problems.length > 0) return { error: problems }
    return { value: [...valuesByItem.values()] }
  }
}

/**
 * Extends a parser so that it also accepts `@FILE`, and then parses that file's contents. Comments that start with `#` are removed
 * first, so their encoding doesn't matter. If the user gives a valid file but forgets the `@`, the error suggests adding it.
 *
 * @param parse - receives the text to parse. If the text came from a file, it also receives `@FILE` as a label for messages.
 */
export function allowFromFile<T>(
  parse: (content: string, fileLabel: string | undefined, textWithComments: string) => ParseResult<T>,
): Parser<T> {
  function parseFile(path: string, files: FileReader): ParseResult<T> {
    const file = files.read(path)
    if ('text' in file) return parse(cleanFileContent(file.text), `@${path}`, file.text)

    // A file with invalid UTF-8 is still usable if the invalid bytes are all in its comments.
    if (file.partialText !== undefined) {
      const content = cleanFileContent(file.partialText)
      if (!content.includes(REPLACEMENT_CHARACTER)) return parse(content, `@${path}`, file.partialText)
    }
    const expected = `a readable file after the @ (${describeUnreadableFile(path, file)})`
    return { error: [{ expected, isUnreadableFile: true }] }
  }

  return (text, files = systemFileReader) => {
    if (text.startsWith('@')) return parseFile(text.slice(1), files)
    const parsed = parse(text, undefined, text)
    const isMissingAtSign = isErr(parsed) && !isErr(parseFile(text, files))
    return isMissingAtSign ? rejectValue('@ before the name of a file', `@${text}`) : parsed
  }
}

/** Removes comments, and the invisible characters in each line. */
function cleanFileContent(text: string): string {
  return text.replace(/#.*/g, '').replace(/.+/g, stripInvisible)
}

export const parseBoolean: Parser<boolean> = (text) => {
  if (/^(?:true|yes|1)$/i.test(text)) return { value: true }
  if (/^(?:false|no|0)$/i.test(text)) return { value: false }
  return rejectValue('true or false', findClosestName(text, ['true', 'false']))
}

/** Creates a parser for a whole number in a range that includes both ends. */
export function createIntegerParser(range: { readonly from: number; readonly to: number }): Parser<number> {
  return (text) => {
    const value = Number(text)
    if (/^\d{1,15}$/.test(text) && value >= range.from && value <= range.to) return { value }
    return rejectValue(`a whole number from ${range.from} to ${range.to}`)
  }
}

/** Parses a positive number of seconds, and returns milliseconds. */
export const parseSeconds: Parser<number> = (text) => {
  const isDecimal = /^\d{1,9}(?:\.\d{1,3})?$/.test(text)
  const milliseconds = Math.round(Number(text) * 1000)
  if (isDecimal && milliseconds > 0 && milliseconds <= MAX_SECONDS * 1000) return { value: milliseconds }
  return rejectValue(`a number of seconds above 0 and up to ${MAX_SECONDS}, with at most 3 decimals`)
}

/** Parses a positive whole number of seconds, and returns milliseconds. */
export const parseWholeSeconds: Parser<number> = (text) => {
  const seconds = Number(text)
  if (/^\d{1,9}$/.test(text) && seconds > 0 && seconds <= MAX_SECONDS) return { value: seconds * 1000 }
  return rejectValue(`a whole number of seconds from 1 to ${MAX_SECONDS}`)
}

/** Parses a percentage exactly, without floating-point arithmetic. In the result, {@link DEVIATION_SCALE} stands for 100%. */
export const parsePercent: Parser<bigint> = (text) => {
  const { whole, decimals = '' } = /^(?<whole>\d{1,3})(?:\.(?<decimals>\d{1,7}))?$/.exec(text)?.groups ?? {}
  if (whole !== undefined) {
    // The result is in parts per billion, which is the percentage with its decimal point moved seven places to the right.
    const value = BigInt(whole + decimals.padEnd(7, '0'))
    if (value <= DEVIATION_SCALE) return { value }
  }
  return rejectValue('a percentage from 0 to 100, with at most 7 decimals and no sign')
}

/** Creates a parser that accepts any of the choices, ignoring case. */
export function createChoiceParser<const T extends string>(choices: readonly T[]): Parser<T> {
  return (text) => {
    const value = choices.find((choice) => choice === text.toLowerCase())
    if (value !== undefined) return { value }
    return rejectValue(`one of ${choices.join(', ')}`, findClosestName(text, choices))
  }
}

/** Parses the name of a network or a source. */
export const parseName: Parser<string> = (text) => {
  if (isValidName(text)) return { value: text }
  return rejectValue('1 to 64 letters, digits, dots, underscores and hyphens, starting with a letter or digit')
}

const parseExchangeList = createListParser<string>((item) => {
  if (isExchange(item)) return { value: item }
  if (item === UNISWAP.source) {
    return rejectValue(`either ${item} alone or only exchanges, because a median of both could not be recomputed`)
  }
  return rejectValue(`one of ${EXCHANGE_NAMES.join(', ')}`, findClosestName(item, EXCHANGE_NAMES))
})

/** Parses GP_SOURCE, which is either a single source with any name, or a list of exchanges. */
export const parseSources: Parser<readonly string[]> = (text) => {
  const parse = text.includes(',') ? parseExchangeList : createListParser(parseName)
  const parsed = parse(text)
  if (isErr(parsed) || isValidName(toSignedSource(parsed.value))) return parsed
  return rejectValue('names with a total length of at most 64 characters, including separators')
}

const parsePairList = createListParser<string>((item) => {
  if (isPair(item)) return { value: item }
  const suggestion = item.toUpperCase().replace(/[/_:]/, '-')
  return rejectValue('BASE-QUOTE in capital letters, for example ETH-USD', suggestion)
})

export const parsePairs: Parser<readonly string[]> = (text) => {
  const parsed = parsePairList(text)
  if (isErr(parsed) || parsed.value.length <= MAX_PAIRS) return parsed
  return rejectValue(`at most ${MAX_PAIRS} pairs`)
}

/**
 * Parses the path of a directory that doesn't have to exist yet. A path with unexpanded shell syntax, such as `$VAR`, is rejected,
 * because we would create a directory with that literal name. The exception is when such a directory already exists.
 */
export const parseDirectoryPath: Parser<string> = (text, files = systemFileReader) => {
  const suspiciousPrefix = hasSecondVariable(text) ? text : UNEXPANDED_SHELL_SYNTAX.exec(text)?.[0]
  if (suspiciousPrefix === undefined) return { value: text }

  const file = files.read(suspiciousPrefix)
  // The prefix is normally a directory, which can't be read as a file. Any result other than "no such file" counts as existing.
  const exists = 'text' in file || file.reason !== NO_SUCH_FILE
  if (exists) return { value: text }
  return rejectValue('a path without quotes, comments or variables, except for a leading ~ or $HOME')
}

/** Parses the path of a file that must be readable. Its encoding doesn't matter here. */
export const parseFilePath: Parser<string> = (text, files = systemFileReader) => {
  const file = files.read(text)
  if ('text' in file || file.partialText !== undefined) return { value: text }
  return rejectValue(`a readable file (${describeUnreadableFile(text, file)})`)
}

const parseDays = createIntegerParser({ from: 1, to: MAX_HISTORY_DAYS })

/** Parses GP_HISTORY, and returns milliseconds: 0 for `off`, and Infinity for `all`. */
export const parseHistory: Parser<number> = (text) => {
  if (text.toLowerCase() === 'off') return { value: 0 }
  if (text.toLowerCase() === 'all') return { value: Infinity }
  const days = parseDays(text)
  if (isErr(days)) return rejectValue(`off, all, or a whole number of days from 1 to ${MAX_HISTORY_DAYS}`)
  return { value: days.value * DAY_MS }
}
