import type { RunSummary } from '../run-summary.ts'
import type { ScenarioOptions } from '../scenario.ts'

export interface CampaignOptions {
  readonly seeds: number
  /** Runs at a time. */
  readonly concurrency: number
  /** Called before each run; no more are started once it returns true. */
  readonly isTimeUp: () => boolean
  readonly onRun?: (summary: RunSummary) => void
}

/**
 * Runs seeds until one fails, all are done or the time is up.
 *
 * @param run - runs the seed with this index
 * @returns the failed run with the lowest index
 */
export async function runCampaign(
  run: (index: number) => Promise<RunSummary>,
  { seeds, concurrency: atOnce, isTimeUp, onRun }: CampaignOptions,
): Promise<RunSummary | undefined> {
  let next = 0
  const failed = new Map<number, RunSummary>()
  const runOn = async (): Promise<void> => {
    while (next < seeds && failed.size === 0 && !isTimeUp()) {
      const index = next++
      const summary = await run(index)
      onRun?.(summary)
      if (summary.violation !== undefined) failed.set(index, summary)
    }
  }
  await Promise.all(Array.from({ length: atOnce }, runOn))
  return failed.get(Math.min(...failed.keys()))
}

export interface ShrinkOptions {
  readonly run: (options: ScenarioOptions) => Promise<RunSummary>
  /** Called before each attempt. */
  readonly isTimeUp: () => boolean
}

/** The smallest scenario found that violates the same invariant: fewer days, faults, rounds and nodes. */
export async function shrinkScenario(failed: RunSummary, { run, isTimeUp }: ShrinkOptions): Promise<RunSummary> {
  const invariant = failed.violation?.invariant
  let best = failed
  const attempt = async (change: Partial<ScenarioOptions>): Promise<boolean> => {
    if (isTimeUp()) return false
    const summary = await run({ ...best.options, ...change, tables: failed.tables })
    if (summary.violation?.invariant !== invariant) return false
    best = summary
    return true
  }

  for (const days of below(best.options.days ?? 0, 0)) if (await attempt({ days })) break
  for (const faults of [[], ...best.options.faults.map((fault) => [fault])]) if (await attempt({ faults })) break
  for (const fault of best.options.faults) {
    if (best.options.faults.length <= 1) break
    await attempt({ faults: best.options.faults.filter((other) => other !== fault) })
  }
  for (const rounds of below(best.options.rounds, MIN_ROUNDS)) if (await attempt({ rounds })) break
  for (const nodes of below(best.options.nodes, MIN_NODES)) if (await attempt({ nodes })) break
  return best
}

const MIN_ROUNDS = 3
const MIN_NODES = 2
const STEPS = 10

/** About ten numbers from `from` up to `limit`, exclusive. */
function below(limit: number, from: number): number[] {
  const step = Math.max(1, Math.ceil((limit - from) / STEPS))
  const numbers: number[] = []
  for (let number = from; number < limit; number += step) numbers.push(number)
  return numbers
}
