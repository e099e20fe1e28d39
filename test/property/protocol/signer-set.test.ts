import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseSigners } from '../../../src/config/parse-keys.ts'
import { toChecksumAddress } from '../../../src/protocol/address.ts'
import {
  type SignerEntry,
  createSignerSet,
  formatSignerEntry,
  getMaxSignerCount,
  entriesOverlap,
  findOverlappingEntries,
  parseSignerEntry,
} from '../../../src/protocol/signer-set.ts'
import type { Round } from '../../../src/protocol/statement.ts'
import * as fc from '../../helpers/fast-check.ts'
import { round, testSigners } from '../../helpers/protocol/statements.ts'

const LAST_ROUND = 12
const ROUNDS = Array.from({ length: LAST_ROUND + 2 }, (_, number) => round(number))
const addresses = testSigners(4).map(({ address }) => address)

const number = fc.nat({ max: LAST_ROUND }).map(round)
const entry: fc.Arbitrary<SignerEntry> = fc
  .record(
    {
      address: fc.constantFrom(...addresses),
      fromRound: fc.option(number, { nil: undefined }),
      toRound: fc.option(number, { nil: undefined }),
    },
    { noNullPrototype: true },
  )
  .filter(({ fromRound, toRound }) => (fromRound ?? 0) <= (toRound ?? Infinity))
const entries = fc.array(entry, { minLength: 1, maxLength: 8 })

const noFiles = { read: () => ({ reason: 'there is none' }) }

/** As specified in the documentation, independent of the implementation. */
const getAllowed = (all: readonly SignerEntry[], at: Round): Set<string> =>
  new Set(
    all
      .filter(({ fromRound = 0, toRound = Infinity }) => fromRound <= at && at <= toRound)
      .map(({ address }) => address),
  )

describe('signer sets', () => {
  it('allow exactly the signers whose ranges include a round, and count each signer once', async () => {
    await fc.assert(
      fc.property(entries, (all) => {
        const set = createSignerSet(all)
        for (const at of ROUNDS) {
          const expected = getAllowed(all, at)
          for (const address of addresses) assert.equal(set.allows(address, at), expected.has(address))
          assert.equal(set.getSizeAt(at), expected.size)
          assert.deepEqual([...set.getSignersAt(at)].toSorted(), [...expected].toSorted())
        }
        assert.equal(getMaxSignerCount(set), Math.max(...ROUNDS.map((at) => getAllowed(all, at).size)))
      }),
      { numRuns: 200 },
    )
  })

  it('find the entries to remove so that the others do not overlap', async () => {
    await fc.assert(
      fc.property(entries, (all) => {
        const found = findOverlappingEntries(all)
        const others = all.filter((one) => !found.has(one))
        for (const [index, one] of others.entries()) {
          assert.ok(!others.slice(0, index).some((other) => entriesOverlap(one, other)))
        }
        for (const one of found) assert.ok(all.slice(0, all.indexOf(one)).some((other) => entriesOverlap(one, other)))
      }),
      { numRuns: 200 },
    )
  })

  it('report an overlap of two entries if they share a round', async () => {
    await fc.assert(
      fc.property(entry, entry, (a, b) => {
        const shared = ROUNDS.some((at) => getAllowed([a], at).size > 0 && getAllowed([b], at).size > 0)
        assert.equal(entriesOverlap(a, b), a.address === b.address && shared)
        assert.equal(entriesOverlap(b, a), entriesOverlap(a, b))
      }),
      { numRuns: 300 },
    )
  })
})

describe('parsing a signer entry', () => {
  it('returns the original entry for any valid spelling of the address', async () => {
    await fc.assert(
      fc.property(entry, fc.constantFrom('lower', 'upper', 'checksum'), (one, spelling) => {
        const text = formatSignerEntry(one)
        const digits = one.address.slice(2)
        const spelled = spelling === 'upper' ? `0x${digits.toUpperCase()}` : toChecksumAddress(one.address)
        assert.deepEqual(parseSignerEntry(spelling === 'lower' ? text : text.replace(one.address, spelled)), one)
      }),
      { numRuns: 200 },
    )
  })

  it('rejects an address with an invalid checksum', async () => {
    await fc.assert(
      fc.property(entry, fc.nat({ max: 39 }), (one, at) => {
        const right = toChecksumAddress(one.address)
        const letter = right.charAt(at + 2)
        const other = letter === letter.toUpperCase() ? letter.toLowerCase() : letter.toUpperCase()
        fc.pre(other !== letter)
        const wrong = `${right.slice(0, at + 2)}${other}${right.slice(at + 3)}`
        fc.pre(wrong !== wrong.toLowerCase())
        assert.ok('error' in parseSignerEntry(wrong))
      }),
      { numRuns: 200 },
    )
  })

  it('returns an entry or an error message for any text', async () => {
    const anything = fc.oneof(fc.string(), fc.string({ unit: 'binary' }), entry.map(formatSignerEntry))
    await fc.assert(
      fc.property(anything, anything, (a, b) => {
        const parsed = parseSignerEntry(`${a}${b}`)
        if ('error' in parsed) assert.notEqual(parsed.error, '')
        else assert.deepEqual(parseSignerEntry(formatSignerEntry(parsed)), parsed)
      }),
      { numRuns: 500 },
    )
  })
})

describe('parsing a signer list', () => {
  it('returns the same list from a variable and from a file with comments, and rejects overlapping entries', async () => {
    await fc.assert(
      fc.property(entries, (all) => {
        const doOverlap = findOverlappingEntries(all).size > 0
        const inVariable = parseSigners(all.map(formatSignerEntry).join(', '), noFiles)
        const text = `# all of them\n${all.map((one) => `${formatSignerEntry(one)} # one`).join('\r\n')}\n\n`
        const inFile = parseSigners('@signers', { read: () => ({ text }) })
        assert.equal('error' in inVariable, doOverlap)
        assert.equal('error' in inFile, doOverlap)
        if ('error' in inVariable || 'error' in inFile) return
        assert.deepEqual(inVariable.value.entries, all)
        assert.deepEqual(inFile.value.entries, all)
      }),
      { numRuns: 200 },
    )
  })
})
