import assert from 'node:assert/strict'
import { it } from 'node:test'
import { encodeUtf8 } from '../../../src/lib/text.ts'
import * as fc from '../../helpers/fast-check.ts'

it('strings are encoded in UTF-8 exactly as by TextEncoder, including lone surrogates', async () => {
  const ranges = [0x80, 0x900, 0x1_0000, 0x11_0000].map((end) => fc.nat(end - 1))
  const text = fc.array(fc.oneof(...ranges)).map((codes) => String.fromCodePoint(...codes))
  const encoder = new TextEncoder()
  await fc.assert(fc.property(text, (value) => Buffer.compare(encodeUtf8(value), encoder.encode(value)) === 0))
  assert.deepEqual(encodeUtf8('a\ud800'), encoder.encode('a\ud800'))
})
