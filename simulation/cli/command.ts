import type { ProgressBar } from '../../src/cli/output/progress-bar.ts'
import { runCampaign, shrinkScenario } from './campaign.ts'
import { HELP, type CommandOptions, MAX_SEED, UsageError, parseOptions, getScenarioOptions } from './options.ts'
import { sumRuns, formatReport, formatScenario, formatViolation } from './report.ts'
import { type RunSummary, runScenario } from '../run-summary.ts'
import type { ScenarioOptions } from '../scenario.ts'

export interface ScenarioRunner {
  run(options: ScenarioOptions): Promise<RunSummary>
  end(): Promise<unknown>
}

export interface CommandComponents {
  readonly write: (text: string) => void
  readonly writeError: (text: string) => void
  /** Begins to show how far something is. */
  readonly createProgressBar: () => ProgressBar
  readonly colour: boolean
  /** Monotonic, milliseconds. */
  readonly nowMs: () => number
  /** Generates a 32-bit seed if none is given. */
  readonly generateSeed: () => number
  readonly cores: number
  /** Starts workers that run scenarios in parallel. */
  readonly startWorkers: (count: number) => ScenarioRunner
}

/** Time limit for reducing a failed scenario, milliseconds. */
const SHRINK_MS = 120_000

/** Runs `npm run simulate -- args`. @returns the exit code */
export async function runCommand(components: CommandComponents, args: readonly string[]): Promise<number> {
  const { write, writeError, generateSeed: randomSeed } = components
  let options: CommandOptions
  try {
    options = parseOptions(args)
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    writeError(`${error.message}\n(--help lists the options)\n`)
    return 1
  }
  if (options.help) {
    write(HELP)
    return 0
  }
  const seed = options.seed ?? randomSeed()
  return options.seeds === 1 ? runOne(components, { ...options, seed }) : runMany(components, { ...options, seed })
}

type SeededOptions = CommandOptions & { readonly seed: number }

/** Runs one seed in this thread, so that it can be traced. */
async function runOne(components: CommandComponents, options: SeededOptions): Promise<number> {
  const { write, createProgressBar: openBar, colour } = components
  const bar = openBar()
  const scenario = getScenarioOptions(options.seed, options)
  const summary = await runScenario(scenario, {
    trace: options.trace ? (line) => write(`${line}\n`) : undefined,
    onProgress: (part) => bar.update(part, () => `of seed ${options.seed}`),
  })
  bar.clear()
  write(`${formatScenario(summary)}\n`)
  if (summary.violation !== undefined) {
    return reportViolation(components, { failed: summary, run: runHere, isShrunk: !options.trace })
  }
  write(formatReport(sumRuns([summary]), { colour }))
  return 0
}

function runHere(options: ScenarioOptions): Promise<RunSummary> {
  return runScenario(options)
}

async function runMany(components: CommandComponents, options: SeededOptions): Promise<number> {
  const { write, createProgressBar: openBar, colour, nowMs, startWorkers: openWorkers, cores } = components
  const { seed, seeds, forMs } = options
  const startMs = nowMs()
  const atOnce = Math.min(options.workers ?? cores, seeds)
  const workers = openWorkers(atOnce)
  const runs: RunSummary[] = []
  const bar = openBar()
  try {
    write(`seeds from ${seed}\n`)
    const failed = await runCampaign(
      (index) => workers.run(getScenarioOptions((seed + index) % (MAX_SEED + 1), options)),
      {
        seeds,
        concurrency: atOnce,
        isTimeUp: () => nowMs() - startMs >= forMs,
        onRun(summary) {
          runs.push(summary)
          const part = Math.max(runs.length / seeds, (nowMs() - startMs) / forMs)
          bar.update(part, () => `${runs.length.toLocaleString('en')} seeds`)
        },
      },
    )
    bar.clear()
    if (failed !== undefined)
      return await reportViolation(components, { failed, run: (smaller) => workers.run(smaller), isShrunk: true })
    write(`${runs.length.toLocaleString('en')} seeds without a violation\n${formatReport(sumRuns(runs), { colour })}`)
    return 0
  } finally {
    await workers.end()
  }
}

async function reportViolation(
  { write, createProgressBar: openBar, colour, nowMs }: CommandComponents,
  found: { readonly failed: RunSummary; readonly run: ScenarioRunner['run']; readonly isShrunk: boolean },
): Promise<number> {
  const { failed, run, isShrunk } = found
  const startMs = nowMs()
  write(formatViolation(failed, { colour }))
  if (!isShrunk) return 1
  const bar = openBar()
  const smallest = await shrinkScenario(failed, {
    run,
    isTimeUp() {
      const elapsedMs = nowMs() - startMs
      bar.update(elapsedMs / SHRINK_MS, () => 'reducing the scenario')
      return elapsedMs >= SHRINK_MS
    },
  })
  bar.clear()
  write(
    smallest === failed
      ? 'no smaller scenario reproduces it\n'
      : `\nsmallest scenario that reproduces it:\n${formatViolation(smallest, { colour })}`,
  )
  return 1
}
