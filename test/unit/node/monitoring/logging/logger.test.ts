import assert from 'node:assert/strict'
import { PassThrough, Writable } from 'node:stream'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../../src/lib/errors.ts'
import type { LogFields } from '../../../../../src/lib/logger.ts'
import { SecretValue } from '../../../../../src/lib/secrets/secret-value.ts'
import { type LoggerOptions, createLogger } from '../../../../../src/node/monitoring/logging/logger.ts'
import { VERSION } from '../../../../../src/version.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'

function createTestLogger(options: Partial<LoggerOptions> = {}) {
  // Without an encoding, Node.js 26 would return only one chunk per read.
  const stream = new PassThrough({ encoding: 'utf8' })
  const logger = createLogger({ stream, clock: new ManualClock() }, { level: 'info', format: 'json', ...options })
  const readText = (): string => String(stream.read() ?? '')
  const readRecords = (): Record<string, unknown>[] =>
    readText()
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as Record<string, unknown>)
  return { logger, stream, readText, readRecords }
}

/** Creates a stream that accepts the next chunk only after `take` is called. */
function createStalledStream() {
  const taken: string[] = []
  let done: (() => void) | undefined
  const stream = new Writable({
    highWaterMark: 10,
    write(chunk: Buffer, _encoding, callback) {
      taken.push(String(chunk))
      done = callback
    },
  })
  const take = (): void => done?.()
  return { stream, taken, take }
}

describe('a log record', () => {
  it('in JSON contains level, time, component, message and fields', () => {
    const { logger, readRecords } = createTestLogger()
    logger.child('gossip').info('received a price', { pair: 'ETH-USD', round: 7 })
    assert.deepEqual(readRecords(), [
      {
        level: 'info',
        time: '2025-01-01T00:00:00.000Z',
        part: 'gossip',
        msg: 'received a price',
        pair: 'ETH-USD',
        round: 7,
      },
    ])
  })

  it('contains only the name of the innermost component', () => {
    const { logger, readText } = createTestLogger()
    logger.child('gossip').child('inbox').warn('x')
    assert.equal(readText().match(/"part"/g)?.length, 1)
  })

  it('is written only at or above the configured level', () => {
    const { logger, readRecords } = createTestLogger({ level: 'warn' })
    logger.debug('a')
    logger.info('b')
    logger.warn('c')
    logger.error('d')
    assert.deepEqual(
      readRecords().map(({ msg }) => msg),
      ['c', 'd'],
    )
  })

  it('is text on a terminal and JSON otherwise when the format is auto', () => {
    const piped = createTestLogger({ format: 'auto' })
    piped.logger.info('x')
    assert.match(piped.readText(), /^\{/)
    const stream = Object.assign(new PassThrough(), { isTTY: true })
    createLogger({ stream, clock: new ManualClock() }, { level: 'info', format: 'auto' }).info('x', { rows: 1 })
    assert.match(String(stream.read()), /^\d\d:\d\d:\d\d INFO {2}x {2}rows=1\n$/)
  })

  it('is written even if JSON does not support what was thrown', () => {
    const { logger, readRecords } = createTestLogger()
    const circular: Record<string, unknown> = { big: 10n, bytes: Uint8Array.of(1, 255) }
    circular['self'] = circular
    const throwing = {
      get broken(): never {
        throw new Error('no')
      },
    }
    logger.info('one', { error: circular })
    logger.info('two', { error: throwing })
    const [one, two] = readRecords()
    assert.match(JSON.stringify(one), /big.*10.*\[2 bytes\]/)
    assert.equal(two?.['msg'], 'two')
  })

  it('contains message, code and causes of an error, and its stack trace only at level debug', () => {
    const error = Object.assign(new Error('outer', { cause: new Error('inner') }), { code: 'E' })
    const quiet = createTestLogger()
    quiet.logger.error('x', { error })
    assert.deepEqual(quiet.readRecords()[0]?.['error'], { message: 'outer', code: 'E', cause: { message: 'inner' } })
    const verbose = createTestLogger({ level: 'debug' })
    verbose.logger.error('x', { error })
    assert.match(verbose.readText(), /logger\.test\.ts/)
  })

  it('accepts only known fields, each with its one type', () => {
    const { logger, readRecords } = createTestLogger()
    // @ts-expect-error This field is a number.
    logger.debug('x', { signers: ['0x01'] })
    // @ts-expect-error This field has no declared type.
    logger.debug('x', { undeclared: 1 })
    logger.info('x', { signers: 1, seconds: Infinity })
    assert.equal(readRecords()[0]?.['seconds'], null)
  })

  it('gives an error the same shape, whatever was thrown', () => {
    const { logger, readRecords } = createTestLogger({ level: 'debug' })
    logger.warn('x', { error: 'refused' })
    assert.deepEqual(readRecords()[0]?.['error'], { message: 'refused' })

    const error = new AggregateError([7], 'outer', { cause: { password: 'hunter2' } })
    logger.warn('x', { error: Object.assign(error, { code: 23, stack: undefined }) })
    assert.deepEqual(readRecords()[0]?.['error'], {
      message: 'outer',
      code: '23',
      cause: { message: '{"password":"[redacted]"}' },
      errors: [{ message: '7' }],
    })
  })

  it('contains the version and the stack traces of a bug, at any level', () => {
    const { logger, readRecords } = createTestLogger({ level: 'error' })
    logger.bug('x', { error: new Error('outer', { cause: new Error('inner') }) })
    logger.error('x', { error: new Error('outer', { cause: new TypeError('x is not a function') }) })
    const records = readRecords()
    assert.equal(records.length, 2)
    for (const { level, version, error } of records) {
      assert.deepEqual([level, version], ['error', VERSION])
      assert.match((error as { cause: { stack: string } }).cause.stack, /logger\.test\.ts/)
    }
  })

  it('stays one line for an expected failure, even if it is a TypeError', () => {
    const { logger, readText } = createTestLogger({ format: 'text' })
    const errors = [
      new TypeError('fetch failed', { cause: new Error('refused') }),
      Object.assign(new TypeError('Invalid URL'), { code: 'ERR_INVALID_URL' }),
      new InvalidDataError('malformed', { cause: new TypeError('x is undefined') }),
    ]
    for (const error of errors) logger.error('x', { error })
    assert.equal(readText().trimEnd().split('\n').length, errors.length)
  })

  it("shows the stack trace of a bug's cause as text", () => {
    const { logger, readText } = createTestLogger({ format: 'text' })
    const cause = Object.assign(new Error('inner'), { stack: 'Error: inner\n    at deep (a.ts:1:2)' })
    logger.bug('x', { error: new Error('outer', { cause }) })
    assert.match(readText(), /logger\.test\.ts.*\n    at deep \(a\.ts:1:2\)\n$/s)
  })

  it('contains no secrets', () => {
    const { logger, readText } = createTestLogger()
    const url = 'postgres://user:hunter2@host/db'
    logger.error(`cannot reach ${url}`, {
      url,
      password: 'hunter2',
      privateKey: 'hunter2',
      deep: { networkKey: 'hunter2', list: [url], PASSWORD: 'hunter2' },
      wrapped: new SecretValue('hunter2'),
      error: new Error(`refused by ${url}`, { cause: new Error(url) }),
    } as LogFields)
    const line = readText()
    assert.ok(!line.includes('hunter2'), line)
    assert.ok(line.includes('postgres://user:[redacted]@host/db'), line)
  })
})

describe('a logger with a troubled output stream', () => {
  it('drops lines if the stream is slow, and logs how many it dropped', async () => {
    const { stream, taken, take } = createStalledStream()
    const logger = createLogger({ stream, clock: new ManualClock() }, { level: 'info', format: 'json' })
    for (let line = 0; line < 10; line++) logger.info(`line ${line} ${'x'.repeat(2 ** 20)}`)
    for (let line = 0; line < 9; line++) {
      take()
      await new Promise(setImmediate)
    }
    const messages = taken.map((line) => (JSON.parse(line) as { readonly msg: string }).msg)
    const kept = messages.filter((message) => message.startsWith('line'))
    assert.ok(kept.length < 10)
    const dropped = `${10 - kept.length} log lines were dropped: the reader of this log is too slow`
    assert.deepEqual(messages, [...kept, dropped])
  })

  it('does not throw if the stream is closed', async () => {
    const stream = new Writable({
      write: (_chunk, _encoding, callback) => callback(Object.assign(new Error('EPIPE'), { code: 'EPIPE' })),
    })
    const logger = createLogger({ stream, clock: new ManualClock() }, { level: 'info', format: 'json' })
    logger.info('one')
    await new Promise(setImmediate)
    logger.info('two')
    await logger.flush()
  })

  it('continues on a new line after its file was full, and reports the gap once', () => {
    const { logger, stream, readText } = createTestLogger()
    // Standard output stays writable after an error.
    stream.emit('error', Object.assign(new Error('no space left'), { code: 'ENOSPC' }))
    logger.info('one')
    logger.info('two')
    assert.match(readText(), /^\n.*"warn".*ENOSPC.*\n.*"one".*\n.*"two".*\n$/)
  })

  it('waits at most two seconds in flush if the stream is blocked', async () => {
    const { stream } = createStalledStream()
    const clock = new ManualClock()
    const logger = createLogger({ stream, clock }, { level: 'info', format: 'json' })
    logger.info('one')
    const flushed = logger.flush()
    await clock.advance(2_000)
    await flushed
  })

  it('writes all lines before flush resolves if the stream is working', async () => {
    const { stream, taken, take } = createStalledStream()
    const logger = createLogger({ stream, clock: new ManualClock() }, { level: 'info', format: 'json' })
    logger.info('one')
    logger.info('two')
    let flushed = false
    const flushing = logger.flush().then(() => (flushed = true))
    for (const isFlushed of [false, false, true]) {
      take()
      await new Promise(setImmediate)
      assert.equal(flushed, isFlushed)
    }
    await flushing
    assert.equal(taken.filter((line) => line !== '').length, 2)
  })
})
