import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../src/lib/errors.ts'
import { assertCheapToParse } from '../../../src/lib/json-limits.ts'

const UNLIMITED = { bytes: Infinity, containers: Infinity, values: Infinity }
const LONG_STRING = 'x'.repeat(16_384)

function assertCounts(text: string, values: number): void {
  assertCheapToParse(text, { ...UNLIMITED, values })
  assert.throws(() => assertCheapToParse(text, { ...UNLIMITED, values: values - 1 }), InvalidDataError)
}

describe('assertCheapToParse', () => {
  it('counts values of every kind, but not keys', () => {
    assertCounts('{"a": ["x", {"b": "y"}], "c": [1, 2.5, true, null]}', 10)
  })

  it('also counts objects and arrays by themselves', () => {
    assertCheapToParse('[{}, [], "x", 1]', { ...UNLIMITED, containers: 3 })
    assert.throws(() => assertCheapToParse('[{}, [], []]', { ...UNLIMITED, containers: 3 }), InvalidDataError)
  })

  it('ignores what strings contain', () => {
    assertCounts(JSON.stringify(['{[,:]}', '"{', '\\', '}']), 5)
  })

  it('accepts any number of objects with the same keys', () => {
    const rounds = Array.from({ length: 5_000 }, (_, round) => ({ pair: 'ETH-USD', round, ids: ['id'] }))
    assertCheapToParse(JSON.stringify(rounds), UNLIMITED)
  })

  const costly: Readonly<Record<string, string>> = {
    'many different keys': JSON.stringify(Array.from({ length: 3_000 }, (_, index) => ({ [`key ${index}`]: 0 }))),
    'few keys in many orders': JSON.stringify(
      Array.from({ length: 3_600 }, (_, index) => ({ [`a${index % 60}`]: 0, [`b${Math.floor(index / 60)}`]: 0 })),
    ),
    'a long key': JSON.stringify({ [LONG_STRING]: 0 }),
    'a long string': JSON.stringify([LONG_STRING]),
    'deep nesting': '['.repeat(33) + ']'.repeat(33),
  }
  for (const [name, text] of Object.entries(costly)) {
    it(`refuses ${name}`, () => assert.throws(() => assertCheapToParse(text, UNLIMITED), InvalidDataError))
  }
})
