import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../../src/lib/errors.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { createDayIndex, parseDayIndex, parseDayName } from '../../../../src/protocol/days/day-files.ts'
import { validateDaySigners, verifyPriceInclusion } from '../../../../src/protocol/days/day-proof.ts'
import {
  type DayNumber,
  type DayRules,
  computePricesRoot,
  inferRecordExists,
} from '../../../../src/protocol/days/day-record.ts'
import { hasAllRoundsOfDay, matchesPricesRoot } from '../../../../src/protocol/days/verify-day.ts'
import { type Hex, ZERO_HASH } from '../../../../src/protocol/hex.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { proveByDay, signDayChain } from '../../../helpers/protocol/signed-days.ts'
import { alice, attest, digest, price, round, statement, testSigners } from '../../../helpers/protocol/statements.ts'

const TIMING = { network: 'test-network', intervalMs: DAY_MS / 3 }

const toRounds = (...numbers: readonly number[]) =>
  numbers.map((number) => ({ pair: 'ETH-USD', round: round(number), ids: [] }))

const record = (day: number, history: Hex) => ({ day: day as DayNumber, history })

describe('the rounds of a day', () => {
  it('are only complete if each is listed once, in order', () => {
    assert.equal(hasAllRoundsOfDay(10, toRounds(30, 31, 32), TIMING), true)
    for (const numbers of [
      [30, 31],
      [30, 31, 32, 33],
      [30, 31, 31],
      [30, 32, 31],
      [31, 32, 33],
    ]) {
      assert.equal(hasAllRoundsOfDay(10, toRounds(...numbers), TIMING), false, numbers.join())
    }
  })

  it('only match the root in ascending order, although the root is the same in any order', () => {
    const root = computePricesRoot(toRounds(30, 31))
    const matches = (...numbers: readonly number[]): boolean =>
      matchesPricesRoot(root, [{ pair: 'ETH-USD', rounds: toRounds(...numbers) }])
    assert.deepEqual([matches(30, 31), matches(31, 30), matches(30), matches()], [true, false, false, false])
  })
})

describe("a day's record", () => {
  it("doesn't prove a price that is not among the ids of its round", () => {
    const proof = proveByDay(attest(statement(), alice), { signers: [alice] })
    const other = statement({ price: price('1') })
    assert.throws(
      () => verifyPriceInclusion(proof.record, { id: digest(other), statement: other }, proof),
      InvalidDataError,
    )
  })

  it('needs more than two thirds of the signers even with a lower quorum, and strangers do not count', () => {
    const addresses = testSigners(7).map(({ address }) => address)
    const entries = addresses.slice(0, 6).map((address) => ({ address, fromRound: undefined, toRound: undefined }))
    const isComplete = (signers: typeof addresses, minimumSigners: number): boolean => {
      const rules: DayRules = { ...TIMING, at: () => ({ signers: createSignerSet(entries), minimumSigners }) }
      return validateDaySigners({ day: 10 as DayNumber }, signers, rules) === undefined
    }
    assert.equal(isComplete(addresses.slice(0, 5), 1), true)
    assert.equal(isComplete(addresses.slice(2), 1), false)
    assert.equal(isComplete(addresses.slice(0, 5), 6), false)
  })

  it('is only inferred from records on both sides of the day on which it enters the history', () => {
    const [a, b] = [`0x${'aa'.repeat(32)}`, `0x${'bb'.repeat(32)}`] as const
    const cases = [
      [record(17, a), record(18, b), true],
      [record(16, a), record(19, a), false],
      [undefined, record(18, ZERO_HASH), false],
      [undefined, record(18, a), undefined],
      [record(16, a), record(18, b), undefined],
      [record(17, a), record(19, b), undefined],
      [record(16, a), record(17, a), undefined],
      [record(18, a), record(19, a), undefined],
    ] as const
    for (const [before, after, expected] of cases) {
      assert.equal(inferRecordExists(10, before, after), expected, `${before?.day} and ${after.day}`)
    }
  })
})

describe('an index of signed days', () => {
  const days = signDayChain([10, 11, 20], { signers: [alice] })
  const settings = { ...TIMING, pairs: ['ETH-USD'] }
  const index = createDayIndex(days, settings) ?? assert.fail()

  it("is not created without one of the newest record's ancestors", () => {
    assert.equal(createDayIndex(days.slice(1), settings), undefined)
  })

  it('is refused if a field is out of range', () => {
    parseDayIndex(index)
    const changes = [
      { intervalMs: 0 },
      { intervalMs: 0.5 },
      { pairs: ['../ETH-USD'] },
      { signed: [] },
      { days: { '-1': days[0]?.id } },
      { days: { 10: '0x' } },
    ]
    for (const change of changes) {
      assert.throws(() => parseDayIndex({ ...index, ...change }), InvalidDataError, JSON.stringify(change))
    }
  })

  it('has only one file name for each day', () => {
    assert.equal(parseDayName('10', 'test-simulated'), 10)
    for (const name of ['010', '1e1', '-1']) assert.equal(parseDayName(name, 'test-simulated'), undefined)
  })
})
