import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { InvalidDataError } from '../../../src/lib/errors.ts'
import {
  ANY_SIGNER_RULES,
  DEFAULT_TIMING,
  type PriceRules,
  findInvalidFields,
  findPriceProblems,
  getMaxPriceAgeMs,
  parseStatement,
} from '../../../src/protocol/price-rules.ts'
import { createSignerSet } from '../../../src/protocol/signer-set.ts'
import { createRulesByRound } from '../../../src/protocol/trust/round-rules.ts'
import { ROUND_CASES } from '../../helpers/protocol/round-cases.ts'
import { INTERVAL_MS, alice, bob, carol, dave, round, statement } from '../../helpers/protocol/statements.ts'
import { firstVersion, nextVersion } from '../../helpers/agreements/members/version-chains.ts'

const valid = statement()
const rules: PriceRules = {
  feed: { pairs: ['BTC-USD', 'ETH-USD'], source: 'coinbase' },
  intervalMs: INTERVAL_MS,
  signers: createSignerSet(
    [alice, bob, carol].map(({ address }) => ({ address, fromRound: undefined, toRound: valid.round })),
  ),
  minimumSigners: 2,
}

function findProblemCodes(changes: Partial<typeof valid>, signers = [alice, bob], used = rules): readonly string[] {
  const addresses = signers.map(({ address }) => address)
  return findPriceProblems({ ...valid, ...changes }, addresses, used).map(({ code }) => code)
}

describe('findPriceProblems', () => {
  it('returns no problems for a valid price, and checks only the given rules', () => {
    assert.deepEqual(findProblemCodes({}), [])
    assert.deepEqual(findProblemCodes({ round: round(1), source: 'kraken' }, [alice], ANY_SIGNER_RULES), [])
  })

  it('returns a problem for each broken rule', () => {
    const next = round(valid.round + 1)
    assert.deepEqual(findProblemCodes({ pair: 'ETH-EUR' }), ['other-feed'])
    assert.deepEqual(findProblemCodes({ source: 'kraken' }), ['other-feed'])
    assert.deepEqual(findProblemCodes({ observedAt: valid.observedAt + INTERVAL_MS }), ['wrong-round'])
    assert.deepEqual(findProblemCodes({}, [alice, bob, dave]), ['signer-not-allowed'])
    assert.deepEqual(findProblemCodes({}, [alice, alice]), ['below-threshold'])
    assert.deepEqual(findProblemCodes({}, [bob, carol]), ['proposer-missing'])
    const isLeft = findProblemCodes({ round: next, observedAt: next * INTERVAL_MS })
    assert.deepEqual(isLeft, ['signer-not-allowed', 'signer-not-allowed', 'below-threshold'])
  })

  it('applies the rules of the network version that was in effect in the round', () => {
    const first = firstVersion(
      [alice, bob, carol].map((signer) => [signer, '']),
      { firstRound: valid.round },
    )
    const change = { source: 'kraken', minimum: 2, firstRound: valid.round + 1 }
    const getRulesAt = createRulesByRound([first, nextVersion(first, change, [alice, bob, carol])])
    const findCodesAt = (age: number, source: string): readonly string[] => {
      const observedAt = valid.observedAt - age * INTERVAL_MS
      const changes = { observedAt, round: round(valid.round - age), source }
      return findProblemCodes(changes, [alice, bob], getRulesAt(changes.round))
    }
    assert.deepEqual(findCodesAt(-1, 'kraken'), [])
    assert.deepEqual(findCodesAt(-1, 'coinbase'), ['other-feed'])
    assert.deepEqual(findCodesAt(0, 'kraken'), ['other-feed', 'below-threshold'])
    // Nobody has signed what the network had before its first version.
    assert.deepEqual(findCodesAt(1, 'kraken'), ['below-threshold'])
  })
})

describe('matching a round to its time, with the same vectors as the clients and contracts', () => {
  for (const { name, observedAt, round: number, interval, isValid, fitsWholeSeconds } of ROUND_CASES) {
    it(name, () => {
      const changes = { observedAt, round: round(number) }
      assert.deepEqual(
        findProblemCodes(changes, [alice], { ...ANY_SIGNER_RULES, intervalMs: 1_000 * interval }),
        isValid ? [] : ['wrong-round'],
      )
      assert.deepEqual(findProblemCodes(changes, [alice], ANY_SIGNER_RULES), fitsWholeSeconds ? [] : ['wrong-round'])
    })
  }
})

it('a price is stale after one and a half rounds, or after two long quiet periods', () => {
  assert.equal(getMaxPriceAgeMs(DEFAULT_TIMING), 15 * 60_000)
  assert.equal(getMaxPriceAgeMs({ intervalMs: 60_000, quietPeriodMs: 10_000 }), 90_000)
  assert.equal(getMaxPriceAgeMs({ intervalMs: 60_000, quietPeriodMs: 20_000 }), 100_000)
})

it('findInvalidFields lists the fields that no statement can have', () => {
  assert.deepEqual(findInvalidFields(valid), [])
  const changes: readonly Partial<Record<keyof typeof valid, unknown>>[] = [
    { price: 0n },
    { price: 10n ** 36n },
    { price: '1' },
    { proposer: alice.address.toUpperCase() },
    { network: ['test-network'] },
    { pair: 'eth-usd' },
    { round: -1 },
    { round: '5' },
    { source: '\u202ecoinbase' },
    { observedAt: 2 ** 53 },
    { observedAt: undefined },
  ]
  for (const change of changes) {
    assert.deepEqual(findInvalidFields({ ...valid, ...change }), Object.keys(change))
    assert.throws(() => parseStatement({ ...valid, ...change }), InvalidDataError)
  }
  assert.equal(parseStatement(valid), valid)
})

it('a price must be a bigint, and not a number or a string with the same value', () => {
  for (const price of [3_000, '3000']) assert.deepEqual(findInvalidFields({ ...valid, price }), ['price'])
})
