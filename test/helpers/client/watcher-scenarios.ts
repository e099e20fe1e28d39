import assert from 'node:assert/strict'
import { runWatcher } from '../../../simulation/watcher/run-watcher.ts'
import { type WatcherRun, findViolations } from '../../../simulation/watcher/watcher-checks.ts'
import type { WatcherScenario } from '../../../simulation/watcher/watcher-scenario.ts'

/** Runs a scenario, and fails with its violations and its JSON unless `watchPrices` passes all checks. */
export async function assertWatcherPasses(scenario: WatcherScenario): Promise<WatcherRun> {
  const run = await runWatcher(scenario)
  const violations = findViolations(run)
  assert.ok(violations.length === 0, [...violations, JSON.stringify(scenario)].join('\n'))
  return run
}
