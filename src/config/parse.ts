import { getErrorCode } from '../lib/errors.ts'
import { TextFileError } from '../lib/decode-text.ts'
import { readTextFile } from '../lib/files.ts'
import { findClosestName } from '../lib/closest-name.ts'
import { stripInvisible } from '../lib/text.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { EXCHANGE_NAMES, isExchange, toSignedSource } from '../sources/exchanges.ts'
import { DEVIATION_SCALE, MAX_PAIRS } from '../protocol/network.ts'
import { isValidName, isPair } from '../protocol/statement.ts'

/** The value that a text stands for, or all of its mistakes. */
export type ParseResult<T> = { readonly value: T } | { readonly faults: readonly ParseProblem[] }

export interface ParseProblem {
  /** The part of the text that is wrong; the whole text when left out. */
  readonly item?: string
  readonly expected: string
  /** What may have been meant; it is shown only if it is valid. */
  readonly suggestion?: string | undefined
}

/** Parses the text of a variable, which is trimmed and not empty. */
export type Parser<T> = (text: string, files?: FileReader) => ParseResult<T>

/** Files that variables name. */
export interface FileReader {
  /** The text, or why it cannot be read; `partly` is what can be, with U+FFFD for what is not UTF-8. */
  read(path: string): { readonly text: string } | { readonly reason: string; readonly partly?: string | undefined }
}

export const NO_SUCH_FILE = 'no such file'

const REASONS: Readonly<Record<string, string>> = {
  ENOENT: NO_SUCH_FILE,
  EACCES: 'no permission to read it',
  EISDIR: 'it is a directory',
  ENOTDIR: 'part of its path is not a directory',
}

/** Why a file cannot be read. */
export function describeReadError(error: unknown): string {
  return error instanceof TextFileError ? error.reason : (REASONS[getErrorCode(error)] ?? getErrorCode(error))
}

const systemFileReader: FileReader = {
  read(path) {
    try {
      return { text: readTextFile(path) }
    } catch (error) {
      return {
        reason: describeReadError(error),
        partly: error instanceof TextFileError ? error.partialText : undefined,
      }
    }
  },
}

export function rejectValue(expected: string, suggestion?: string): { readonly faults: readonly ParseProblem[] } {
  return { faults: [{ expected, suggestion }] }
}

export const EXPECTED_NO_EMPTY_ITEM = 'no empty item in the list (a comma too many?)'

/** Parses a comma-separated list without repeated items. */
export function createListParser<T>(parseItem: (item: string) => ParseResult<T>): Parser<readonly T[]> {
  return (text) => {
    const items = text.split(',').map((item) => item.trim())
    const faults: ParseProblem[] = []
    const values = new Map<string, T>()
    for (const item of items) {
      const parsed = item === '' ? rejectValue(EXPECTED_NO_EMPTY_ITEM) : parseItem(item)
      if ('faults' in parsed) {
        for (const { expected, suggestion } of parsed.faults) {
          // A suggestion that is in the list already was not meant.
          const isListed = suggestion !== undefined && items.includes(suggestion)
          faults.push({ item, expected, suggestion: isListed ? undefined : suggestion })
        }
      } else if (values.has(item)) faults.push({ item, expected: 'every item once' })
      else values.set(item, parsed.value)
    }
    return faults.length === 0 ? { value: [...values.values()] } : { faults }
  }
}

/**
 * Parses a text, or with `@FILE` the content of that file without its comments, which may be in any encoding. A file that
 * is named without the @ is suggested with it.
 *
 * @param parse - gets the content, and `@FILE` when it comes from a file
 */
export function allowFromFile<T>(parse: (content: string, file: string | undefined) => ParseResult<T>): Parser<T> {
  const parseFileContent = (path: string, files: FileReader): ParseResult<T> => {
    const file = files.read(path)
    const content = ('text' in file ? file.text : (file.partly ?? '\uFFFD'))
      .replace(/#.*/g, '')
      .replace(/.+/g, stripInvisible)
    return 'reason' in file && content.includes('\uFFFD')
      ? rejectValue(`@ and a file that can be read (${file.reason})`)
      : parse(content, `@${path}`)
  }
  return (text, files = systemFileReader) => {
    if (text.startsWith('@')) return parseFileContent(text.slice(1), files)
    const parsed = parse(text, undefined)
    const isFile = 'faults' in parsed && 'value' in parseFileContent(text, files)
    return isFile ? rejectValue('@ before the name of a file', `@${text}`) : parsed
  }
}

export const parseBoolean: Parser<boolean> = (text) => {
  if (/^(?:true|yes|1)$/i.test(text)) return { value: true }
  if (/^(?:false|no|0)$/i.test(text)) return { value: false }
  return rejectValue('true or false', findClosestName(text, ['true', 'false']))
}

/** A whole number; both ends belong to the range. */
export function createIntegerParser(range: { readonly from: number; readonly to: number }): Parser<number> {
  return (text) => {
    const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN
    return value >= range.from && value <= range.to
      ? { value }
      : rejectValue(`a whole number from ${range.from} to ${range.to}`)
  }
}

/** A week, within the 24 days that timers hold. */
const MAX_SECONDS = 7 * 24 * 3600

/** Seconds above 0; the value is in milliseconds. */
export const parseSeconds: Parser<number> = (text) => {
  const value = /^\d{1,9}(?:\.\d{1,3})?$/.test(text) ? Math.round(Number(text) * 1000) : 0
  return value > 0 && value <= MAX_SECONDS * 1000
    ? { value }
    : rejectValue(`a number of seconds above 0 and up to ${MAX_SECONDS}, with at most 3 decimals`)
}

/** Whole seconds; the value is in milliseconds. */
export const parseWholeSeconds: Parser<number> = (text) => {
  const value = /^\d{1,9}$/.test(text) ? Number(text) : 0
  return value > 0 && value <= MAX_SECONDS
    ? { value: value * 1000 }
    : rejectValue(`a whole number of seconds from 1 to ${MAX_SECONDS}`)
}

/** Percent from 0 to 100 as parts of {@link DEVIATION_SCALE}, without floating-point numbers. */
export const parsePercent: Parser<bigint> = (text) => {
  const [, whole, decimals = ''] = /^(\d{1,3})(?:\.(\d{1,7}))?$/.exec(text) ?? []
  const value = whole === undefined ? -1n : BigInt(`${whole}${decimals.padEnd(7, '0')}`)
  return value >= 0n && value <= DEVIATION_SCALE
    ? { value }
    : rejectValue('a percentage from 0 to 100, with at most 7 decimals and no sign')
}

export function createChoiceParser<const T extends string>(choices: readonly T[]): Parser<T> {
  return (text) => {
    const value = choices.find((choice) => choice === text.toLowerCase())
    return value === undefined ? rejectValue(`one of ${choices.join(', ')}`, findClosestName(text, choices)) : { value }
  }
}

export const parseName: Parser<string> = (value) =>
  isValidName(value)
    ? { value }
    : rejectValue('1 to 64 letters, digits, dots, underscores and hyphens, a letter or digit first')

const parseExchanges = createListParser<string>((item) => {
  if (item === UNISWAP.source)
    return rejectValue(`${item} alone, or only exchanges: nobody could compute a median of both again`)
  return isExchange(item)
    ? { value: item }
    : rejectValue(`one of ${EXCHANGE_NAMES.join(', ')}`, findClosestName(item, EXCHANGE_NAMES))
})

/** One name of any kind, or several exchanges. */
export const parseSources: Parser<readonly string[]> = (text) => {
  const parsed = text.includes(',') ? parseExchanges(text) : createListParser(parseName)(text)
  const isTooLong = 'value' in parsed && !isValidName(toSignedSource(parsed.value))
  return isTooLong ? rejectValue('names that have at most 64 characters together, with a point between them') : parsed
}

const parsePairList = createListParser<string>((value) =>
  isPair(value)
    ? { value }
    : rejectValue('BASE-QUOTE in capital letters, as ETH-USD', value.toUpperCase().replace(/[/_:]/, '-')),
)

export const parsePairs: Parser<readonly string[]> = (text) => {
  const parsed = parsePairList(text)
  const isTooLong = 'value' in parsed && parsed.value.length > MAX_PAIRS
  return isTooLong ? rejectValue(`at most ${MAX_PAIRS} pairs`) : parsed
}

/** The beginning of a path up to the last part with something that a shell would have replaced. */
const UNREPLACED = /^(?:.*(?:\$\w|\$\{|%\w+%|\s#\s|["'“”]$)|[~"'“”„])[^\\/]*/s

/** The path of a directory, which may be missing. */
export const parseDirectoryPath: Parser<string> = (value, files = systemFileReader) => {
  const [part] = UNREPLACED.exec(value) ?? []
  const file = part === undefined ? undefined : files.read(part)
  return file === undefined || 'text' in file || file.reason !== NO_SUCH_FILE
    ? { value }
    : rejectValue('a path without quotes, comments, or variables other than ~ or $HOME at its beginning')
}

/** The path of a file that can be read. */
export const parseFilePath: Parser<string> = (value, files = systemFileReader) => {
  const file = files.read(value)
  return 'text' in file || file.partly !== undefined
    ? { value }
    : rejectValue(`a file that can be read (${file.reason})`)
}

const parseDays = createIntegerParser({ from: 1, to: 36_500 })

/** How far back history goes, in milliseconds: 0 is none, Infinity all. */
export const parseHistory: Parser<number> = (text) => {
  if (text.toLowerCase() === 'off') return { value: 0 }
  if (text.toLowerCase() === 'all') return { value: Infinity }
  const days = parseDays(text)
  return 'value' in days
    ? { value: days.value * 24 * 3_600_000 }
    : rejectValue('off, all, or a whole number of days from 1 to 36500')
}
