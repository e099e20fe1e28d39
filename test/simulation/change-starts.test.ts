import assert from 'node:assert/strict'
import { test } from 'node:test'
import { installCheckSwitches } from '../../simulation/sensitivity/check-switches.ts'

const createRule = (file: string, text: string, passingValue: unknown) => ({
  file: `agreements/members/${file}`,
  name: text,
  text,
  passingValue,
})
const RULES = {
  'the pause while a change is incomplete': createRule('signed-starts.ts', 'round >= nextStart', false),
  'the pause between two starts': createRule('signed-starts.ts', 'if («isBetweenStarts»)', false),
  'the switch to an earlier start': createRule(
    'chain-choice.ts',
    'countCurrentSigners(offeredTip) >= signersNeeded',
    false,
  ),
  help: createRule('attempt-pool.ts', 'return «hasHonestBacker»', false),
  'keeping the start': createRule('network-agreement.ts', 'round, «keptStart»', undefined),
}

const switches = installCheckSwitches(Object.values(RULES))
const { START_CONDITIONS, simulateStarts } = await import('../../simulation/members/start-simulation.ts')
const { createRandomStreams } = await import('../../simulation/runtime/random-streams.ts')

for (const [name, conditions] of Object.entries(START_CONDITIONS)) {
  test(`a change keeps all prices, and costs no more than it may: ${name}`, () => {
    switches.removed = []
    for (let seed = 1; seed <= 15; seed++) {
      assert.equal(simulateStarts(createRandomStreams(seed)('starts'), conditions), 'passed', `seed ${seed}`)
    }
  })
}

for (const [rule, conditions, outcome] of [
  ['the pause while a change is incomplete', 'liar and outages', 'erased'],
  ['the pause between two starts', 'liar and outages', 'erased'],
  ['the switch to an earlier start', 'liar and outages', 'blocked'],
  ['help', 'liar', 'costly'],
  ['keeping the start', 'honest', 'costly'],
] as const) {
  test(`without ${rule}, some seed ends as "${outcome}"`, (t) => {
    switches.removed = [RULES[rule]]
    const seed = Array.from({ length: 1_000 }, (_, index) => index + 1).find(
      (candidate) => simulateStarts(createRandomStreams(candidate)('starts'), START_CONDITIONS[conditions]) === outcome,
    )
    assert.notEqual(seed, undefined)
    t.diagnostic(`seed ${seed}`)
  })
}
