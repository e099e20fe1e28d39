import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import process from 'node:process'

export interface Search {
  readonly name: string
  /** Whether Spin must find a run that violates an assertion. */
  readonly expectsCounterexample: boolean
  /** Environment variables for a model that reads its settings at run time. */
  readonly variables?: Readonly<Record<string, string>>
}

/** The models start each line that describes a step with this prefix. */
const STEP_PREFIX = '> '

/** Generates and compiles the verifier for a model in `directory`. Spin calls that program pan. */
export function compileModel(directory: string, model: string, spinFlags: readonly string[]): void {
  execFileSync('spin', [...spinFlags, '-a', model], { cwd: directory })
  // SAFETY skips the search for cycles, since only assertions are checked. NOREDUCE turns off partial order reduction.
  execFileSync('cc', ['-O1', '-w', '-DSAFETY', '-DNOREDUCE', '-o', 'pan', 'pan.c'], { cwd: directory })
}

/** Runs the verifier that was compiled last, prints the result, and returns whether it is the expected one. */
export function runSearch(directory: string, { name, expectsCounterexample, variables }: Search): boolean {
  const runVerifier = (...args: readonly string[]): string =>
    execFileSync(join(directory, 'pan'), args, {
      cwd: directory,
      encoding: 'utf8',
      env: { ...process.env, ...variables },
    })
  const report = runVerifier('-n')

  const hasCounterexample = report.includes('assertion violated')
  const hasPassedFullSearch = report.includes('errors: 0') && !/not completed|depth too small/.test(report)
  const isExpected = expectsCounterexample ? hasCounterexample : hasPassedFullSearch
  const stateCount = /(?<count>\S+) states, stored/.exec(report)?.groups?.['count']
  process.stdout.write(`${isExpected ? 'ok' : 'FAILED'}: ${name}; ${stateCount} states\n`)
  if (hasCounterexample) {
    // Replay the counterexample, and print the steps that the model logs.
    for (const line of runVerifier('-r', '-S').split('\n')) {
      if (line.startsWith(STEP_PREFIX)) process.stdout.write(`    ${line.slice(STEP_PREFIX.length)}\n`)
    }
  } else if (!isExpected) {
    process.stdout.write(report)
  }
  return isExpected
}
