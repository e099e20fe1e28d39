import type { RunSummary } from '../run-summary.ts'
import type { ScenarioOptions } from '../scenario.ts'

/** When a failing scenario is shrunk (see `shrinkScenario`), it keeps at least this many rounds and nodes. */
const MIN_ROUNDS = 3
const MIN_NODES = 2
/** Shrinking tries about this many smaller values for each of the days, rounds and nodes. */
const MAX_CANDIDATES = 10

export interface CampaignOptions {
  /** The number of seeds to run, which may be Infinity. */
  readonly seeds: number
  readonly concurrency: number
  /** Called before each run. Once it returns true, no further runs are started. */
  readonly isTimeUp: () => boolean
  /** Called after each run. */
  readonly onRun?: (summary: RunSummary) => void
}

/**
 * Runs many seeds in parallel, until one fails, all are done, or the time is up.
 *
 * @param runSeed - runs the nth seed, counting from 0
 * @returns the failed run with the lowest index, if there is one
 */
export async function runCampaign(
  runSeed: (index: number) => Promise<RunSummary>,
  { seeds, concurrency, isTimeUp, onRun }: CampaignOptions,
): Promise<RunSummary | undefined> {
  let nextIndex = 0
  const failuresByIndex = new Map<number, RunSummary>()

  async function runSeedsInSequence(): Promise<void> {
    while (nextIndex < seeds && failuresByIndex.size === 0 && !isTimeUp()) {
      const index = nextIndex++
      const summary = await runSeed(index)
      onRun?.(summary)
      if (summary.violation !== undefined) failuresByIndex.set(index, summary)
    }
  }

  await Promise.all(Array.from({ length: concurrency }, runSeedsInSequence))
  return failuresByIndex.get(Math.min(...failuresByIndex.keys()))
}

export interface ShrinkOptions {
  readonly run: (options: ScenarioOptions) => Promise<RunSummary>
  /** Called before each attempt. */
  readonly isTimeUp: () => boolean
}

/**
 * Looks for a smaller scenario that violates the same invariant, by reducing the days, faults, rounds and nodes in
 * turn.
 *
 * @returns the smallest failing run that was found, which may be `failed` itself
 */
export async function shrinkScenario(failed: RunSummary, { run, isTimeUp }: ShrinkOptions): Promise<RunSummary> {
  let smallest = failed

  /** Tries the changes in order, and keeps the first one that still reproduces the violation. */
  async function applyFirstThatFails(changes: readonly Partial<ScenarioOptions>[]): Promise<void> {
    for (const change of changes) {
      // Once time is up, all remaining changes are skipped, so nothing more is run.
      if (isTimeUp()) continue
      const summary = await run({ ...smallest.options, ...change, tables: failed.tables })
      if (summary.violation?.invariant === failed.violation?.invariant) {
        smallest = summary
        return
      }
    }
  }

  await applyFirstThatFails(getSmallerValues(0, smallest.options.days ?? 0).map((days) => ({ days })))

  // First try without faults, and with each fault alone. If several faults are needed, try removing one at a time.
  const singleFaults = smallest.options.faults.map((fault) => ({ faults: [fault] }))
  await applyFirstThatFails([{ faults: [] }, ...singleFaults])
  for (const fault of smallest.options.faults) {
    const { faults } = smallest.options
    if (faults.length <= 1) break
    await applyFirstThatFails([{ faults: faults.filter((other) => other !== fault) }])
  }

  await applyFirstThatFails(getSmallerValues(MIN_ROUNDS, smallest.options.rounds).map((rounds) => ({ rounds })))
  await applyFirstThatFails(getSmallerValues(MIN_NODES, smallest.options.nodes).map((nodes) => ({ nodes })))
  return smallest
}

/** Returns evenly spaced values from `min` (inclusive) to `current` (exclusive), smallest first. */
function getSmallerValues(min: number, current: number): number[] {
  const step = Math.max(1, Math.ceil((current - min) / MAX_CANDIDATES))
  const candidates: number[] = []
  for (let value = min; value < current; value += step) candidates.push(value)
  return candidates
}
