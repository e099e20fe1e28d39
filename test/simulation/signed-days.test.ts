import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { simulateAgreementLiar } from '../../simulation/liar/agreement-runs.ts'
import { createRandomStreams } from '../../simulation/runtime/random-streams.ts'
import { ALL_FAULTS } from '../../simulation/scenario.ts'
import { type DaySimulationResult, simulateDays } from '../../simulation/days/day-simulation.ts'

/** Simulates four signers. `npm run simulate` runs many more seeds. */
function run(seed: number, options: Partial<Parameters<typeof simulateDays>[1]>): Promise<DaySimulationResult> {
  const random = createRandomStreams(seed)('days')
  return simulateDays(random, { days: 10, signers: 4, dishonest: 0, faults: ALL_FAULTS, ...options })
}

describe('nodes that sign days', () => {
  it('sign every day, including the first, when there are no faults', async () => {
    assert.deepEqual(await run(1, { days: 3, faults: [] }), { days: 3, unsignedDays: 0 })
  })

  it('sign nearly every day while processes, connections and tables fail, and signers are replaced', async () => {
    assert.ok((await run(2, {})).unsignedDays <= 1)
  })

  it('never sign two records for a day, nor pass on an invalid entry, when one signer is the liar', async () => {
    assert.ok((await run(4, { days: 3, dishonest: 1 })).unsignedDays <= 1)
    assert.ok((await run(4, { days: 10, dishonest: 1 })).unsignedDays <= 3)
  })

  it("don't repeat a list of days that the liar has filled", async () => {
    assert.equal(await simulateAgreementLiar('days', 8), undefined)
  })

  it("don't have to recover a lost record immediately if all of its signers have left", async () => {
    assert.deepEqual(await run(45, { days: 3, faults: ['failover'] }), { days: 3, unsignedDays: 0 })
  })
})
