import { randomInt } from 'node:crypto'
import process from 'node:process'
import { parseArgs } from 'node:util'
import { type FuzzOptions, type FuzzResult, fuzz } from './run.ts'
import { TARGETS } from './all-targets.ts'

const HELP = `Usage: npm run fuzz -- [options]

Feeds mutated valid inputs and random bytes to the decoders below. Exits with status 1 as soon as an input makes a decoder
throw, violate a rule or take longer than 5 seconds.

Options:
  --target NAME   fuzz only this target
  --inputs N      number of inputs per target (default: 100000)
  --time SECONDS  time limit per target
  --seed S        seed for generating the inputs (default: random)
  --path P        replay the input with this path, as printed by a failure (requires --target and --seed)

Targets:
${TARGETS.map(({ name, description }) => `  ${name.padEnd(18)}  ${description}`).join('\n')}
`

const MAX_LISTED_OUTCOMES = 8

/** Formats the number of inputs, their rate, and the most frequent outcomes. */
function formatSummary({ outcomes }: FuzzResult, elapsedMs: number): string {
  const byFrequency = [...outcomes].toSorted(([, countA], [, countB]) => countB - countA)
  const inputCount = byFrequency.reduce((total, [, count]) => total + count, 0)
  const inputsPerSecond = Math.round((1_000 * inputCount) / elapsedMs)
  const listed = byFrequency.slice(0, MAX_LISTED_OUTCOMES).map(([outcome, count]) => `${outcome} ${count}`)
  return `${inputCount} inputs, ${inputsPerSecond}/s: ${listed.join(', ')}`
}

const { values: flags } = parseArgs({
  options: {
    target: { type: 'string' },
    inputs: { type: 'string', default: '100000' },
    time: { type: 'string', default: '86400' },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
    path: { type: 'string' },
    help: { type: 'boolean', short: 'h', default: false },
  },
})
const targets = TARGETS.filter(({ name }) => flags.target === undefined || name === flags.target)
const seed = Number(flags.seed)
const numRuns = Number(flags.inputs)
const timeLimitMs = 1_000 * Number(flags.time)

const areFlagsValid = targets.length > 0 && seed >= 0 && numRuns >= 0 && timeLimitMs > 0
if (flags.help || !areFlagsValid) {
  process.stdout.write(HELP)
  process.exit(flags.help ? 0 : 1)
}

const options: FuzzOptions = { seed, numRuns, timeLimitMs }
if (flags.path !== undefined) options.path = flags.path

for (const target of targets) {
  const startedAtMs = performance.now()
  const result = await fuzz(target, options)
  if (result.failure !== undefined) {
    process.stdout.write(`${target.name}: ${result.failure}\n`)
    process.stdout.write(`To reproduce: npm run fuzz -- --target ${target.name} --seed ${seed}\n`)
    process.exit(1)
  }
  process.stdout.write(`${target.name}: ${formatSummary(result, performance.now() - startedAtMs)}\n`)
}
