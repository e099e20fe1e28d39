import assert from 'node:assert/strict'
import process from 'node:process'
import { describe, it } from 'node:test'
import { CHANGES, drawChangePlan } from '../../simulation/changes/change-plan.ts'
import { simulateChange } from '../../simulation/changes/change-run.ts'

/** By default, each kind of change occurs twice. */
const SEEDS = Number(process.env['CHANGE_SEEDS'] ?? 2 * Object.keys(CHANGES).length)

describe('a node that misses a change of the network makes no wrong price final', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const plan = drawChangePlan(seed)
    it(`${plan.change}, seed ${seed}`, async () => {
      const trace = process.env['CHANGE_TRACE'] === undefined ? undefined : console.log
      const { violation } = await simulateChange(plan, trace)
      assert.equal(violation, undefined, `${violation?.code}: ${violation?.message}\n${JSON.stringify(plan)}`)
    })
  }
})
