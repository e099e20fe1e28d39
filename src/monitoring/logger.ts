import type { Writable } from 'node:stream'
import { waitAtMost } from '../lib/async.ts'
import type { Clock } from '../lib/clock.ts'
import type { LogFields, LogFormat, Logger, LogLevel } from '../lib/logger.ts'
import { REDACTED, redactUrls } from '../lib/secret-value.ts'
import { escapeInvisibleInJson } from '../lib/text.ts'
import { type FormatOptions, type LogRecord, formatRecord } from './log-format.ts'

/** Text has no colours by default. */
export interface LoggerOptions extends Partial<FormatOptions> {
  /** The lowest level to write. */
  readonly level: LogLevel
  /** `auto`: text on a terminal and JSON otherwise. */
  readonly format: LogFormat
}

export interface FlushableLogger extends Logger {
  /** Writes lines of another process as they are. */
  print(text: string): void
  /** Resolves when all lines have left the process, or after two seconds. To be called before an exit. */
  flush(): Promise<void>
}

const LEVELS: readonly LogLevel[] = ['debug', 'info', 'warn', 'error']
/** Bytes that may wait for a slow reader, some ten thousand lines. */
const MAX_BUFFERED_BYTES = 4 * 1024 * 1024
const FLUSH_TIMEOUT_MS = 2_000

/**
 * The log of a process, without secrets. A logger never throws and never waits: lines that a slow reader does not take are
 * dropped and counted. Stacks of errors are written at the level debug only.
 */
export function createLogger(
  { stream, clock }: { readonly stream: Writable; readonly clock: Clock },
  { level, format, colour = false, prefix }: LoggerOptions,
): FlushableLogger {
  const isText = format === 'text' || (format === 'auto' && 'isTTY' in stream && stream.isTTY === true)
  let isClosed = false
  let dropped = 0
  stream.on('error', () => {
    isClosed = true
  })
  const print = (text: string): void => {
    if (isClosed || stream.destroyed || stream.writableEnded) return
    if (stream.writableLength > MAX_BUFFERED_BYTES) dropped++
    else stream.write(text)
  }
  const write = (record: LogRecord): void =>
    print(`${isText ? formatRecord(record, { colour, prefix }) : escapeInvisibleInJson(JSON.stringify(record))}\n`)
  const createPart = (part?: string): Logger => {
    const log =
      (at: LogLevel) =>
      (message: string, facts: LogFields = {}): void => {
        if (LEVELS.indexOf(at) < LEVELS.indexOf(level)) return
        write({
          level: at,
          time: new Date(clock.now().wallMs).toISOString(),
          ...(part !== undefined && { part }),
          ...serializeFields(facts, level === 'debug'),
          msg: redactUrls(message),
        })
      }
    return { debug: log('debug'), info: log('info'), warn: log('warn'), error: log('error'), child: createPart }
  }
  stream.on('drain', () => {
    const lines = dropped
    dropped = 0
    if (lines > 0) createPart('log').warn(`${lines} log lines were dropped: the reader of this log is too slow`)
  })
  return {
    ...createPart(),
    print,
    async flush() {
      if (isClosed || stream.destroyed || stream.writableLength === 0) return
      const { promise, resolve } = Promise.withResolvers<void>()
      stream.write('', () => resolve())
      stream.once('close', resolve)
      await waitAtMost(clock, FLUSH_TIMEOUT_MS, promise)
    },
  }
}

const SECRET_NAME = /password(?!_?file)|passphrase|private_?key|secret|network_?key|mnemonic/i
const MAX_DEPTH = 4
const MAX_LOGGED_BYTES = 128

/** Facts as JSON can hold them, without secrets, and without the names that a line has itself. */
function serializeFields(facts: LogFields, withStacks: boolean): Record<string, unknown> {
  try {
    const plain = serializeValue({ ...facts }, withStacks, 0) as Record<string, unknown>
    return Object.fromEntries(
      Object.entries(plain).map(([name, value]) => [/^(?:level|time|part|msg)$/.test(name) ? `${name}_` : name, value]),
    )
  } catch (error) {
    return { facts: `not printable: ${String(error)}` }
  }
}

function serializeValue(value: unknown, withStacks: boolean, depth: number): unknown {
  const inner = (each: unknown): unknown => serializeValue(each, withStacks, depth + 1)
  if (typeof value === 'string') return redactUrls(value)
  if (typeof value === 'number') return Number.isFinite(value) ? value : String(value)
  if (typeof value === 'bigint' || typeof value === 'symbol') return String(value)
  if (typeof value === 'function') return '[function]'
  if (typeof value !== 'object' || value === null) return value
  if (depth > MAX_DEPTH) return '…'
  if (value instanceof Error) {
    return {
      message: redactUrls(value.message === '' ? value.name : value.message),
      ...('code' in value && { code: inner(value.code) }),
      ...(value.cause !== undefined && { cause: inner(value.cause) }),
      ...(value instanceof AggregateError && { errors: inner(value.errors) }),
      ...(withStacks && value.stack !== undefined && { stack: redactUrls(value.stack) }),
    }
  }
  if (value instanceof Uint8Array) {
    const hex = Buffer.from(value.subarray(0, MAX_LOGGED_BYTES)).toString('hex')
    return `0x${hex}${value.length > MAX_LOGGED_BYTES ? `… (${value.length} bytes)` : ''}`
  }
  if (value instanceof Map) return inner(Object.fromEntries(value))
  if (value instanceof Set || Array.isArray(value)) return Array.from(value, inner)
  if ('toJSON' in value && typeof value.toJSON === 'function') return inner(value.toJSON())
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [name, SECRET_NAME.test(name) ? REDACTED : inner(each)]),
  )
}
