import assert from 'node:assert/strict'
import { getScenarioOptions } from '../../simulation/cli/options.ts'
import { formatViolation } from '../../simulation/cli/report.ts'
import type { RunSummary } from '../../simulation/run-summary.ts'
import { ALL_FAULTS, type ScenarioOptions } from '../../simulation/scenario.ts'

export const FIXED_SEED = 20_250_102

/** A scenario with all faults, small enough to take about a second. */
export function createScenarioOptions(seed: number, realKeys = false): ScenarioOptions {
  const options = { nodes: undefined, rounds: undefined, days: 0, faults: ALL_FAULTS, tables: undefined, realKeys }
  const { nodes, rounds, ...rest } = getScenarioOptions(seed, options)
  return { ...rest, nodes: Math.min(nodes, 5), rounds: Math.min(rounds, 8) }
}

export function assertNoViolation(run: RunSummary): void {
  assert.ok(run.violation === undefined, run.violation && formatViolation(run, { useColor: false }))
}
