import { parseArgs } from 'node:util'
import { MAX_SIGNATURES } from '../../src/protocol/network.ts'
import { drawInteger, createRandomStreams } from '../runtime/random-streams.ts'
import { ALL_FAULTS, FAULTS, type Fault, type ScenarioOptions } from '../scenario.ts'
import { MAX_DAY_SIGNERS } from '../days/day-simulation.ts'
import { INVARIANTS } from '../checks/violation.ts'

/** An invalid command line. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

export interface CommandOptions {
  readonly help: boolean
  /** 32 bits; undefined: any. */
  readonly seed: number | undefined
  readonly seeds: number
  /** Infinity for no limit. */
  readonly forMs: number
  /** Undefined: by seed. */
  readonly nodes: number | undefined
  readonly quorum?: number | undefined
  readonly rounds: number | undefined
  readonly days: number | undefined
  readonly faults: readonly Fault[]
  readonly tables: 'shared' | 'own' | undefined
  readonly realKeys: boolean
  readonly trace: boolean
  readonly workers: number | undefined
}

export const MAX_SEED = 2 ** 32 - 1
const MAX_NODES = 1_600
const SMALL_NODES = { from: 3, to: 9 }
const SMALL_ROUNDS = { from: 10, to: 20 }
const SMALL_DAYS = { from: 2, to: 6 }
const MAX_DAYS = 10_000
const UNITS_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 }

export const HELP = `Usage: npm run simulate -- [options]
       npm run simulate -- members [options]   (dishonest members; see members --help)

Runs networks of real nodes in one process, on a virtual clock, with simulated network, disks, price feeds and databases
that fail, and checks that no row is lost or written twice. All random values depend on the seed. At the first violation it
prints the shortest command that reproduces it, and exits with 1.

Options:
  --seed S        seed of all random values, 0 to ${MAX_SEED} (default: random)
  --nodes N       number of signers, including dishonest ones, at most ${MAX_NODES} (default: ${SMALL_NODES.from} to ${SMALL_NODES.to}, by seed)
  --quorum Q      signatures that make a quorum (default: 2 to a majority, by seed)
  --rounds R      number of rounds (default: ${SMALL_ROUNDS.from} to ${SMALL_ROUNDS.to}, by seed); faults end two rounds before the last
  --days D        number of signed days, in a network of their own with at most ${MAX_DAY_SIGNERS} signers (default: ${SMALL_DAYS.from} to ${SMALL_DAYS.to}, by seed)
  --faults F,…    faults to inject, or all, or none (default: all)
  --tables T      shared: one database for all nodes; own: one for each (default: by seed)
  --real-keys     real secp256k1 signatures instead of hashes
  --seeds COUNT   run this number of seeds, starting with S, on all cores
  --for TIME      time limit, as 90s, 10m or 2h; without --seeds, as many seeds as possible
  --workers W     number of threads (default: one per core)
  --trace         print all events of one seed
  --help          print this help

Faults:
${listed(FAULTS)}

Checked:
${listed(INVARIANTS)}
`

/** @throws {UsageError} */
export function parseOptions(args: readonly string[]): CommandOptions {
  const values = parse(args)
  const forMs = parseDuration(values.for)
  const seeds = parseIntegerOption('seeds', values.seeds, { from: 1, to: MAX_SEED })
  const trace = values.trace ?? false
  if (trace && (seeds !== undefined || forMs !== undefined))
    throw new UsageError('--trace shows one seed: leave out --seeds and --for')
  const { tables } = values
  if (tables !== undefined && tables !== 'shared' && tables !== 'own') {
    throw new UsageError(`--tables ${tables}: expected shared or own`)
  }
  return {
    help: values.help ?? false,
    seed: parseIntegerOption('seed', values.seed, { from: 0, to: MAX_SEED }),
    seeds: seeds ?? (forMs === undefined ? 1 : Number.POSITIVE_INFINITY),
    forMs: forMs ?? Number.POSITIVE_INFINITY,
    nodes: parseIntegerOption('nodes', values.nodes, { from: 1, to: MAX_NODES }),
    quorum: parseIntegerOption('quorum', values.quorum, { from: 1, to: MAX_SIGNATURES }),
    rounds: parseIntegerOption('rounds', values.rounds, { from: 1, to: 1_000_000 }),
    days: parseIntegerOption('days', values.days, { from: 0, to: MAX_DAYS }),
    faults: parseFaults(values.faults),
    tables,
    realKeys: values['real-keys'] ?? false,
    trace,
    workers: parseIntegerOption('workers', values.workers, { from: 1, to: 256 }),
  }
}

/** The scenario of a seed; values that are not given are random. */
export function getScenarioOptions(
  seed: number,
  {
    nodes,
    quorum,
    rounds,
    days,
    faults,
    realKeys,
    tables,
  }: Omit<CommandOptions, 'help' | 'seed' | 'seeds' | 'forMs' | 'trace' | 'workers'>,
): ScenarioOptions {
  const random = createRandomStreams(seed)('size')
  const [drawnNodes, drawnRounds, drawnDays] = [SMALL_NODES, SMALL_ROUNDS, SMALL_DAYS].map(({ from, to }) =>
    drawInteger(random, from, to),
  ) as [number, number, number]
  return {
    seed,
    nodes: nodes ?? drawnNodes,
    ...(quorum !== undefined && { quorum }),
    rounds: rounds ?? drawnRounds,
    days: days ?? drawnDays,
    faults,
    realKeys,
    tables,
  }
}

/** The command that runs a scenario. */
export function formatCommand(options: ScenarioOptions): string {
  const { seed, nodes, quorum, rounds, days = 0, faults, realKeys, tables } = options
  const size = `--nodes ${nodes}${quorum === undefined ? '' : ` --quorum ${quorum}`}`
  const named = faults.length === 0 ? 'none' : faults.length === ALL_FAULTS.length ? 'all' : faults.join(',')
  const rest = `${tables === undefined ? '' : ` --tables ${tables}`}${realKeys === true ? ' --real-keys' : ''}`
  return `npm run simulate -- ${size} --rounds ${rounds} --days ${days} --seed ${seed} --faults ${named}${rest}`
}

function parse(args: readonly string[]) {
  try {
    const { values } = parseArgs({
      args: [...args],
      options: {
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
      },
    })
    return values
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error))
  }
}

/** @throws {UsageError} */
export function parseIntegerOption(
  name: string,
  text: string | undefined,
  range: { readonly from: number; readonly to: number },
): number | undefined {
  if (text === undefined) return undefined
  const value = /^\d{1,12}$/.test(text) ? Number(text) : Number.NaN
  if (value >= range.from && value <= range.to) return value
  throw new UsageError(`--${name} ${text}: expected a whole number from ${range.from} to ${range.to}`)
}

function parseDuration(text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const [, number = '', unit = ''] = /^(\d{1,6})([smh])$/.exec(text) ?? []
  const ms = Number(number) * (UNITS_MS[unit] ?? Number.NaN)
  if (ms > 0) return ms
  throw new UsageError(`--for ${text}: expected a time, as 90s, 10m or 2h`)
}

function parseFaults(text = 'all'): readonly Fault[] {
  if (text === 'all') return ALL_FAULTS
  if (text === 'none' || text === '') return []
  const names = text.split(',').map((name) => name.trim())
  const unknown = names.filter((name) => !Object.hasOwn(FAULTS, name))
  if (unknown.length > 0) {
    throw new UsageError(`--faults ${unknown.join(',')}: the faults are ${ALL_FAULTS.join(', ')}; or all, or none`)
  }
  return ALL_FAULTS.filter((fault) => names.includes(fault))
}

function listed(texts: Readonly<Record<string, string>>): string {
  return Object.entries(texts)
    .map(([name, about]) => `  ${name.padEnd(16)}  ${about}`)
    .join('\n')
}
