import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { InvalidDataError } from '../../../src/lib/errors.ts'
import { decodeJson } from '../../../src/lib/json.ts'
import { splitJsonArray, splitJsonObject } from '../../../src/lib/split-json.ts'

const strings = fc.string({ unit: fc.constantFrom('"', '\\', ',', ':', '[', ']', '{', '}', ' ', '€') })
const values = fc.oneof(fc.jsonValue({ maxDepth: 3 }), strings, fc.array(strings))
const indents = fc.constantFrom('', ' ', '\r\t')

function parseItems(text: string, maxItems = Infinity) {
  return Array.from(splitJsonArray(Buffer.from(text), maxItems), (item) => decodeJson(item))
}

function parseFields(text: string) {
  return Array.from(splitJsonObject(Buffer.from(text)), ([key, value]) => [key, decodeJson(value)])
}

describe('splitting JSON', () => {
  it('finds the same items as JSON.parse', async () => {
    const property = fc.property(fc.array(values), indents, (items, indent) => {
      const text = indent + JSON.stringify(items, undefined, indent) + indent
      assert.deepEqual(parseItems(text), JSON.parse(text))
    })
    await fc.assert(property, { seed: 1 })
  })

  it('finds the same fields as JSON.parse', async () => {
    const property = fc.property(fc.dictionary(strings, values), indents, (object, indent) => {
      const text = JSON.stringify(object, undefined, indent)
      const expected = Object.entries(JSON.parse(text) as object)
      assert.deepEqual(parseFields(text), expected)
    })
    await fc.assert(property, { seed: 1 })
  })

  it('refuses malformed arrays and objects', () => {
    for (const text of ['', '[', '{}', '[1,]', '[,]', '[1 2]', '[[1]', '[1],[2]', '["]', '["\\"]', '[{]]', '{1]']) {
      assert.throws(() => parseItems(text), InvalidDataError, text)
    }
    for (const text of ['[]', '{"a"}', '{"a":}', '{1:2}', '{"a":1,}', '{"a":1:2}', '{"a":1}x']) {
      assert.throws(() => parseFields(text), InvalidDataError, text)
    }
  })

  it('refuses a malformed value that nobody parses', () => {
    for (const text of ['{"a":}', '{"a":[}', '{"a":"}']) {
      assert.throws(() => splitJsonObject(Buffer.from(text)), InvalidDataError, text)
    }
  })

  it('does not parse a key that is not a short string', (t) => {
    const parse = t.mock.method(JSON, 'parse')
    for (const key of ['[{},{}]', `"${'x'.repeat(1_024)}"`]) {
      assert.throws(() => splitJsonObject(Buffer.from(`{${key}:1}`)), InvalidDataError)
    }
    assert.equal(parse.mock.callCount(), 0)
  })

  it('refuses too many items or fields', () => {
    assert.deepEqual(parseItems('[1,2]', 2), [1, 2])
    assert.throws(() => parseItems('[1,2,3]', 2), InvalidDataError)
    assert.throws(() => parseFields(`{${'"a":1,'.repeat(64)}"a":1}`), InvalidDataError)
  })
})
