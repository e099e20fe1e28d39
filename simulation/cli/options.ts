import { type ParseArgsOptionsConfig, parseArgs } from 'node:util'
import { getErrorMessage } from '../../src/lib/errors.ts'
import { MAX_SIGNATURES } from '../../src/protocol/network.ts'
import { INVARIANTS } from '../checks/violation.ts'
import { MAX_DAY_SIGNERS } from '../days/day-simulation.ts'
import { createRandomStreams, drawInteger } from '../runtime/random-streams.ts'
import { ALL_FAULTS, FAULTS, type Fault, type ScenarioOptions } from '../scenario.ts'
import { createUsageError } from './usage.ts'

export const MAX_SEED = 2 ** 32 - 1
const MAX_NODES = 1_600
const MAX_ROUNDS = 1_000_000
const MAX_DAYS = 10_000
const MAX_WORKERS = 256
/** If the user doesn't set a size, each seed draws it from these ranges. */
const DEFAULT_NODES = { min: 3, max: 9 }
const DEFAULT_ROUNDS = { min: 10, max: 20 }
const DEFAULT_DAYS = { min: 2, max: 6 }
const MS_BY_UNIT: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 }

const FLAGS = {
  seed: { type: 'string' },
  seeds: { type: 'string' },
  for: { type: 'string' },
  nodes: { type: 'string' },
  quorum: { type: 'string' },
  rounds: { type: 'string' },
  days: { type: 'string' },
  faults: { type: 'string' },
  tables: { type: 'string' },
  'real-keys': { type: 'boolean' },
  trace: { type: 'boolean' },
  workers: { type: 'string' },
  help: { type: 'boolean', short: 'h' },
} as const

export const HELP = `Usage: npm run simulate -- [options]
       npm run simulate -- members [options]   (simulate dishonest members; see members --help)
       npm run simulate -- liar [options]      (simulate one dishonest signer of four; see liar --help)

Runs networks of real nodes in one process on a virtual clock, injects faults into the simulated network, disks, price
sources and databases, and checks invariants such as that no row is lost or written twice. A seed determines the whole run.
At the first violation, it prints the shortest command that reproduces it, and exits with status 1.

Options:
  --seed S        the seed, from 0 to ${MAX_SEED} (default: random)
  --nodes N       number of signers, including dishonest ones, at most ${MAX_NODES} (default: ${formatRange(DEFAULT_NODES)})
  --quorum Q      number of signatures in a quorum (default: 2 to a majority)
  --rounds R      number of rounds; the last two have no faults (default: ${formatRange(DEFAULT_ROUNDS)})
  --days D        number of days to sign, in a separate network of at most ${MAX_DAY_SIGNERS} signers (default: ${formatRange(DEFAULT_DAYS)})
  --faults F,…    faults to inject, or all, or none (default: all)
  --tables T      shared for one database, or own for one per node (default: either)
  --real-keys     use real secp256k1 signatures instead of hashes
  --seeds COUNT   run this many seeds in parallel, starting with S
  --for TIME      time limit, such as 90s, 10m or 2h; without --seeds, run as many seeds as fit
  --workers W     number of threads (default: one per core)
  --trace         print every event of a single seed
  --help          print this help

Where the default is a range, the seed determines the value.

Faults:
${formatDefinitions(FAULTS)}

Invariants:
${formatDefinitions(INVARIANTS)}
`

/** The options that shape each seed's scenario. A value that is undefined is derived from the seed. */
interface ScenarioFlags {
  readonly nodes: number | undefined
  readonly quorum?: number | undefined
  readonly rounds: number | undefined
  readonly days: number | undefined
  readonly faults: readonly Fault[]
  readonly tables: 'shared' | 'own' | undefined
  readonly realKeys: boolean
}

/** The parsed command line of `npm run simulate`. `HELP` describes the options. */
export interface CommandOptions extends ScenarioFlags {
  readonly help: boolean
  readonly seed: number | undefined
  /** Infinity if only the time is limited. */
  readonly seeds: number
  /** Infinity if only the number of seeds is limited. */
  readonly timeLimitMs: number
  readonly trace: boolean
  readonly workers: number | undefined
}

/** Both ends are inclusive. */
interface IntegerRange {
  readonly min: number
  readonly max: number
}

/** @throws a usage error if the arguments are invalid */
export function parseOptions(args: readonly string[]): CommandOptions {
  const values = parseFlags(args, FLAGS)
  const timeLimitMs = parseDuration(values.for)
  const seeds = parseIntegerOption('seeds', values.seeds, { min: 1, max: MAX_SEED })
  const trace = values.trace ?? false
  if (trace && (seeds !== undefined || timeLimitMs !== undefined)) {
    throw createUsageError('--trace only works with a single seed: remove --seeds and --for')
  }
  const { tables } = values
  if (tables !== undefined && tables !== 'shared' && tables !== 'own') {
    throw createUsageError(`--tables ${tables}: expected shared or own`)
  }

  const defaultSeeds = timeLimitMs === undefined ? 1 : Number.POSITIVE_INFINITY
  return {
    help: values.help ?? false,
    seed: parseIntegerOption('seed', values.seed, { min: 0, max: MAX_SEED }),
    seeds: seeds ?? defaultSeeds,
    timeLimitMs: timeLimitMs ?? Number.POSITIVE_INFINITY,
    nodes: parseIntegerOption('nodes', values.nodes, { min: 1, max: MAX_NODES }),
    quorum: parseIntegerOption('quorum', values.quorum, { min: 1, max: MAX_SIGNATURES }),
    rounds: parseIntegerOption('rounds', values.rounds, { min: 1, max: MAX_ROUNDS }),
    days: parseIntegerOption('days', values.days, { min: 0, max: MAX_DAYS }),
    faults: parseFaults(values.faults),
    tables,
    realKeys: values['real-keys'] ?? false,
    trace,
    workers: parseIntegerOption('workers', values.workers, { min: 1, max: MAX_WORKERS }),
  }
}

/** Returns the seed of the run with the given index. Seeds wrap around after `MAX_SEED`. */
export function getNthSeed(firstSeed: number, index: number): number {
  return (firstSeed + index) % (MAX_SEED + 1)
}

/** Returns the options for one seed, and draws the sizes that the user hasn't set. */
export function getScenarioOptions(seed: number, flags: ScenarioFlags): ScenarioOptions {
  // All three sizes are always drawn, so that setting one doesn't change the others.
  const random = createRandomStreams(seed)('size')
  const drawnNodes = drawInteger(random, DEFAULT_NODES.min, DEFAULT_NODES.max)
  const drawnRounds = drawInteger(random, DEFAULT_ROUNDS.min, DEFAULT_ROUNDS.max)
  const drawnDays = drawInteger(random, DEFAULT_DAYS.min, DEFAULT_DAYS.max)

  const { nodes = drawnNodes, rounds = drawnRounds, days = drawnDays, quorum, faults, realKeys, tables } = flags
  return { seed, nodes, quorum, rounds, days, faults, realKeys, tables }
}

/** Returns the command line that reproduces a scenario. */
export function formatCommand(options: ScenarioOptions): string {
  const { seed, nodes, quorum, rounds, days = 0, faults, realKeys, tables } = options
  const args = [`--nodes ${nodes}`]
  if (quorum !== undefined) args.push(`--quorum ${quorum}`)
  args.push(`--rounds ${rounds}`, `--days ${days}`, `--seed ${seed}`, `--faults ${formatFaults(faults)}`)
  if (tables !== undefined) args.push(`--tables ${tables}`)
  if (realKeys === true) args.push('--real-keys')
  return `npm run simulate -- ${args.join(' ')}`
}

/** @throws a usage error if an option is unknown, or has no value */
export function parseFlags<Flags extends ParseArgsOptionsConfig>(args: readonly string[], flags: Flags) {
  try {
    return parseArgs({ args: [...args], options: flags }).values
  } catch (error) {
    throw createUsageError(getErrorMessage(error), { cause: error })
  }
}

/**
 * Returns undefined if the option was not passed.
 *
 * @throws a usage error if the value is not an integer within the range
 */
export function parseIntegerOption(name: string, text: string | undefined, range: IntegerRange): number | undefined {
  if (text === undefined) return undefined
  const value = Number(text)
  if (/^\d{1,12}$/.test(text) && value >= range.min && value <= range.max) return value
  throw createUsageError(`--${name} ${text}: expected an integer from ${formatRange(range)}`)
}

function parseDuration(text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const { amount = '0', unit = '' } = /^(?<amount>\d{1,6})(?<unit>[smh])$/.exec(text)?.groups ?? {}
  const durationMs = Number(amount) * (MS_BY_UNIT[unit] ?? 0)
  if (durationMs > 0) return durationMs
  throw createUsageError(`--for ${text}: expected a duration, such as 90s, 10m or 2h`)
}

function parseFaults(text = 'all'): readonly Fault[] {
  if (text === 'all') return ALL_FAULTS
  if (text === 'none' || text === '') return []

  const names = text.split(',').map((name) => name.trim())
  const unknownNames = names.filter((name) => !Object.hasOwn(FAULTS, name))
  if (unknownNames.length > 0) {
    throw createUsageError(`--faults ${unknownNames.join(',')}: expected all, none, or any of ${ALL_FAULTS.join(', ')}`)
  }
  // The order in which faults are scheduled affects the run, so it must not depend on the order on the command line.
  return ALL_FAULTS.filter((fault) => names.includes(fault))
}

function formatFaults(faults: readonly Fault[]): string {
  if (faults.length === 0) return 'none'
  return faults.length === ALL_FAULTS.length ? 'all' : faults.join(',')
}

function formatRange({ min, max }: IntegerRange): string {
  return `${min} to ${max}`
}

export function formatDefinitions(descriptionsByName: Readonly<Record<string, string>>): string {
  return Object.entries(descriptionsByName)
    .map(([name, description]) => `  ${name.padEnd(16)}  ${description}`)
    .join('\n')
}
