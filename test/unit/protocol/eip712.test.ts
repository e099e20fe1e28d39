import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { hashStruct } from 'viem'
import { Struct } from '../../../src/protocol/eip712.ts'
import { toHex } from '../../../src/protocol/hex.ts'

const SAMPLE = new Struct('Sample', {
  Sample: 'uint16 small, uint256 large, int64 signed, bool flag, string text, address owner, Item[] items',
  Item: 'bytes1 tag',
})
const VALID = {
  small: 3,
  large: 1n,
  signed: 0,
  flag: true,
  text: 'ETH-USD',
  owner: `0x${'11'.repeat(20)}`,
  items: [{ tag: '0x01' }],
} as const

describe('hashing typed data', () => {
  it('agrees with viem at both ends of each type', () => {
    const changes = [
      { small: 0, large: 0n, signed: -(2n ** 63n), flag: false, text: '', items: [] },
      { small: 65_535, large: 2n ** 256n - 1n, signed: 2n ** 63n - 1n, text: '😀' },
      { signed: -250 },
    ]
    for (const change of changes) {
      const data = { ...VALID, ...change }
      const types: Record<string, readonly { name: string; type: string }[]> = SAMPLE.types
      assert.equal(toHex(SAMPLE.hash(data)), hashStruct({ data, primaryType: 'Sample', types }))
    }
  })

  it('refuses a value that is outside its type', () => {
    const invalidValues = {
      small: [3n - 2n ** 256n, -(2 ** 256), 65_536, -1, 1.5, Number.NaN, '3', [3], true, null, undefined],
      large: [2n ** 256n, 2 ** 256, -1n],
      signed: [2n ** 63n, -(2n ** 63n) - 1n],
      flag: [1, 'true'],
      text: [['ETH-USD'], 5, '\ud800', undefined],
      owner: [[VALID.owner], '0x11', null],
      items: [{ length: 0 }, '', [null], [{ tag: 1 }]],
    }
    for (const [field, values] of Object.entries(invalidValues)) {
      for (const [index, value] of values.entries()) {
        assert.throws(() => SAMPLE.hash({ ...VALID, [field]: value }), { code: 'invalid' }, `${field} ${index}`)
      }
    }
  })
})
