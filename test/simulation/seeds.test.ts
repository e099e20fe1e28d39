import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type RunSummary, runScenario } from '../../simulation/run-summary.ts'
import { ALL_FAULTS } from '../../simulation/scenario.ts'
import { WorkerPool } from '../../simulation/worker-pool.ts'
import { FIXED_SEED, assertNoViolation, createScenarioOptions } from '../helpers/small-scenarios.ts'

/** The seeds are fixed, so that failures are reproducible. `npm run simulate` runs many more. */
const SEEDS = 4

describe('no statement is lost or written twice', () => {
  it(`in ${SEEDS} networks with every kind of fault`, async () => {
    const runs: RunSummary[] = []
    for (let seed = FIXED_SEED; seed < FIXED_SEED + SEEDS; seed++)
      runs.push(await runScenario(createScenarioOptions(seed)))
    runs.forEach(assertNoViolation)
    for (const { counters, restarts, dishonest } of runs) assert.ok(counters.rows > 0 && restarts > 0 && dishonest > 0)
    assert.ok(runs.some(({ counters }) => counters.rows > 20))
    assert.ok(runs.some(({ closedRounds }) => closedRounds > 0))
    assert.equal(new Set(runs.map(({ digest }) => digest)).size, SEEDS)
    assert.ok(runs.some(({ counters }) => counters.equivocations > 0))
    assert.ok(runs.some(({ counters }) => counters.refusals > 0))
    assert.deepEqual(new Set(runs.map(({ tables }) => tables)), new Set(['shared', 'own']))
  })

  it('with real signatures, in a worker thread', async (test) => {
    const workers = new WorkerPool(1)
    test.after(() => workers.stop())
    assertNoViolation(await workers.run({ ...createScenarioOptions(FIXED_SEED, true), nodes: 3, rounds: 3 }))
  })

  it('without faults, in which case every statement is written and none is disputed or refused', async () => {
    for (const tables of ['shared', 'own'] as const) {
      const run = await runScenario({ seed: FIXED_SEED, nodes: 4, rounds: 3, faults: [], tables })
      assertNoViolation(run)
      assert.equal(run.counters.rows, 4 * 3 * run.pairCount)
      assert.equal(run.counters.disputes + run.restarts + run.counters.refusals, 0)
    }
  })
})

describe('a simulator run', () => {
  it('produces the same events for the same seed', async () => {
    const options = { seed: 1, nodes: 3, rounds: 4, faults: ALL_FAULTS }
    const lines: string[] = []
    const first = await runScenario(options, { trace: (line) => lines.push(line) })
    const again = await runScenario(options)
    assert.deepEqual({ ...again, elapsedMs: 0 }, { ...first, elapsedMs: 0 })
    assert.ok(lines.length > 300, `${lines.length} lines in the trace`)
  })
})
