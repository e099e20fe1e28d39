import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type CommandComponents, runCommand } from '../../simulation/cli/command.ts'
import { formatCommand, parseOptions, getScenarioOptions } from '../../simulation/cli/options.ts'
import { createProgressBar } from '../../src/cli/output/progress-bar.ts'
import type { RunSummary } from '../../simulation/run-summary.ts'
import { runScenario } from '../../simulation/run-summary.ts'
import { shrinkScenario } from '../../simulation/cli/campaign.ts'
import { ALL_FAULTS, FAULTS, type ScenarioOptions } from '../../simulation/scenario.ts'
import { INVARIANTS } from '../../simulation/checks/violation.ts'

function createComponents(written: string[], errors: string[]): CommandComponents {
  return {
    write: (text) => written.push(text),
    writeError: (text) => errors.push(text),
    createProgressBar: () => createProgressBar({ write: () => true }),
    useColor: false,
    nowMs: () => performance.now(),
    generateSeed: () => 7,
    cores: 1,
    startWorkers: () => ({ run: (options) => runScenario(options), stop: () => Promise.resolve() }),
  }
}

async function simulate(args: string, components: Partial<CommandComponents> = {}) {
  const written: string[] = []
  const errors: string[] = []
  const exitCode = await runCommand({ ...createComponents(written, errors), ...components }, args.split(' '))
  return { exitCode, written: written.join(''), errors: errors.join('') }
}

describe('npm run simulate', () => {
  it('prints the scenario, and the number of messages and SQL statements per row', async () => {
    const { exitCode, written } = await simulate('--nodes 3 --rounds 3 --days 1 --seed 3 --faults loss,crash')
    assert.equal(exitCode, 0, written)
    assert.match(written, /^seed 3: 3 nodes, 3 rounds of \d+ s, .* 0 dishonest$/m)
    assert.match(written, /^rows +\d+ committed/m)
    assert.match(written, /^messages +[\d,]+, \S+ per row; \S+ bytes per row/m)
    assert.match(written, /^days +1, 0 of them /m)
    assert.match(written, /^SQL +\S+ write and \S+ read /m)
  })

  it('runs many seeds, or as many as the time limit allows', async () => {
    const few = await simulate('--seeds 2 --nodes 3 --rounds 3 --days 0')
    assert.equal(few.exitCode, 0, few.written)
    assert.match(few.written, /^seeds from 7\n2 seeds without a violation$/m)
    let nowMs = 0
    const timed = await simulate('--for 1s --nodes 3 --rounds 3 --days 0', { nowMs: () => (nowMs += 300) })
    assert.match(timed.written, /^[23] seeds without a violation$/m)
  })

  it('prints one readable line per event with --trace', async () => {
    const { written } = await simulate('--nodes 3 --rounds 3 --days 0 --seed 1 --faults crash --trace')
    assert.match(written, /^01-01 23:48:0\d\.\d{3} n0 +starts, process 1$/m)
    assert.match(written, /^\S+ \S+ table +prices 0x[0-9a-f]{64} of n\d$/m)
  })

  it('lists all faults and invariants in its help', async () => {
    const { exitCode, written } = await simulate('--help')
    assert.equal(exitCode, 0)
    for (const name of [...ALL_FAULTS, ...Object.keys(INVARIANTS)])
      assert.match(written, new RegExp(`^  ${name} `, 'm'))
  })

  it('rejects invalid arguments with an error', async () => {
    for (const [args, message] of [
      ['--nodes 0', '--nodes 0: expected an integer from 1 to 1600'],
      ['--faults rain', `--faults rain: expected all, none, or any of ${ALL_FAULTS.join(', ')}`],
      ['--for 10', '--for 10: expected a duration, such as 90s, 10m or 2h'],
      ['--tables two', '--tables two: expected shared or own'],
      ['--trace --seeds 2', '--trace only works with a single seed'],
      ['--rain', "Unknown option '--rain'"],
    ] as const) {
      const { exitCode, errors, written } = await simulate(args)
      assert.deepEqual([exitCode, written], [1, ''])
      assert.ok(errors.startsWith(message), errors)
    }
  })

  it('prints a command that reproduces the scenario', () => {
    const scenario = getScenarioOptions(9, { ...parseOptions(['--faults', 'crash,loss']), nodes: 5 })
    const again = parseOptions(formatCommand(scenario).split(' ').slice(4))
    assert.deepEqual(getScenarioOptions(again.seed ?? -1, again), scenario)
  })
})

/** A fake simulator that fails if a scenario has crashes, at least four nodes and at least five rounds. */
async function run(options: ScenarioOptions): Promise<RunSummary> {
  const isBroken = options.faults.includes('crash') && options.nodes >= 4 && options.rounds >= 5
  const violation = isBroken ? { invariant: 'no-lost-row', message: 'planted', cause: undefined } : undefined
  return { options, tables: 'own', violation } as unknown as RunSummary
}

describe('shrinking a failed scenario', () => {
  it('reduces faults, rounds and nodes to the minimum that reproduces it', async () => {
    const failed = await run({ seed: 1, nodes: 9, rounds: 14, faults: ALL_FAULTS })
    const { options } = await shrinkScenario(failed, { run, isTimeUp: () => false })
    assert.deepEqual(options, { seed: 1, nodes: 4, rounds: 5, faults: ['crash'], tables: 'own' })
  })

  it('returns the original scenario when there is no time left', async () => {
    const failed = await run({ seed: 1, nodes: 9, rounds: 14, faults: Object.keys(FAULTS) as typeof ALL_FAULTS })
    assert.equal(await shrinkScenario(failed, { run, isTimeUp: () => true }), failed)
  })
})
