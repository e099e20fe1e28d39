import assert from 'node:assert/strict'
import { test } from 'node:test'
import { installCheckSwitches } from '../../simulation/sensitivity/check-switches.ts'

const file = 'agreements/members/attempt-numbers.ts'
const RULES = [
  { file, name: 'a higher number for a new approval', text: 'reason.isNewApproval', passingValue: false },
  { file, name: 'the saved numbers', text: 'newer.length === 0', passingValue: true },
]
const SEEDS = Array.from({ length: 60 }, (_, index) => index + 1)

const switches = installCheckSwitches(RULES)
const { simulateApprovals } = await import('../../simulation/members/approval-simulation.ts')
const { createRandomStreams } = await import('../../simulation/runtime/random-streams.ts')

const simulate = (seed: number) => simulateApprovals(createRandomStreams(seed)('approvals'))

test('approvals that were never in force together do not add up, and the liar can be removed', () => {
  switches.removed = []
  for (const seed of SEEDS) assert.equal(simulate(seed), 'passed', `seed ${seed}`)
})

for (const rule of RULES) {
  test(`without ${rule.name}, old approvals add up in some seed`, () => {
    switches.removed = [rule]
    assert.ok(SEEDS.some((seed) => simulate(seed) === 'added-up'))
  })
}
