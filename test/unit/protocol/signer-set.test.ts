import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Address, parseAddress } from '../../../src/protocol/address.ts'
import {
  ANYONE,
  type SignerEntry,
  createSignerSet,
  formatSignerEntry,
  getMaxSignerCount,
  parseSignerEntry,
} from '../../../src/protocol/signer-set.ts'
import type { Round } from '../../../src/protocol/statement.ts'
import { isDisputePossible } from '../../../src/protocol/trust/thresholds.ts'

const CHECKSUMMED = '0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed'
const [A, B, C] = ['aa', 'bb', 'cc'].map((end) => requireAddress(`0x${'00'.repeat(19)}${end}`)) as [
  Address,
  Address,
  Address,
]

function requireAddress(text: string): Address {
  const address = parseAddress(text)
  assert.ok(address)
  return address
}

function createEntry(address: Address, from?: number, to?: number): SignerEntry {
  return { address, fromRound: from as Round | undefined, toRound: to as Round | undefined }
}

const round = (number: number): Round => number as Round

describe('SignerSet', () => {
  it('allows every signer in every round if it is open', () => {
    const open = ANYONE
    assert.deepEqual(
      [
        open.open,
        open.allows(A, round(1)),
        open.getSizeAt(round(1)),
        open.getSignersAt(round(1)),
        getMaxSignerCount(open),
      ],
      [true, true, Infinity, [], Infinity],
    )
  })

  it('allows only the listed signers', () => {
    const signers = createSignerSet([createEntry(A), createEntry(B)])
    assert.deepEqual(
      [A, B, C].map((address) => signers.allows(address, round(7))),
      [true, true, false],
    )
    assert.equal(signers.open, false)
  })

  it('allows a signer from its first to its last round, inclusive', () => {
    const signers = createSignerSet([createEntry(A, 5, 7)])
    assert.deepEqual(
      [4, 5, 7, 8].map((number) => signers.allows(A, round(number))),
      [false, true, true, false],
    )
  })

  it('allows a range without a first or last round', () => {
    const signers = createSignerSet([createEntry(A, 5), createEntry(B, undefined, 5)])
    assert.deepEqual(
      [0, 5, 10 ** 12].map((number) => signers.allows(A, round(number))),
      [false, true, true],
    )
    assert.deepEqual(
      [0, 5, 6].map((number) => signers.allows(B, round(number))),
      [true, true, false],
    )
  })

  it('supports several ranges for one signer and counts it once', () => {
    const signers = createSignerSet([createEntry(A, 0, 3), createEntry(A, 6, 9), createEntry(B)])
    assert.deepEqual(
      [3, 4, 6].map((number) => signers.getSizeAt(round(number))),
      [2, 1, 2],
    )
  })

  it('getMaxSignerCount returns the highest number of signers allowed in the same round', () => {
    assert.equal(
      getMaxSignerCount(createSignerSet([createEntry(A, 0, 3), createEntry(B, 4, 6), createEntry(C, 6, 9)])),
      2,
    )
    assert.equal(
      getMaxSignerCount(createSignerSet([createEntry(A, 0, 3), createEntry(B, 4, 5), createEntry(C, 6, 9)])),
      1,
    )
    assert.equal(
      getMaxSignerCount(createSignerSet([createEntry(A, 0, 3), createEntry(B, 0, 9), createEntry(C, 6, 9)]), 4),
      2,
    )
    assert.equal(getMaxSignerCount(createSignerSet([createEntry(A, 0, 3), createEntry(B, 0, 9)]), 4), 1)
  })
})

describe('parseSignerEntry', () => {
  for (const text of [A, `${A}@5-7`, `${A}@5-`, `${A}@-7`, `${A}@0-0`]) {
    it(`parses ${text} and formats it identically`, () => {
      const parsed = parseSignerEntry(text)
      assert.ok('address' in parsed)
      assert.equal(formatSignerEntry(parsed), text)
    })
  }

  it('converts a checksummed address to lower case', () => {
    assert.deepEqual(parseSignerEntry(CHECKSUMMED), createEntry(requireAddress(CHECKSUMMED.toLowerCase())))
  })

  it('rejects an address with an invalid checksum', () => {
    assert.ok('error' in parseSignerEntry(CHECKSUMMED.replace('aA', 'AA')))
  })

  for (const text of ['', 'x', `${A}@`, `${A}@-`, `${A}@7`, `${A}@7-5`, `${A}@1-2-3`, `${A}@-1-2`, `@1-2`, `${A} `]) {
    it(`rejects "${text}"`, () => {
      assert.ok('error' in parseSignerEntry(text))
    })
  }
})

describe('isDisputePossible', () => {
  for (const [minimum, size, expected] of [
    [3, 4, false],
    [3, 5, true],
    [4, 6, false],
    [4, 7, true],
    [1, 1, true],
    [3, Infinity, true],
  ] as const) {
    it(`returns ${expected} for a quorum of ${minimum} among ${size} signers`, () => {
      assert.equal(isDisputePossible(minimum, size), expected)
    })
  }
})
