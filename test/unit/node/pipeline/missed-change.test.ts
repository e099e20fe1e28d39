import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type Absence, BEFORE_APPROVAL, type ChangePlan } from '../../../../simulation/changes/change-plan.ts'
import { simulateMissedChange } from '../../../../simulation/changes/change-run.ts'

async function assertNoWrongRow(change: ChangePlan['change'], ...absences: readonly Absence[]): Promise<void> {
  const plan = { seed: 1, change, absences, isStatic: false, intervalMs: 30_000, slowKeys: [], faults: [] }
  const { violation } = await simulateMissedChange({ ...plan, tables: 'own' })
  assert.equal(violation?.code, undefined)
}

describe('a simulated node that misses a change', () => {
  it('writes no row that had the earlier quorum when it arrived', async () => {
    await assertNoWrongRow(
      'higher quorum',
      { machine: 3, way: 'suspended', from: BEFORE_APPROVAL, until: 0.7, lagMs: 15_000 },
      { machine: 2, way: 'restarted', from: -1, until: 2, lagMs: 0 },
    )
  })

  it("doesn't pass a round whose rows it would skip, until it has its peers' versions", async () => {
    await assertNoWrongRow('new pair', { machine: 3, way: 'frozen', from: BEFORE_APPROVAL, until: 5, lagMs: 60_000 })
  })
})
