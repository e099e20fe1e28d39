import type { ProgressBar } from '../../src/cli/output/progress-bar.ts'
import { type RunSummary, runScenario } from '../run-summary.ts'
import type { ScenarioOptions } from '../scenario.ts'
import { runCampaign, shrinkScenario } from './campaign.ts'
import { type CommandOptions, HELP, getNthSeed, getScenarioOptions, parseOptions } from './options.ts'
import { formatReport, formatScenario, formatViolation } from './report.ts'
import { runOrPrintUsage } from './usage.ts'

const SHRINK_TIME_LIMIT_MS = 120_000

/** Runs scenarios in parallel. `WorkerPool` implements it. */
export interface ScenarioRunner {
  run(options: ScenarioOptions): Promise<RunSummary>
  stop(): Promise<unknown>
}

/** The command's access to the outside world, which tests replace. */
export interface CommandComponents {
  readonly write: (text: string) => void
  readonly writeError: (text: string) => void
  readonly createProgressBar: () => ProgressBar
  readonly useColor: boolean
  /** Returns the real monotonic time, for time limits. */
  readonly nowMs: () => number
  /** Generates a 32-bit seed if the user doesn't pass one. */
  readonly generateSeed: () => number
  readonly cores: number
  readonly startWorkers: (count: number) => ScenarioRunner
}

/**
 * Runs `npm run simulate` with the given arguments.
 *
 * @returns the exit code
 */
export function runCommand(components: CommandComponents, args: readonly string[]): Promise<number> {
  return runOrPrintUsage(components, {
    help: HELP,
    helpArgs: '--help',
    parse: () => parseOptions(args),
    run: (options) => runSeeds(components, options),
  })
}

function runSeeds(components: CommandComponents, options: CommandOptions): Promise<number> {
  const seed = options.seed ?? components.generateSeed()
  if (options.seeds === 1) return runSingleSeed(components, options, seed)
  return runManySeeds(components, options, seed)
}

/** Runs one seed on the main thread, so that its trace can be printed. */
async function runSingleSeed(components: CommandComponents, options: CommandOptions, seed: number): Promise<number> {
  const { write, createProgressBar, useColor } = components
  const progressBar = createProgressBar()
  const summary = await runScenario(getScenarioOptions(seed, options), {
    trace: options.trace ? (line) => write(`${line}\n`) : undefined,
    onProgress: (fraction) => progressBar.update(fraction, () => `of seed ${seed}`),
  })
  progressBar.clear()

  write(`${formatScenario(summary)}\n`)
  if (summary.violation === undefined) {
    write(formatReport([summary], { useColor }))
    return 0
  }

  write(formatViolation(summary, { useColor }))
  // With --trace, the user wants to see exactly this scenario, so it is not shrunk.
  if (!options.trace) await shrinkAndReport(components, summary, runScenario)
  return 1
}

async function runManySeeds(
  components: CommandComponents,
  options: CommandOptions,
  firstSeed: number,
): Promise<number> {
  const { write, createProgressBar, useColor, nowMs, startWorkers, cores } = components
  const { seeds, timeLimitMs } = options
  const startMs = nowMs()
  const concurrency = Math.min(options.workers ?? cores, seeds)
  const workers = startWorkers(concurrency)
  const progressBar = createProgressBar()
  const runs: RunSummary[] = []

  function recordRun(summary: RunSummary): void {
    runs.push(summary)
    const fraction = Math.max(runs.length / seeds, (nowMs() - startMs) / timeLimitMs)
    progressBar.update(fraction, () => `${runs.length.toLocaleString('en')} seeds`)
  }

  try {
    write(`seeds from ${firstSeed}\n`)
    const runSeed = (index: number): Promise<RunSummary> =>
      workers.run(getScenarioOptions(getNthSeed(firstSeed, index), options))
    const isTimeUp = (): boolean => nowMs() - startMs >= timeLimitMs
    const failed = await runCampaign(runSeed, { seeds, concurrency, isTimeUp, onRun: recordRun })
    progressBar.clear()

    if (failed === undefined) {
      write(`${runs.length.toLocaleString('en')} seeds without a violation\n${formatReport(runs, { useColor })}`)
      return 0
    }
    write(formatViolation(failed, { useColor }))
    await shrinkAndReport(components, failed, (scenario) => workers.run(scenario))
    return 1
  } finally {
    await workers.stop()
  }
}

/** Looks for a smaller scenario with the same violation, and prints the result. */
async function shrinkAndReport(
  { write, createProgressBar, useColor, nowMs }: CommandComponents,
  failed: RunSummary,
  run: ScenarioRunner['run'],
): Promise<void> {
  const startMs = nowMs()
  const progressBar = createProgressBar()
  const smallest = await shrinkScenario(failed, {
    run,
    isTimeUp() {
      const elapsedMs = nowMs() - startMs
      progressBar.update(elapsedMs / SHRINK_TIME_LIMIT_MS, () => 'shrinking the scenario')
      return elapsedMs >= SHRINK_TIME_LIMIT_MS
    },
  })
  progressBar.clear()

  if (smallest === failed) write('no smaller scenario reproduces the violation\n')
  else write(`\nsmallest scenario that reproduces the violation:\n${formatViolation(smallest, { useColor })}`)
}
