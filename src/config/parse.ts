import { codeOf } from '../lib/errors.ts'
import { TextError } from '../lib/decode-text.ts'
import { readTextFile } from '../lib/files.ts'
import { nearest } from '../lib/nearest.ts'
import { withoutInvisible } from '../lib/text.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { EXCHANGE_NAMES, isExchange, signedSource } from '../exchanges/exchanges.ts'
import { DEVIATION_SCALE, PAIRS_LIMIT } from '../protocol/network.ts'
import { isName, isPair } from '../protocol/statement.ts'

/** The value that a text stands for, or all of its mistakes. */
export type Parsed<T> = { readonly value: T } | { readonly faults: readonly ParseFault[] }

export interface ParseFault {
  /** The part of the text that is wrong; the whole text when left out. */
  readonly item?: string
  readonly expected: string
  /** What may have been meant; it is shown only if it is valid. */
  readonly suggestion?: string | undefined
}

/** Parses the text of a variable, which is trimmed and not empty. */
export type Parse<T> = (text: string, files?: Files) => Parsed<T>

/** Files that variables name. */
export interface Files {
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
export function readErrorReason(error: unknown): string {
  return error instanceof TextError ? error.reason : (REASONS[codeOf(error)] ?? codeOf(error))
}

const systemFiles: Files = {
  read(path) {
    try {
      return { text: readTextFile(path) }
    } catch (error) {
      return { reason: readErrorReason(error), partly: error instanceof TextError ? error.partly : undefined }
    }
  },
}

export function fault(expected: string, suggestion?: string): { readonly faults: readonly ParseFault[] } {
  return { faults: [{ expected, suggestion }] }
}

export const NO_EMPTY_ITEM = 'no empty item in the list (a comma too many?)'

/** Parses a comma-separated list without repeated items. */
export function parseList<T>(parseItem: (item: string) => Parsed<T>): Parse<readonly T[]> {
  return (text) => {
    const items = text.split(',').map((item) => item.trim())
    const faults: ParseFault[] = []
    const values = new Map<string, T>()
    for (const item of items) {
      const parsed = item === '' ? fault(NO_EMPTY_ITEM) : parseItem(item)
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
export function orFile<T>(parse: (content: string, file: string | undefined) => Parsed<T>): Parse<T> {
  const parseFileContent = (path: string, files: Files): Parsed<T> => {
    const file = files.read(path)
    const content = ('text' in file ? file.text : (file.partly ?? '\uFFFD'))
      .replace(/#.*/g, '')
      .replace(/.+/g, withoutInvisible)
    return 'reason' in file && content.includes('\uFFFD')
      ? fault(`@ and a file that can be read (${file.reason})`)
      : parse(content, `@${path}`)
  }
  return (text, files = systemFiles) => {
    if (text.startsWith('@')) return parseFileContent(text.slice(1), files)
    const parsed = parse(text, undefined)
    const isFile = 'faults' in parsed && 'value' in parseFileContent(text, files)
    return isFile ? fault('@ before the name of a file', `@${text}`) : parsed
  }
}

export const parseBoolean: Parse<boolean> = (text) => {
  if (/^(?:true|yes|1)$/i.test(text)) return { value: true }
  if (/^(?:false|no|0)$/i.test(text)) return { value: false }
  return fault('true or false', nearest(text, ['true', 'false']))
}

/** A whole number; both ends belong to the range. */
export function parseInteger(range: { readonly from: number; readonly to: number }): Parse<number> {
  return (text) => {
    const value = /^\d{1,15}$/.test(text) ? Number(text) : Number.NaN
    return value >= range.from && value <= range.to
      ? { value }
      : fault(`a whole number from ${range.from} to ${range.to}`)
  }
}

/** A week, within the 24 days that timers hold. */
const LONGEST_SECONDS = 7 * 24 * 3600

/** Seconds above 0; the value is in milliseconds. */
export const parseSeconds: Parse<number> = (text) => {
  const value = /^\d{1,9}(?:\.\d{1,3})?$/.test(text) ? Math.round(Number(text) * 1000) : 0
  return value > 0 && value <= LONGEST_SECONDS * 1000
    ? { value }
    : fault(`a number of seconds above 0 and up to ${LONGEST_SECONDS}, with at most 3 decimals`)
}

/** Whole seconds; the value is in milliseconds. */
export const parseWholeSeconds: Parse<number> = (text) => {
  const value = /^\d{1,9}$/.test(text) ? Number(text) : 0
  return value > 0 && value <= LONGEST_SECONDS
    ? { value: value * 1000 }
    : fault(`a whole number of seconds from 1 to ${LONGEST_SECONDS}`)
}

/** Percent from 0 to 100 as parts of {@link DEVIATION_SCALE}, without floating-point numbers. */
export const parsePercent: Parse<bigint> = (text) => {
  const [, whole, decimals = ''] = /^(\d{1,3})(?:\.(\d{1,7}))?$/.exec(text) ?? []
  const value = whole === undefined ? -1n : BigInt(`${whole}${decimals.padEnd(7, '0')}`)
  return value >= 0n && value <= DEVIATION_SCALE
    ? { value }
    : fault('a percentage from 0 to 100, with at most 7 decimals and no sign')
}

export function parseOneOf<const T extends string>(choices: readonly T[]): Parse<T> {
  return (text) => {
    const value = choices.find((choice) => choice === text.toLowerCase())
    return value === undefined ? fault(`one of ${choices.join(', ')}`, nearest(text, choices)) : { value }
  }
}

export const parseName: Parse<string> = (value) =>
  isName(value) ? { value } : fault('1 to 64 letters, digits, dots, underscores and hyphens, a letter or digit first')

const parseExchanges = parseList<string>((item) => {
  if (item === UNISWAP.source)
    return fault(`${item} alone, or only exchanges: nobody could compute a median of both again`)
  return isExchange(item)
    ? { value: item }
    : fault(`one of ${EXCHANGE_NAMES.join(', ')}`, nearest(item, EXCHANGE_NAMES))
})

/** One name of any kind, or several exchanges. */
export const parseSources: Parse<readonly string[]> = (text) => {
  const parsed = text.includes(',') ? parseExchanges(text) : parseList(parseName)(text)
  const isTooLong = 'value' in parsed && !isName(signedSource(parsed.value))
  return isTooLong ? fault('names that have at most 64 characters together, with a point between them') : parsed
}

const parsePairList = parseList<string>((value) =>
  isPair(value)
    ? { value }
    : fault('BASE-QUOTE in capital letters, as ETH-USD', value.toUpperCase().replace(/[/_:]/, '-')),
)

export const parsePairs: Parse<readonly string[]> = (text) => {
  const parsed = parsePairList(text)
  const isTooLong = 'value' in parsed && parsed.value.length > PAIRS_LIMIT
  return isTooLong ? fault(`at most ${PAIRS_LIMIT} pairs`) : parsed
}

/** The beginning of a path up to the last part with something that a shell would have replaced. */
const UNREPLACED = /^(?:.*(?:\$\w|\$\{|%\w+%|\s#\s|["'“”]$)|[~"'“”„])[^\\/]*/s

/** The path of a directory, which may be missing. */
export const parsePath: Parse<string> = (value, files = systemFiles) => {
  const [part] = UNREPLACED.exec(value) ?? []
  const file = part === undefined ? undefined : files.read(part)
  return file === undefined || 'text' in file || file.reason !== NO_SUCH_FILE
    ? { value }
    : fault('a path without quotes, comments, or variables other than ~ or $HOME at its beginning')
}

/** The path of a file that can be read. */
export const parseFile: Parse<string> = (value, files = systemFiles) => {
  const file = files.read(value)
  return 'text' in file || file.partly !== undefined ? { value } : fault(`a file that can be read (${file.reason})`)
}

const parseDays = parseInteger({ from: 1, to: 36_500 })

/** How far back history goes, in milliseconds: 0 is none, Infinity all. */
export const parseHistory: Parse<number> = (text) => {
  if (text.toLowerCase() === 'off') return { value: 0 }
  if (text.toLowerCase() === 'all') return { value: Infinity }
  const days = parseDays(text)
  return 'value' in days
    ? { value: days.value * 24 * 3_600_000 }
    : fault('off, all, or a whole number of days from 1 to 36500')
}
