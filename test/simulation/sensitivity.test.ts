import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Invariant } from '../../simulation/checks/violation.ts'
import type { LiarRunOptions } from '../../simulation/liar/liar-simulation.ts'
import { installCheckSwitches, instrumentSources } from '../../simulation/sensitivity/check-switches.ts'
import { selectChecks } from '../../simulation/sensitivity/removable-checks.ts'

// This throws if the list of checks no longer matches the source.
const switches = installCheckSwitches()
const { simulateLiar } = await import('../../simulation/liar/liar-simulation.ts')
const { runScenario } = await import('../../simulation/run-summary.ts')

const MAX_SEEDS = 100

/** The first seed normally suffices. The search goes on in case a change elsewhere alters what the seeds do. */
async function isViolatedInSomeSeed(invariant: Invariant, firstSeed: number, options?: LiarRunOptions) {
  for (let seed = firstSeed; seed < firstSeed + MAX_SEEDS; seed++) {
    const { violation } = await simulateLiar(seed, options)
    if (violation?.code === invariant) return true
  }
  return false
}

describe('the newcomer check finds a validator that forwards', () => {
  for (const [description, checkName, firstSeed] of [
    ['known signatures in the wrong order', "price starts with the proposer's known signature", 59],
    ['altered copies of a known refusal', 'refusal equals the known one', 21],
    ['padded messages', 'message padding', 3],
  ] as const) {
    it(description, async () => {
      switches.removed = selectChecks([checkName])
      assert.ok(await isViolatedInSomeSeed('forwards-valid', firstSeed))
    })
  }
})

describe('one dishonest signer of four', () => {
  // With this seed, the liar makes one proposal per round, and rarely spoils it with a second one.
  const options = { seed: 14, nodes: 4, quorum: 3, rounds: 6, faults: ['dishonest'] } as const

  it('gets a price outside the honest range signed if nodes skip the range check', async () => {
    switches.removed = selectChecks(['range needs a price'])
    assert.equal((await runScenario(options)).violation?.invariant, 'honest-range')
  })

  it('does not with the range check, even in a moving market', async () => {
    switches.removed = []
    for (const faults of [options.faults, [...options.faults, 'market', 'cache', 'skew']] as const) {
      const { violation, counters } = await runScenario({ ...options, faults })
      assert.equal(violation, undefined)
      assert.ok(counters.checkedSignatures > 0)
      assert.ok(counters.coveredRounds >= 4, `${counters.coveredRounds} rounds were checked`)
    }
  })

  it('gets such a price signed through delays alone if nodes need no evidence', async () => {
    switches.removed = selectChecks(['range needs evidence'])
    assert.ok(await isViolatedInSomeSeed('honest-range', 1, { controlsDelays: true }))
  })
})

describe('a liar that controls gossip gets a price outside the range of the honest proposals signed', () => {
  for (const [description, checkName, firstSeed] of [
    ['if nodes do not request missing proposals', 'direct request for a missing proposal', 190],
    ['if nodes trust the times in late statuses', 'direct request for the time', 18],
  ] as const) {
    it(description, async () => {
      switches.removed = selectChecks([checkName])
      assert.ok(await isViolatedInSomeSeed('proposal-range', firstSeed, { controlsGossip: true }))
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
