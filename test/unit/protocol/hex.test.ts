import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../src/lib/errors.ts'
import { fromHex, isHash, toHex, writeHex } from '../../../src/protocol/hex.ts'

describe('hex encoding', () => {
  it('round-trips all byte values', () => {
    const bytes = Uint8Array.from({ length: 256 }, (_, byte) => byte)
    assert.deepEqual(fromHex(toHex(bytes)), bytes)
  })

  it('encodes a slice of a buffer', () => {
    assert.equal(toHex(Uint8Array.of(1, 0xab, 0xcd, 2).subarray(1, 3)), '0xabcd')
    assert.equal(toHex(Buffer.from('01abcd02', 'hex').subarray(1, 3)), '0xabcd')
  })

  it('encodes arrays of any length', () => {
    for (const length of [500_001, 300, 129, 128, 127, 65, 1]) {
      const bytes = Uint8Array.from({ length }, (_, index) => length + index)
      assert.equal(toHex(bytes), `0x${Buffer.from(bytes).toString('hex')}`)
    }
  })

  it('supports empty arrays', () => {
    assert.deepEqual(fromHex('0x'), new Uint8Array(0))
    assert.equal(toHex(new Uint8Array(0)), '0x')
  })

  it('writes to a slice of an array, and rejects strings of the wrong length', () => {
    const target = new Uint8Array(4)
    writeHex('0xabcd', target, 1, 2)
    assert.deepEqual(target, Uint8Array.of(0, 0xab, 0xcd, 0))
    for (const text of ['0xab', '0xabcdef']) assert.throws(() => writeHex(text, target, 1, 2), InvalidDataError)
  })

  it('distinguishes hashes from all other values', () => {
    const hash = `0x${'09af'.repeat(16)}`
    assert.equal(isHash(hash), true)
    // The last ones have the lower bits of a digit.
    for (const end of ['', '00', 'A', 'g', '/', ':', '\u0130', '\u00b0'])
      assert.equal(isHash(hash.slice(0, -1) + end), false)
    for (const value of [undefined, null, 0, [hash], `1${hash.slice(1)}`]) assert.equal(isHash(value), false)
  })

  for (const text of [
    '',
    '0',
    'ab',
    '0X00',
    '0x0',
    '0xAB',
    '0xg0',
    '0x0g',
    '0x:0',
    '0x0/',
    '0x 0',
    '0x0\n',
    '0x٣٣',
    '0x0é',
  ]) {
    it(`rejects ${JSON.stringify(text)}`, () => {
      assert.throws(() => fromHex(text), InvalidDataError)
    })
  }
})
