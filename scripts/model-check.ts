import { execFileSync, spawnSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'

// Checks simulation/model/agreement.pml with the Spin model checker. The model describes how a network's members agree on a change
// to its members or settings. The network "splits" if two conflicting changes both collect a quorum of signatures.

const MODEL = 'agreement.pml'

interface Check {
  readonly name: string
  /** Overrides of the constants in the model. */
  readonly defines: readonly string[]
  /** Whether Spin must find a run that violates an assertion. */
  readonly expectsCounterexample: boolean
}

const CHECKS: readonly Check[] = [
  { name: '1 dishonest of 4 never splits (6 attempts, 2 changes)', defines: [], expectsCounterexample: false },
  {
    name: '1 dishonest of 4 never splits (5 attempts, 3 changes)',
    defines: ['ATTEMPTS=5', 'CHANGES=3'],
    expectsCounterexample: false,
  },
  {
    name: '2 dishonest of 7 with a quorum of 5 never split (3 attempts, 2 changes)',
    defines: ['HONEST=5', 'DISHONEST=2', 'QUORUM=5', 'ATTEMPTS=3'],
    expectsCounterexample: false,
  },
  {
    name: 'with the rules of release 0.5, 4 honest members never split (4 attempts, 2 changes)',
    defines: ['RELEASE_0_5', 'HONEST=4', 'DISHONEST=0', 'ATTEMPTS=4'],
    expectsCounterexample: false,
  },
  {
    name: 'with the rules of release 0.5, 1 dishonest of 4 splits the network',
    defines: ['RELEASE_0_5', 'ATTEMPTS=2'],
    expectsCounterexample: true,
  },
  {
    name: '1 dishonest of 5 with a quorum of 3 splits the network',
    defines: ['HONEST=4', 'ATTEMPTS=1'],
    expectsCounterexample: true,
  },
  {
    name: 'a member can complete a change after it has signed another one',
    defines: ['FIND_RELEASED_LOCK', 'ATTEMPTS=2'],
    expectsCounterexample: true,
  },
]

/** Runs one check in `directory`, prints the result, and returns whether it is the expected one. */
function runCheck({ name, defines, expectsCounterexample }: Check, directory: string): boolean {
  const run = (command: string, ...args: readonly string[]): string =>
    execFileSync(command, args, { cwd: directory, encoding: 'utf8' })
  const flags = defines.map((define) => `-D${define}`)
  // Spin generates the C source of a verifier, which it calls pan.
  run('spin', ...flags, '-a', MODEL)
  // SAFETY skips the search for cycles, since only assertions are checked. NOREDUCE turns off partial order reduction.
  run('cc', '-O2', '-w', '-DSAFETY', '-DNOREDUCE', '-o', 'pan', 'pan.c')
  const report = run('./pan')

  const hasCounterexample = report.includes('assertion violated')
  const hasPassedFullSearch = report.includes('errors: 0') && !/not completed|depth too small/.test(report)
  const isExpected = expectsCounterexample ? hasCounterexample : hasPassedFullSearch
  const stateCount = /(?<count>\S+) states, stored/.exec(report)?.groups?.['count']
  process.stdout.write(`${isExpected ? 'ok' : 'FAILED'}: ${name}; ${stateCount} states\n`)
  if (hasCounterexample) {
    // Replay the counterexample, and print the steps that the model logs.
    const steps = run('spin', ...flags, '-t', '-T', MODEL).split('\n')
    for (const step of steps.filter((line) => line.startsWith('attempt '))) process.stdout.write(`    ${step}\n`)
  } else if (!isExpected) {
    process.stdout.write(report)
  }
  return isExpected
}

const missingTools = ['spin', 'cc'].filter((command) => spawnSync(command, ['-V']).error !== undefined)
if (missingTools.length > 0) {
  process.stderr.write(
    `Cannot run ${missingTools.join(' and ')}. Install Spin and a C compiler, for example with: apt install spin gcc\n`,
  )
  process.exit(1)
}

const directory = mkdtempSync(join(tmpdir(), 'gossip-price-model-'))
try {
  copyFileSync(new URL(`../simulation/model/${MODEL}`, import.meta.url), join(directory, MODEL))
  const results = CHECKS.map((check) => runCheck(check, directory))
  process.exitCode = results.includes(false) ? 1 : 0
} finally {
  rmSync(directory, { recursive: true })
}
