import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { RawRow } from '../../../../src/db/write/raw-row.ts'
import { PRICE_LIMIT, type Price } from '../../../../src/protocol/price.ts'
import * as fc from '../../../helpers/fast-check.ts'
import { attestFast, findProblemCodes, rawRow } from '../../../helpers/db/verify/raw-rows.ts'
import { INTERVAL_MS, statement, testSigners } from '../../../helpers/protocol/statements.ts'

const SIGNERS = testSigners(16)
/** The columns that can be invalid on their own; the two write times are not signed. */
const COLUMNS = [
  'id',
  'price',
  'firstSigner',
  'signData',
  'network',
  'pair',
  'round',
  'source',
  'observedMs',
  'signerCount',
] as const satisfies readonly (keyof RawRow)[]

const name = fc.stringMatching(/^[A-Za-z0-9][A-Za-z0-9._-]{0,20}$/)
const pair = fc.stringMatching(/^[A-Z0-9]{1,8}-[A-Z0-9]{1,8}$/)

/** A valid row. */
const validRow = fc
  .record({
    network: name,
    pair,
    source: name,
    price: fc.bigInt({ min: 1n, max: PRICE_LIMIT - 1n }),
    observedAt: fc.integer({ min: 0, max: 4_102_444_800_000 }),
    signers: fc.shuffledSubarray(SIGNERS, { minLength: 1, maxLength: 16 }),
  })
  .map(({ signers, price, ...fields }) => {
    const [proposer] = signers
    const { address } = proposer ?? assert.fail('there is at least one signer')
    return rawRow(attestFast(statement({ ...fields, price: price as Price, proposer: address }), ...signers))
  })

const NUMBER = /^\d+$/
const byte = fc.integer({ min: 0x20, max: 0x7e }).map((code) => String.fromCharCode(code))

describe('row validation', () => {
  it('accepts a row as it was signed', async () => {
    await fc.assert(
      fc.property(validRow, (row) => assert.deepEqual(findProblemCodes(row), [])),
      { numRuns: 30 },
    )
  })

  it('rejects a row when any character of any column is changed', async () => {
    await fc.assert(
      fc.property(validRow, fc.constantFrom(...COLUMNS), fc.nat(), byte, (row, column, at, character) => {
        const text = row[column] ?? ''
        const position = at % text.length
        fc.pre(text[position] !== character)
        const changed = `${text.slice(0, position)}${character}${text.slice(position + 1)}`
        // Another encoding of the same JSON is the same value, which the database prints in one way only.
        fc.pre(column !== 'signData' || !isSameJson(text, changed))
        assert.notDeepEqual(findProblemCodes({ ...row, [column]: changed }), [])
      }),
      { numRuns: 100 },
    )
  })

  it('rejects a row when any column is missing or taken from another row', async () => {
    await fc.assert(
      fc.property(validRow, validRow, fc.constantFrom(...COLUMNS), (row, other, column) => {
        assert.notDeepEqual(findProblemCodes({ ...row, [column]: null }), [])
        fc.pre(row[column] !== other[column])
        assert.notDeepEqual(findProblemCodes({ ...row, [column]: other[column] }), [])
      }),
      { numRuns: 40 },
    )
  })

  it('rejects a row when any bit of any signature is flipped', async () => {
    await fc.assert(
      fc.property(validRow, fc.nat(), fc.integer({ min: 0, max: 65 * 8 - 1 }), (row, which, bit) => {
        const list = JSON.parse(row.signData ?? '') as { signer: string; signature: string }[]
        const entry = list[which % list.length] ?? assert.fail('somebody signed')
        const bytes = Buffer.from(entry.signature.slice(2), 'hex')
        bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) ^ (1 << (bit & 7))
        entry.signature = `0x${bytes.toString('hex')}`
        assert.notDeepEqual(findProblemCodes({ ...row, signData: JSON.stringify(list) }), [])
      }),
      { numRuns: 50 },
    )
  })

  it('rejects a row with any interval that assigns its time to another round', async () => {
    await fc.assert(
      fc.property(validRow, fc.integer({ min: 1, max: 604_800_000 }), (row, interval) => {
        const observed = Number(row.observedMs)
        const isSame = Math.floor(observed / interval) === Math.floor(observed / INTERVAL_MS)
        assert.deepEqual(findProblemCodes({ ...row, intervalMs: `${interval}` }), isSame ? [] : ['wrong-round'])
      }),
    )
  })

  it('never throws, for any column values', async () => {
    const any = fc.oneof(fc.string({ unit: 'binary' }), fc.json(), fc.constant(null), fc.stringMatching(NUMBER))
    await fc.assert(
      fc.property(validRow, fc.record(Object.fromEntries(COLUMNS.map((column) => [column, any]))), (row, invalid) => {
        assert.doesNotThrow(() => findProblemCodes({ ...row, ...invalid }))
        for (const column of COLUMNS)
          assert.doesNotThrow(() => findProblemCodes({ ...row, [column]: invalid[column] ?? null }))
      }),
      { numRuns: 25 },
    )
  })
})

function isSameJson(a: string, b: string): boolean {
  try {
    return JSON.stringify(JSON.parse(a)) === JSON.stringify(JSON.parse(b))
  } catch {
    return false
  }
}
