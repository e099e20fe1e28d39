import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { simulateAgreementLiar } from '../../simulation/liar/agreement-runs.ts'
import { simulateLiar } from '../../simulation/liar/liar-simulation.ts'
import { simulateRemoval } from '../../simulation/members/removal-simulation.ts'
import { createRandomStreams } from '../../simulation/runtime/random-streams.ts'

// The tests in test/simulation run the first seeds of each simulation. These tests continue from there.

describe('the liar', () => {
  it('neither turns honest nodes against each other nor costs a price', async () => {
    for (let seed = 5; seed <= 8; seed++) {
      const { violation } = await simulateLiar(seed)
      assert.equal(violation, undefined, `npm run simulate -- liar --seed ${seed} --trace`)
    }
  })

  it("can't keep honest members from agreeing on each change in time", async () => {
    assert.equal(await simulateAgreementLiar('members', 2), undefined)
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
