import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { installCheckSwitches, instrumentSources } from '../../simulation/sensitivity/check-switches.ts'
import { REMOVABLE_CHECKS } from '../../simulation/sensitivity/removable-checks.ts'

// This throws if the list of checks no longer matches the source.
const switches = installCheckSwitches()
const { simulateLiar } = await import('../../simulation/liar/liar-simulation.ts')

const MAX_SEEDS = 100

async function findFirstViolation(firstSeed: number) {
  for (let seed = firstSeed; seed < firstSeed + MAX_SEEDS; seed++) {
    const { violation } = await simulateLiar(seed)
    if (violation !== undefined) return violation
  }
  return undefined
}

describe('the newcomer check finds a validator that forwards', () => {
  // The first seed normally suffices. The search goes on in case a change elsewhere alters what the seeds do.
  for (const [description, checkName, firstSeed] of [
    ['known signatures in the wrong order', "price starts with the proposer's known signature", 24],
    ['altered copies of a known refusal', 'refusal equals the known one', 7],
    ['padded messages', 'message padding', 16],
  ] as const) {
    it(description, async () => {
      switches.removed = REMOVABLE_CHECKS.find(({ name }) => name === checkName)
      const violation = await findFirstViolation(firstSeed)
      assert.equal(violation?.code, 'forwards-valid')
    })
  }
})

describe('the list of removable checks', () => {
  it('is rejected if the text of a check is missing from the source, or ambiguous', () => {
    for (const text of ['no such condition', 'return']) {
      const check = { file: 'core/gossip/inbox.ts', name: 'outdated', text, passingValue: false }
      assert.throws(() => instrumentSources([check]), /"outdated"/)
    }
  })
})
