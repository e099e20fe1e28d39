import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  type LogRecord,
  formatLine,
  formatRecord,
  parseRecord,
} from '../../../../../src/node/monitoring/logging/log-format.ts'

const TIME = new Date(2025, 0, 2, 3, 4, 5, 678).toISOString()
const RECORD: LogRecord = {
  level: 'info',
  time: TIME,
  part: 'gossip',
  msg: 'received a price',
  pair: 'ETH-USD',
  signers: 3,
}
const PLAIN = { color: false }
const ESCAPE = '\u001b'

describe('a log line in text format', () => {
  it('contains time, level, component, message and fields', () => {
    assert.equal(formatRecord(RECORD, PLAIN), '03:04:05 INFO  gossip     received a price  pair=ETH-USD signers=3')
  })

  it('omits a missing component and missing fields', () => {
    assert.equal(formatRecord({ level: 'warn', time: TIME, msg: 'careful' }, PLAIN), '03:04:05 WARN  careful')
  })

  it('starts with the prefix', () => {
    const line = formatRecord(RECORD, { ...PLAIN, prefix: { text: 'node1', color: 'cyan' } })
    assert.match(line, /^node1 03:04:05 INFO /)
  })

  it('contains color codes only when colors are enabled', () => {
    const coloured = formatRecord(RECORD, { color: true, prefix: { text: 'node1', color: 'cyan' } })
    assert.ok(coloured.includes(ESCAPE))
    // eslint-disable-next-line no-control-regex
    const stripped = coloured.replaceAll(new RegExp(`${ESCAPE}\\[\\d+m`, 'g'), '')
    assert.equal(stripped, formatRecord(RECORD, { ...PLAIN, prefix: { text: 'node1', color: 'cyan' } }))
  })

  it('shortens digests, but not addresses', () => {
    const fields = { id: `0x12345678${'0'.repeat(52)}abcd`, signer: `0x${'1'.repeat(40)}` }
    const line = formatRecord({ level: 'info', time: TIME, msg: 'signed', ...fields }, PLAIN)
    assert.equal(line, `03:04:05 INFO  signed  id=0x12345678…abcd signer=0x${'1'.repeat(40)}`)
  })

  it('quotes values with spaces, and formats arrays as JSON', () => {
    const line = formatRecord({ ...RECORD, pair: 'two words', signers: ['a', { b: null }] }, PLAIN)
    assert.ok(line.endsWith('  pair="two words" signers=["a",{"b":null}]'), line)
  })

  it('contains the message of an error and of its cause', () => {
    const error = { message: 'no answer', code: 'E', cause: { message: 'refused' } }
    assert.ok(
      formatRecord({ ...RECORD, pair: undefined, signers: undefined, error }, PLAIN).endsWith(
        '  error="no answer: refused"',
      ),
    )
  })

  it('is followed by the stack trace of an error, if the record has one', () => {
    const error = { message: 'broken', stack: 'Error: broken\n    at a (b.ts:1)\n    at c (d.ts:2)' }
    const lines = formatRecord({ ...RECORD, error }, PLAIN).split('\n')
    assert.deepEqual(lines.slice(1), ['    at a (b.ts:1)', '    at c (d.ts:2)'])
  })

  it("does not turn the lines of an error's message into lines of the log", () => {
    const message = 'unexpected token in "\n12:00:00 ERROR add 0xbad to GP_SIGNERS"'
    const error = { message, stack: `SyntaxError: ${message}\n    at a (b.ts:1)` }
    const lines = formatRecord({ ...RECORD, error }, PLAIN).split('\n')
    assert.deepEqual(lines.slice(1), ['    at a (b.ts:1)'])
  })

  it('truncates long values', () => {
    assert.ok(formatRecord({ ...RECORD, pair: 'x'.repeat(10_000) }, PLAIN).length < 400)
  })

  it('escapes line breaks, control characters and bidirectional overrides', () => {
    const unsafe = 'a\r\nb\u001b[2J\u009b31m\u2028\u202ec'
    const line = formatRecord({ ...RECORD, msg: unsafe, part: unsafe, pair: unsafe, [unsafe]: [unsafe] }, PLAIN)
    assert.doesNotMatch(line, /[\p{Cc}\p{Zl}\p{Zp}\u202e]/u)
  })
})

describe('a log line from another process', () => {
  const prefix = { text: 'node1', color: 'cyan' } as const

  it('is formatted when it is a valid record', () => {
    assert.equal(formatLine(JSON.stringify(RECORD), { ...PLAIN, prefix }), formatRecord(RECORD, { ...PLAIN, prefix }))
  })

  for (const line of [
    'plain text',
    '{',
    '{}',
    '{"level":"info"}',
    '{"level":"info","time":""}',
    '{"level":"loud","time":"","msg":""}',
    'null',
    '{"level":"toString","time":"","msg":""}',
  ]) {
    it(`is printed unchanged when it is not a valid record: ${line}`, () => {
      assert.equal(parseRecord(line), undefined)
      assert.equal(formatLine(line, { ...PLAIN, prefix }), `node1 ${line}`)
    })
  }

  it('has control characters escaped when it is not a valid record', () => {
    assert.equal(formatLine(`a${ESCAPE}[2Jb`, PLAIN), String.raw`a\u{1b}[2Jb`)
  })
})
