import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { simulateDays } from '../../../simulation/days/day-simulation.ts'
import { simulateAgreementLiar } from '../../../simulation/liar/agreement-runs.ts'
import { simulateLiar } from '../../../simulation/liar/liar-simulation.ts'
import { simulateRemoval } from '../../../simulation/members/removal-simulation.ts'
import { runScenario } from '../../../simulation/run-summary.ts'
import { createRandomStreams } from '../../../simulation/runtime/random-streams.ts'
import { ALL_FAULTS } from '../../../simulation/scenario.ts'
import { FIXED_SEED, assertNoViolation, createScenarioOptions } from '../../helpers/small-scenarios.ts'

// The tests in test/simulation run the first seeds of each simulation. These tests continue from there.

describe('no statement is lost or written twice', () => {
  it('in networks with every kind of fault', async () => {
    for (const seed of [FIXED_SEED + 2, FIXED_SEED + 3]) {
      const run = await runScenario(createScenarioOptions(seed))
      assertNoViolation(run)
      assert.ok(run.counters.rows > 0 && run.restarts > 0 && run.dishonest > 0)
    }
  })
})

describe('the liar', () => {
  it('neither turns honest nodes against each other nor costs a price', async () => {
    for (let seed = 5; seed <= 8; seed++) {
      const { violation } = await simulateLiar(seed)
      assert.equal(violation, undefined, `npm run simulate -- liar --seed ${seed} --trace`)
    }
  })

  it('gets no price outside the honest range signed when it controls gossip', async () => {
    for (let seed = 20; seed <= 39; seed++) {
      const { violation } = await simulateLiar(seed, { controlsGossip: true })
      assert.equal(violation, undefined, `npm run simulate -- liar --gossip --seed ${seed} --trace`)
    }
  })

  it("can't make honest nodes repeat a list of days that it has filled", async () => {
    assert.equal(await simulateAgreementLiar('days', 8), undefined)
  })

  it("can't keep honest members from agreeing on each change in time", async () => {
    assert.equal(await simulateAgreementLiar('members', 2), undefined)
  })

  it("can't make nodes sign two records for a day, or pass on an invalid entry, in ten days", async () => {
    const options = { days: 10, signers: 4, dishonest: 1, faults: ALL_FAULTS }
    const { unsignedDays } = await simulateDays(createRandomStreams(4)('days'), options)
    assert.ok(unsignedDays <= 3)
  })
})

describe('honest members', () => {
  for (const [scenario, firstSeed, lastSeed] of [
    [{ members: 4, quorum: 3, dishonest: 1, offline: 0 }, 4, 10],
    [{ members: 4, quorum: 3, dishonest: 0, offline: 1 }, 3, 5],
    [{ members: 7, quorum: 5, dishonest: 2, offline: 0 }, 2, 2],
  ] as const) {
    const { members, dishonest, offline } = scenario
    it(`remove ${dishonest} dishonest and ${offline} offline members out of ${members} in time, without a split`, () => {
      for (let seed = firstSeed; seed <= lastSeed; seed++) {
        assert.equal(simulateRemoval(createRandomStreams(seed)('removal'), scenario).kind, 'removed', `seed ${seed}`)
      }
    })
  }
})
