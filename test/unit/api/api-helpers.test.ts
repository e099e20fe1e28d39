import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getClientKey } from '../../../src/api/server/access-control.ts'
import { formatCsv } from '../../../src/api/formats/csv.ts'
import { EventBuffer } from '../../../src/api/event-stream.ts'
import {
  encodePriceCursor,
  decodePriceCursor,
  decodeRoundCursor,
  encodeRoundCursor,
} from '../../../src/api/routes/list-responses.ts'
import { HttpProblem } from '../../../src/api/problem.ts'
import type { StatementId } from '../../../src/protocol/statement.ts'
import * as fc from '../../helpers/fast-check.ts'
import { round } from '../../helpers/protocol/statements.ts'

describe('getClientKey', () => {
  it('returns the IPv4 address in any notation, or the /64 prefix of an IPv6 address', () => {
    assert.equal(getClientKey('203.0.113.7'), '203.0.113.7')
    assert.equal(getClientKey('::ffff:203.0.113.7'), '203.0.113.7')
    assert.equal(getClientKey('2001:db8:1:2:3:4:5:6'), '2001:db8:1:2::/64')
    assert.equal(getClientKey('2001:db8:1:2::9'), '2001:db8:1:2::/64')
    assert.equal(getClientKey('2001:db8::9'), '2001:db8:0:0::/64')
    assert.equal(getClientKey('fe80::1%eth0'), 'fe80:0:0:0::/64')
    assert.equal(getClientKey('::1'), '0:0:0:0::/64')
    assert.equal(getClientKey(undefined), 'unknown')
  })
})

describe('formatCsv', () => {
  it('quotes fields as in RFC 4180, and escapes text that a spreadsheet would treat as a formula', () => {
    const texts = ['3021.455', 'a,b', 'a "b"', 'a\r\nb', '=1+1', '+1', '-1', '@a', '\t=1', '=HYPERLINK("a","b")']
    const lines = texts.map((text) => formatCsv(['text'], [{ text }], { hasHeader: false }))
    assert.deepEqual(
      lines.map((line) => line.replace(/\r\n$/, '')),
      [
        '3021.455',
        '"a,b"',
        '"a ""b"""',
        '"a\r\nb"',
        "'=1+1",
        "'+1",
        "'-1",
        "'@a",
        "'\t=1",
        `"'=HYPERLINK(""a"",""b"")"`,
      ],
    )
  })
})

describe('a cursor', () => {
  const id = fc.uint8Array({ minLength: 32, maxLength: 32 }).map((bytes) => `0x${Buffer.from(bytes).toString('hex')}`)

  it('decodes to the encoded position', async () => {
    await fc.assert(
      fc.property(fc.nat(), id, (observedAt, text) => {
        const mark = { observedAt, id: text as StatementId }
        assert.deepEqual(decodePriceCursor(encodePriceCursor(mark)), mark)
      }),
    )
    const mark = { round: round(3), pair: 'ETH-USD' }
    assert.deepEqual(decodeRoundCursor(encodeRoundCursor(mark)), mark)
  })

  it('is rejected with an HttpProblem when it is invalid', async () => {
    const readers = [decodePriceCursor, decodeRoundCursor]
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.string(),
          fc.json().map((text) => Buffer.from(text).toString('base64url')),
        ),
        (text) => {
          for (const read of readers) assert.throws(() => read(text), HttpProblem)
        },
      ),
    )
  })
})

describe('the event history', () => {
  it('keeps the newest events by number, and can resume after any of them', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 20 }), fc.nat({ max: 60 }), (limit, count) => {
        const history = new EventBuffer('b', limit)
        for (let number = 1; number <= count; number++) history.add('peer', { number })
        assert.equal(history.lastNumber, count)
        for (let number = 0; number <= count + 1; number++) {
          const isKept = number >= 1 && number <= count && number > count - limit
          const text = `id: b-${number}\nevent: peer\ndata: {"number":${number}}\n\n`
          assert.equal(history.get(number)?.text, isKept ? text : undefined)
          const canResume = number <= count && number >= count - limit
          assert.equal(history.findNumberAfter(`b-${number}`), canResume ? number + 1 : undefined)
        }
        assert.equal(history.findNumberAfter(`c-${count}`), undefined)
      }),
    )
  })
})
