import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getScenarioOptions } from '../../simulation/cli/options.ts'
import { formatViolation } from '../../simulation/cli/report.ts'
import { type RunSummary, runScenario } from '../../simulation/run-summary.ts'
import { ALL_FAULTS, type ScenarioOptions } from '../../simulation/scenario.ts'
import { WorkerPool } from '../../simulation/worker-pool.ts'

/** The seeds are fixed, so that failures are reproducible. `npm run simulate` runs many more, at random. */
const SEEDS = 4
const FIXED_SEED = 20_250_102

/** A scenario with all faults, small enough to take about a second. */
function createScenarioOptions(seed: number, realKeys = false): ScenarioOptions {
  const options = { nodes: undefined, rounds: undefined, days: 0, faults: ALL_FAULTS, tables: undefined, realKeys }
  const { nodes, rounds, ...rest } = getScenarioOptions(seed, options)
  return { ...rest, nodes: Math.min(nodes, 5), rounds: Math.min(rounds, 8) }
}

function assertNoViolation(run: RunSummary): void {
  assert.ok(run.violation === undefined, run.violation && formatViolation(run, { useColor: false }))
}

describe('no statement is lost or written twice', () => {
  it(`in ${SEEDS} networks with every kind of fault`, async () => {
    const runs: RunSummary[] = []
    for (let seed = FIXED_SEED; seed < FIXED_SEED + SEEDS; seed++)
      runs.push(await runScenario(createScenarioOptions(seed)))
    runs.forEach(assertNoViolation)
    for (const { counters, restarts, dishonest } of runs) assert.ok(counters.rows > 0 && restarts > 0 && dishonest > 0)
    assert.ok(runs.some(({ counters }) => counters.rows > 20))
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
