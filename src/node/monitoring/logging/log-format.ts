import pc from 'picocolors'
import * as v from 'valibot'
import type { LogLevel } from '../../../lib/logger.ts'
import { tryParseJson, escapeUnprintable } from '../../../lib/text.ts'

/** One line of the JSON log. */
export interface LogRecord {
  readonly level: LogLevel
  /** An ISO 8601 timestamp in UTC. */
  readonly time: string
  /** The name of the component that logged the line. */
  readonly part?: string
  readonly msg: string
  readonly [field: string]: unknown
}

const LogRecordSchema = v.looseObject({
  level: v.picklist(['debug', 'info', 'warn', 'error']),
  time: v.string(),
  part: v.exactOptional(v.string()),
  msg: v.string(),
})

export const PREFIX_COLORS = ['cyan', 'magenta', 'green', 'blue', 'yellow', 'white'] as const

export interface FormatOptions {
  /** Whether to use ANSI color codes. */
  readonly color: boolean
  /** A label at the start of each line, which identifies the process when several share a terminal. */
  readonly prefix?: { readonly text: string; readonly color: (typeof PREFIX_COLORS)[number] } | undefined
}

const LEVEL_COLORS = { debug: 'gray', info: 'cyan', warn: 'yellow', error: 'red' } as const
const LEVEL_WIDTH = 5
const COMPONENT_WIDTH = 10
const MAX_FIELD_LENGTH = 200

/** Matches a field value that is unambiguous without quotes. */
const BARE_VALUE = /^[\p{L}\p{N}_.,:;/@%+*#()[\]<>|~^&?!$'…-]+$/u
const HASH = /^0x[0-9a-f]{64}$/

/**
 * Formats a record as text, in the form `HH:MM:SS LEVEL component  message  key=value …` with the local time. If a field contains
 * an error with a stack trace, the trace follows on separate lines. Control characters are escaped.
 */
export function formatRecord(record: LogRecord, options: FormatOptions): string {
  const colors = pc.createColors(options.color)
  const { level, time, part: component, msg, ...fields } = record
  const colorLevel = colors[LEVEL_COLORS[level]]

  const columns = [colors.dim(formatTimeOfDay(time)), colorLevel(level.toUpperCase().padEnd(LEVEL_WIDTH))]
  if (component !== undefined) columns.push(colors.dim(escapeUnprintable(component).padEnd(COMPONENT_WIDTH)))
  const message = escapeUnprintable(msg)
  columns.push(level === 'warn' || level === 'error' ? colorLevel(message) : message)
  let line = formatPrefix(options) + columns.join(' ')

  const entries = Object.entries(fields).filter(([, value]) => value !== undefined)
  const formattedFields = entries.map(([name, value]) => ` ${escapeUnprintable(name)}=${formatFieldValue(value)}`)
  if (formattedFields.length > 0) line += ` ${colors.dim(formattedFields.join(''))}`

  for (const frame of entries.flatMap(([, value]) => getStackFrames(value))) {
    line += `\n    ${colors.dim(escapeUnprintable(frame))}`
  }
  return line
}

/** Parses a line of the JSON log. Returns undefined if the line is anything else. */
export function parseRecord(line: string): LogRecord | undefined {
  if (!line.startsWith('{')) return undefined
  const json = tryParseJson(line)
  return v.is(LogRecordSchema, json) ? json : undefined
}

/** Formats a line of another process's output, whether or not it is a log record. */
export function formatLine(line: string, options: FormatOptions): string {
  const record = parseRecord(line)
  if (record !== undefined) return formatRecord(record, options)
  return formatPrefix(options) + escapeUnprintable(line)
}

function formatPrefix({ color, prefix }: FormatOptions): string {
  if (prefix === undefined) return ''
  const colorPrefix = pc.createColors(color)[prefix.color]
  return `${colorPrefix(prefix.text)} `
}

function formatTimeOfDay(isoTime: string): string {
  if (Number.isNaN(Date.parse(isoTime))) return '--:--:--'
  return new Date(isoTime).toTimeString().slice(0, 8)
}

/** An error as the logger serializes it. */
interface SerializedError {
  readonly message: string
  readonly cause?: unknown
  readonly stack?: unknown
}

function isSerializedError(value: unknown): value is SerializedError {
  return typeof value === 'object' && value !== null && 'message' in value && typeof value.message === 'string'
}

function formatFieldValue(value: unknown): string {
  if (typeof value === 'string') return quoteIfNeeded(shorten(value))
  if (isSerializedError(value)) return quoteIfNeeded(shorten(formatErrorChain(value)))
  return escapeUnprintable(shorten(JSON.stringify(value)))
}

function quoteIfNeeded(text: string): string {
  return BARE_VALUE.test(text) ? text : escapeUnprintable(JSON.stringify(text))
}

/** Joins the message of an error with the messages of its causes. */
function formatErrorChain({ message, cause }: SerializedError): string {
  return isSerializedError(cause) ? `${message}: ${formatErrorChain(cause)}` : message
}

function shorten(text: string): string {
  // People compare hashes by their first and last digits.
  if (HASH.test(text)) return `${text.slice(0, 10)}…${text.slice(-4)}`
  return text.length > MAX_FIELD_LENGTH ? `${text.slice(0, MAX_FIELD_LENGTH)}…` : text
}

function getStackFrames(value: unknown): readonly string[] {
  if (!isSerializedError(value) || typeof value.stack !== 'string') return []
  // A stack trace starts with the message, which can contain a peer's text. Its lines must not become lines of the log.
  const frames = value.stack.split('\n').slice(value.message.split('\n').length)
  const causeFrames = getStackFrames(value.cause)
  const causeLines = causeFrames.length === 0 ? [] : ['caused by:', ...causeFrames]
  return [...frames.map((frame) => frame.trim()), ...causeLines]
}
