import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { validateDaySigners } from '../../../../src/protocol/days/day-proof.ts'
import type { DayNumber } from '../../../../src/protocol/days/day-record.ts'
import { findPriceProblems } from '../../../../src/protocol/price-rules.ts'
import {
  type TrustSettings,
  TRUST_ANYONE,
  createTrust,
  toDayRules,
  trustVersions,
} from '../../../../src/protocol/trust/trust.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { INTERVAL_MS, alice, statement } from '../../../helpers/protocol/statements.ts'

/** Returns whether a price and a day's record are accepted if only alice has signed them. */
function accepts(settings: TrustSettings): readonly [price: boolean, record: boolean] {
  const { at } = createTrust(settings)
  const proposed = statement({ proposer: alice.address })
  const dayRules = toDayRules(at, { network: proposed.network, intervalMs: INTERVAL_MS })
  return [
    findPriceProblems(proposed, [alice.address], at(proposed.round)).length === 0,
    validateDaySigners({ day: 20_000 as DayNumber }, [alice.address], dayRules) === undefined,
  ]
}

describe('a verifier', () => {
  it('trusts anyone only if it is told to, and still applies the quorum', () => {
    assert.deepEqual(accepts(TRUST_ANYONE), [true, true])
    assert.deepEqual(accepts({ signers: 'anyone', minimumSigners: 2 }), [false, false])
  })

  it('trusts nobody if its list of signers or members is empty', () => {
    assert.deepEqual(accepts({ signers: [], minimumSigners: 1 }), [false, false])
    assert.deepEqual(accepts(trustVersions([firstVersion([], { minimum: 1 })])), [false, false])
    assert.throws(() => trustVersions([]))
  })

  it('has no rules for a statement from a different network', () => {
    const { getRules } = createTrust(trustVersions([firstVersion([[alice, '']])]))
    assert.equal(getRules(statement())?.minimumSigners, 3)
    assert.equal(getRules(statement({ network: 'another' })), undefined)
  })
})
