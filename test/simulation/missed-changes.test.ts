import assert from 'node:assert/strict'
import process from 'node:process'
import { describe, it } from 'node:test'
import { BEFORE_APPROVAL, CHANGES, type ChangePlan, drawChangePlan } from '../../simulation/changes/change-plan.ts'
import { simulateMissedChange } from '../../simulation/changes/change-run.ts'

/** By default, each kind of change occurs twice. */
const SEEDS = Number(process.env['CHANGE_SEEDS'] ?? 2 * Object.keys(CHANGES).length)

describe('a node that misses a change of the network makes no wrong price final', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const plan = drawChangePlan(seed)
    it(`${plan.change}, seed ${seed}`, async () => {
      const trace = process.env['CHANGE_TRACE'] === undefined ? undefined : console.log
      const { violation } = await simulateMissedChange(plan, trace)
      assert.equal(violation, undefined, `${violation?.code}: ${violation?.message}\n${JSON.stringify(plan)}`)
    })
  }

  const PLAN = { seed: 1, isStatic: false, intervalMs: 60_000, tables: 'own', slowKeys: [], faults: [] } as const

  it('if the others repeat the change that it has completed', async () => {
    const absences: ChangePlan['absences'] = [
      { machine: 3, way: 'cut off', from: 'signing', until: 3, lagMs: 10_000 },
      { machine: 2, way: 'cut off', from: BEFORE_APPROVAL, until: 0.5, lagMs: 0 },
    ]
    const result = await simulateMissedChange({ ...PLAN, change: 'new member', absences })
    assert.deepEqual(result, { violation: undefined, excusedRows: 0, wasRepeated: true })
  })

  it('unless new prices reach it a quiet period before the change', async () => {
    const absences: ChangePlan['absences'] = [
      { machine: 3, way: 'suspended', from: BEFORE_APPROVAL, until: 0.5, lagMs: 120_000 },
      { machine: 2, way: 'restarted', from: -1, until: 4, lagMs: 0 },
    ]
    const { violation, excusedRows } = await simulateMissedChange({ ...PLAN, change: 'higher quorum', absences })
    assert.deepEqual([violation, excusedRows > 0], [undefined, true])
  })
})
