import pc from 'picocolors'
import type { LogLevel } from '../lib/logger.ts'
import { tryParseJson, escapeUnprintable } from '../lib/text.ts'

/** A line of the JSON log. */
export interface LogRecord {
  readonly level: LogLevel
  /** ISO 8601, UTC. */
  readonly time: string
  /** The part of the program that logs. */
  readonly part?: string
  readonly msg: string
  readonly [fact: string]: unknown
}

export const PREFIX_COLORS = ['cyan', 'magenta', 'green', 'blue', 'yellow', 'white'] as const

export interface FormatOptions {
  /** Whether to use escape sequences for colour. */
  readonly colour: boolean
  /** Names the process of the line. */
  readonly prefix?: { readonly text: string; readonly colour: (typeof PREFIX_COLORS)[number] } | undefined
}

const LEVEL_COLORS = { debug: 'gray', info: 'cyan', warn: 'yellow', error: 'red' } as const
const MAX_FIELD_LENGTH = 200

/**
 * Formats a record for people: `HH:MM:SS LEVEL part  message  key=value …`, in local time. The stack of an error, which
 * only the level debug has, follows on lines of its own. Control characters are escaped.
 */
export function formatRecord(record: LogRecord, { colour, prefix }: FormatOptions): string {
  const paint = pc.createColors(colour)
  const { level, time, part, msg, ...facts } = record
  const paintLevel = paint[LEVEL_COLORS[level]]
  const words = [
    ...(prefix === undefined ? [] : [paint[prefix.colour](prefix.text)]),
    paint.dim(Number.isNaN(Date.parse(time)) ? '--:--:--' : new Date(time).toTimeString().slice(0, 8)),
    paintLevel(level.toUpperCase().padEnd(5)),
    ...(part === undefined ? [] : [paint.dim(escapeUnprintable(part).padEnd(10))]),
    level === 'warn' || level === 'error' ? paintLevel(escapeUnprintable(msg)) : escapeUnprintable(msg),
  ]
  const known = Object.entries(facts).filter(([, value]) => value !== undefined)
  const shown = known.map(([name, value]) => ` ${escapeUnprintable(name)}=${formatFieldValue(value)}`)
  const stacks = known.flatMap(([, value]) => getStackFrames(value))
  return [
    words.join(' '),
    shown.length === 0 ? '' : ` ${paint.dim(shown.join(''))}`,
    ...stacks.map((frame) => `\n    ${paint.dim(escapeUnprintable(frame))}`),
  ].join('')
}

/** The record in a line of JSON; undefined when it is something else. */
export function parseRecord(line: string): LogRecord | undefined {
  if (!line.startsWith('{')) return undefined
  const record = (tryParseJson(line) ?? {}) as Partial<LogRecord>
  const { level = '', time, msg, part = '' } = record
  const isRecord =
    [level, time, msg, part].every((text) => typeof text === 'string') && Object.hasOwn(LEVEL_COLORS, level)
  return isRecord ? (record as LogRecord) : undefined
}

/** Formats a line of a process, which may not be a record. */
export function formatLine(line: string, options: FormatOptions): string {
  const record = parseRecord(line)
  if (record !== undefined) return formatRecord(record, options)
  const { colour, prefix } = options
  return `${prefix === undefined ? '' : `${pc.createColors(colour)[prefix.colour](prefix.text)} `}${escapeUnprintable(line)}`
}

/** What the logger makes of an error. */
interface PlainError {
  readonly message: string
  readonly cause?: unknown
  readonly stack?: unknown
}

function isError(value: unknown): value is PlainError {
  return typeof value === 'object' && value !== null && 'message' in value && typeof value.message === 'string'
}

function formatFieldValue(value: unknown): string {
  if (typeof value !== 'string' && !isError(value)) return escapeUnprintable(shorten(JSON.stringify(value)))
  const text = shorten(typeof value === 'string' ? value : formatErrorChain(value))
  return /^[\p{L}\p{N}_.,:;/@%+*#()[\]<>|~^&?!$'…-]+$/u.test(text) ? text : escapeUnprintable(JSON.stringify(text))
}

/** The message of an error and those of its causes. */
function formatErrorChain({ message, cause }: PlainError): string {
  return isError(cause) ? `${message}: ${formatErrorChain(cause)}` : message
}

function shorten(text: string): string {
  // People compare the ends of a digest.
  if (/^0x[0-9a-f]{64}$/.test(text)) return `${text.slice(0, 10)}…${text.slice(-4)}`
  return text.length > MAX_FIELD_LENGTH ? `${text.slice(0, MAX_FIELD_LENGTH)}…` : text
}

function getStackFrames(value: unknown): readonly string[] {
  if (!isError(value) || typeof value.stack !== 'string') return []
  const [, ...frames] = value.stack.split('\n')
  return frames.map((frame) => frame.trim())
}
