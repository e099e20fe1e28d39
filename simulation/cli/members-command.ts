import { parseArgs } from 'node:util'
import { getErrorMessage } from '../../src/lib/errors.ts'
import type { CommandComponents } from './command.ts'
import {
  type RemovalOutcome,
  type RemovalScenario,
  getMaxRemovalRounds,
  simulateRemoval,
} from '../members/removal-simulation.ts'
import { MAX_SEED, UsageError, parseIntegerOption } from './options.ts'
import { createRandomStreams } from '../runtime/random-streams.ts'
import { loadReleasedAgreement } from '../members/released-agreement.ts'

const HELP = `Usage: npm run simulate -- members [options]

Simulates honest members that remove dishonest ones, after a period of lost messages, crashes and competing changes. Checks
that the network never splits, and that the removal takes effect within the bound in docs/protocol.md. Lists the seeds that
fail, and then exits with 1.

Options:
  --seed S            first seed, 0 to ${MAX_SEED} (default: random)
  --seeds COUNT       number of seeds (default: 100)
  --members N         number of members (default: 4)
  --quorum Q          approvals that a change needs (default: more than two thirds)
  --dishonest F       dishonest members (default: 1)
  --offline M         honest members that go offline before the removal (default: 0)
  --release DIR       a checkout of release 0.5, with its dependencies installed
  --release-nodes K   honest members that run that release (default: all)
  --help              print this help
`

const OPTIONS = {
  seed: { type: 'string' },
  seeds: { type: 'string' },
  members: { type: 'string' },
  quorum: { type: 'string' },
  dishonest: { type: 'string' },
  offline: { type: 'string' },
  release: { type: 'string' },
  'release-nodes': { type: 'string' },
  help: { type: 'boolean', short: 'h' },
} as const

const MAX_MEMBERS = 16
/** How many failed seeds of each kind are printed. */
const MAX_LISTED_SEEDS = 10

type Values = ReturnType<typeof parseValues>

/**
 * Runs `npm run simulate -- members args`.
 *
 * @returns the exit code
 */
export async function runMembersCommand(
  components: Pick<CommandComponents, 'write' | 'writeError' | 'createProgressBar' | 'generateSeed'>,
  args: readonly string[],
): Promise<number> {
  const { write, writeError, createProgressBar: openBar, generateSeed: randomSeed } = components
  try {
    const values = parseValues(args)
    if (values.help === true) {
      write(HELP)
      return 0
    }
    const firstSeed = parseIntegerOption('seed', values.seed, { from: 0, to: MAX_SEED }) ?? randomSeed()
    const seedCount = parseIntegerOption('seeds', values.seeds, { from: 1, to: MAX_SEED }) ?? 100
    const scenario = await readScenario(values)

    write(`seeds from ${firstSeed}\n`)
    const bar = openBar()
    const outcomes = new Map<number, RemovalOutcome>()
    for (let index = 0; index < seedCount; index++) {
      const seed = (firstSeed + index) % (MAX_SEED + 1)
      outcomes.set(seed, simulateRemoval(createRandomStreams(seed)('removal'), scenario))
      bar.update(outcomes.size / seedCount, () => `${outcomes.size} seeds`)
    }
    bar.clear()
    write(formatOutcomes(outcomes, scenario))
    return [...outcomes.values()].every(({ kind }) => kind === 'removed') ? 0 : 1
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    writeError(`${error.message}\n(members --help lists the options)\n`)
    return 1
  }
}

function parseValues(args: readonly string[]) {
  try {
    return parseArgs({ args: [...args], options: OPTIONS }).values
  } catch (error) {
    throw new UsageError(getErrorMessage(error), { cause: error })
  }
}

async function readScenario(values: Values): Promise<RemovalScenario> {
  const members = parseIntegerOption('members', values.members, { from: 3, to: MAX_MEMBERS }) ?? 4
  const majority = Math.floor(members / 2) + 1
  const quorum =
    parseIntegerOption('quorum', values.quorum, { from: majority, to: members }) ?? Math.floor((2 * members) / 3) + 1
  const dishonest = parseIntegerOption('dishonest', values.dishonest, { from: 0, to: members - 1 }) ?? 1
  const honest = members - dishonest
  const offline = parseIntegerOption('offline', values.offline, { from: 0, to: honest - 1 }) ?? 0
  const count = parseIntegerOption('release-nodes', values['release-nodes'], { from: 1, to: honest })
  const scenario = { members, quorum, dishonest, offline }
  const directory = values.release
  if (directory === undefined) {
    if (count !== undefined) throw new UsageError('--release-nodes needs --release')
    return scenario
  }
  const open = await loadReleasedAgreement(directory).catch((error: unknown) => {
    throw new UsageError(`--release ${directory}: ${getErrorMessage(error)}`, { cause: error })
  })
  return { ...scenario, released: { open, count: count ?? honest } }
}

function formatOutcomes(outcomes: ReadonlyMap<number, RemovalOutcome>, scenario: RemovalScenario): string {
  const rounds = [...outcomes.values()]
    .flatMap((outcome) => (outcome.kind === 'removed' ? [outcome.rounds] : []))
    .toSorted((a, b) => a - b)
  const median = rounds[Math.floor(rounds.length / 2)]
  const timing =
    median === undefined
      ? ''
      : `, after ${median} rounds (median), at most ${rounds.at(-1)}; the limit is ${getMaxRemovalRounds(scenario)}`
  const lines = [`removed: ${rounds.length} of ${outcomes.size} seeds${timing}`]
  for (const kind of ['split', 'blocked', 'postponed'] as const) {
    const seeds = [...outcomes].filter(([, outcome]) => outcome.kind === kind).map(([seed]) => seed)
    const examples = seeds.length === 0 ? '' : ` (seeds ${seeds.slice(0, MAX_LISTED_SEEDS).join(', ')})`
    lines.push(`${kind}: ${seeds.length}${examples}`)
  }
  return `${lines.join('\n')}\n`
}
