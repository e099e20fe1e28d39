import process from 'node:process'
import { parseArgs } from 'node:util'
import { getErrorMessage } from '../src/lib/errors.ts'
import { measureBacklog } from './backlog.ts'
import { measureBackup } from './backup.ts'
import { measureCatchUp } from './catch-up.ts'
import { measureCommands } from './commands.ts'
import { measureDuplicateFlood } from './duplicate-flood.ts'
import { measureFinality } from './finality.ts'
import { measureFlood } from './flood.ts'
import { HOSTILE_INPUTS } from './hostile-inputs.ts'
import { HOSTILE_MESSAGES } from './hostile-messages.ts'
import { measureInputs } from './input-cost.ts'
import { measureLargeDays } from './large-days.ts'
import { measureLatestReaders } from './latest-readers.ts'
import { measureLists } from './lists.ts'
import { measureColdStart, measureNodeCost, measureSettledCost } from './many-signers.ts'
import { measurePriceOf } from './price-of.ts'
import { withNetworks } from './network.ts'
import { prepareVersion } from './node-process.ts'
import { measureOldNetwork } from './old-network.ts'
import { measureOrderJoin } from './order-join.ts'
import { measurePayments } from './payments.ts'
import { measurePrices } from './prices.ts'
import { measureLargeTable } from './large-tables.ts'
import { type Measurement, type SectionResult, describeMachine, formatHeader, formatSection } from './report.ts'
import { measureRunningCost } from './running-cost.ts'
import { measureSignatures } from './signatures.ts'
import { measureSigningDays } from './signing-days.ts'
import { measureSimulatedTraffic } from './simulated-traffic.ts'
import { measureHelp, measureIdle, measureStart } from './start-and-idle.ts'
import { measureStrangerFloods } from './stranger-floods.ts'
import { measureVerifyMemory } from './verify-memory.ts'
import { measureVerify } from './verify.ts'
import { measureCache, measureUnsignedDay, measureYear } from './signed-days.ts'
import { Workbench } from './workbench.ts'

/** A group of measurements that `--only` selects by name. */
interface Section {
  readonly description: string
  /** An optional section runs only if `--only` lists it. */
  readonly optional?: boolean
  /**
   * @param measureOthers - runs the remaining sections. A section that has to wait for minutes calls it in the meantime.
   */
  readonly measure: (workbench: Workbench, measureOthers: () => Promise<void>) => Promise<readonly Measurement[]>
}

const COST_NETWORK_SIZES = [4, 13, 19, 31]

function createCostSection(signers: number): Section {
  // Two cores can't run more than 19 nodes with 10-second rounds.
  const intervalSeconds = signers > 19 ? 60 : 10
  return {
    description: `CPU time, traffic and disk usage of one node among ${signers} connected signers`,
    optional: true,
    measure: (workbench) => measureNodeCost(workbench, { signers, intervalSeconds }),
  }
}

function createSettledSection(signers: number): Section {
  return {
    description: `CPU time and traffic between rounds, among ${signers} settled signers (takes 8 minutes)`,
    optional: true,
    measure: (workbench) => measureSettledCost(workbench, signers),
  }
}

const SECTIONS: Readonly<Record<string, Section>> = {
  idle: {
    description: 'CPU time and memory of nodes between rounds, five minutes after startup',
    measure: measureIdle,
  },
  start: { description: 'CPU time to start a signing node', measure: measureStart },
  'start-1y': {
    description: 'start of a signer with one year of signed days',
    measure: (workbench) => measureOldNetwork(workbench, 365),
  },
  'start-10y': {
    description: 'start of a signer with ten years of signed days',
    measure: (workbench) => measureOldNetwork(workbench, 3_650),
  },
  'start-13k': {
    description:
      'start of a signer with 12,960 signed days, like the quick start after 90 days (takes several minutes)',
    optional: true,
    measure: (workbench) => measureOldNetwork(workbench, 90 * 144),
  },
  backlog: {
    description:
      'peak memory of a signer that starts with 20,000 and with 200,000 waiting rows (takes several minutes)',
    optional: true,
    measure: measureBacklog,
  },
  help: { description: 'CPU time of "gossip-price --help"', measure: measureHelp },
  latest: { description: 'CPU time of /v1/prices/latest with many readers', measure: measureLatestReaders },
  lists: { description: 'CPU time of 500 prices or rounds, beside a bare server', measure: measureLists },
  default: {
    description: 'CPU time and memory of a settled signer with 10-minute rounds (takes up to 26 minutes)',
    optional: true,
    measure: (workbench) => measureRunningCost(workbench, { signers: 4, intervalSeconds: 600, rounds: 1 }),
  },
  'rounds-4': {
    description: 'the same with 10-second rounds (takes 9 minutes)',
    optional: true,
    measure: (workbench) => measureRunningCost(workbench, { signers: 4, intervalSeconds: 10, rounds: 18 }),
  },
  'rounds-8': {
    description: 'the same with 10-second rounds and 8 signers (takes 9 minutes)',
    optional: true,
    measure: (workbench) => measureRunningCost(workbench, { signers: 8, intervalSeconds: 10, rounds: 18 }),
  },
  'prices-4': {
    description: 'cost and latency of a price with 4 signers',
    measure: (workbench) => measurePrices(workbench, { signers: 4, targetCpuMs: 80, targetLatencyMs: 150 }),
  },
  'prices-9': {
    description: 'cost and latency of a price with 9 signers',
    measure: (workbench) => measurePrices(workbench, { signers: 9, targetCpuMs: 250, targetLatencyMs: 150 }),
  },
  'pairs-50': {
    description: 'cost and latency of a price with 4 signers and 50 pairs',
    optional: true,
    measure: (workbench) =>
      measurePrices(workbench, { signers: 4, pairs: 50, targetCpuMs: 10, targetLatencyMs: 1_000 }),
  },
  ...Object.fromEntries(COST_NETWORK_SIZES.map((signers) => [`cost-${signers}`, createCostSection(signers)])),
  ...Object.fromEntries(COST_NETWORK_SIZES.map((signers) => [`settled-${signers}`, createSettledSection(signers)])),
  'together-19': {
    description: 'rows written in the second minute after 19 signers start together, with 10-second rounds',
    optional: true,
    measure: (workbench) =>
      measureColdStart(workbench, { signers: 19, intervalSeconds: 10, settleSeconds: 60, rounds: 6 }),
  },
  'together-31': {
    description: 'rows written from the third minute after 31 signers start together, with 60-second rounds',
    optional: true,
    measure: (workbench) =>
      measureColdStart(workbench, { signers: 31, intervalSeconds: 60, settleSeconds: 120, rounds: 3 }),
  },
  finality: {
    description:
      "time from a round's start until it is final, with all four signers and with one down (takes seven minutes)",
    optional: true,
    measure: measureFinality,
  },
  'messages-31': {
    description: 'messages of 31 signers in the simulator (ignores --compare)',
    optional: true,
    measure: () => measureSimulatedTraffic(31),
  },
  year: {
    description: 'CPU time for the JavaScript client to read a year, and for a node to serve a signed day',
    measure: measureYear,
  },
  'unsigned-day': {
    description: 'CPU time for the JavaScript client to read a day that is not signed yet',
    measure: measureUnsignedDay,
  },
  payments: {
    description: 'CPU time and memory of "gossip-price value" for 10,000 payments',
    measure: measurePayments,
  },
  cache: {
    description: 'requests that reach a node behind an nginx cache (requires nginx)',
    optional: true,
    measure: measureCache,
  },
  signatures: {
    description: 'speed of each secp256k1 implementation (ignores --compare)',
    measure: measureSignatures,
  },
  verify: { description: 'throughput of "gossip-price verify"', measure: measureVerify },
  'verify-memory': {
    description: 'peak memory of "gossip-price verify" for 25 and 250 MB of "prices --json" (takes several minutes)',
    optional: true,
    measure: measureVerifyMemory,
  },
  commands: {
    description: 'CPU time of each command that reads, verifies or exports prices, with 5 and with 50 days',
    measure: measureCommands,
  },
  backup: { description: 'peak memory of "backup" and "restore" with a database of 500 MB', measure: measureBackup },
  'catch-up': { description: 'how fast a new node copies the history from its peers', measure: measureCatchUp },
  'price-of': { description: 'time to read the current price of one of 64 pairs in SQL', measure: measurePriceOf },
  'rows-200k': {
    description: 'query times on a table of 200,000 rows (about one year)',
    measure: (workbench) => measureLargeTable(workbench, 200_000),
  },
  'rows-2m': {
    description: 'query times on a table of 2,000,000 rows (takes several minutes)',
    optional: true,
    measure: (workbench) => measureLargeTable(workbench, 2_000_000),
  },
  'large-days': {
    description: 'CPU time to store, extend and compare a day of 175,000 rows (ignores --compare)',
    measure: measureLargeDays,
  },
  'signing-days': {
    description: 'peak memory while four signers sign two days of 172,800 rows, and a lagging peer copies them',
    optional: true,
    measure: measureSigningDays,
  },
  join: {
    description: 'cost of joining 10,000 orders to their prices, with 1 and with 64 pairs',
    measure: measureOrderJoin,
  },
  strangers: {
    description: 'CPU time of a signer, and lost rows, while peers without a key flood it in five ways',
    measure: measureStrangerFloods,
  },
  'hostile-inputs': {
    description: 'peak memory and longest standstill of a node to which a signer sends costly inputs',
    measure: (workbench) => measureInputs(workbench, HOSTILE_INPUTS),
  },
  'hostile-messages': {
    description: 'the same for long or costly messages about signed days and members',
    measure: (workbench) => measureInputs(workbench, HOSTILE_MESSAGES),
  },
  duplicates: {
    description: 'CPU time of a signer while a peer without a key floods it with duplicates',
    measure: measureDuplicateFlood,
  },
  flood: {
    description: 'memory before and after a flood of invalid messages',
    optional: true,
    measure: measureFlood,
  },
}

function formatSectionList({ optional }: { readonly optional: boolean }): string {
  return Object.entries(SECTIONS)
    .filter(([, section]) => (section.optional ?? false) === optional)
    .map(([name, { description }]) => `  ${name.padEnd(19)}  ${description}`)
    .join('\n')
}

const HELP = `Usage: npm run bench -- [options]

Measures the resource usage of real node processes on this machine, and query times on large tables. It takes over twenty
minutes, and longer with --compare. It requires Linux, and doesn't use the internet.

Options:
  --only NAME[,NAME]   measure only these sections
  --compare DIRECTORY  also measure the checkout in DIRECTORY, which needs its node_modules, and print the ratio of this
                       version's results to that version's
  --json               print JSON
  --help               print this help

Sections:
${formatSectionList({ optional: false })}

Sections that run only with --only:
${formatSectionList({ optional: true })}
`

const OPTIONS = {
  only: { type: 'string' },
  compare: { type: 'string' },
  json: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h', default: false },
} as const

async function run(): Promise<void> {
  const { values: options } = parseArgs({ options: OPTIONS })
  if (options.help) {
    process.stdout.write(HELP)
    return
  }
  if (process.platform !== 'linux') throw new Error('the benchmark requires Linux, because it reads /proc')

  const names = selectSections(options.only)
  const directories = [`${import.meta.dirname}/..`]
  if (options.compare !== undefined) directories.push(options.compare)
  const versions = await Promise.all(directories.map(prepareVersion))

  const stopping = new AbortController()
  process.once('SIGINT', () => stopping.abort())
  const workbench = new Workbench(versions, stopping.signal)
  const machine = describeMachine()
  const results: SectionResult[] = []
  if (!options.json) process.stdout.write(`${machine}\n\n${formatHeader(versions.length > 1)}`)

  const remaining = new Set(names)
  const measureRemaining = async (): Promise<void> => {
    for (const section of remaining) {
      remaining.delete(section)
      const result = await measureSection(workbench, section, measureRemaining)
      if (stopping.signal.aborted) return
      results.push(result)
      if (!options.json) process.stdout.write(formatSection(result))
    }
  }

  try {
    // Start one node and stop it again, to fill Node.js's compile cache. With an empty cache, nodes use more CPU and memory.
    await withNetworks(workbench, { signers: 1, intervalSeconds: 86_400 }, async () => undefined)
    await measureRemaining()
  } finally {
    await workbench.close()
  }

  if (options.json) process.stdout.write(`${JSON.stringify({ machine, results }, undefined, 2)}\n`)
  const hasFailed = results.some(({ error }) => error !== undefined)
  if (stopping.signal.aborted || hasFailed) process.exitCode = 1
}

/** @param only - the value of `--only` */
function selectSections(only: string | undefined): readonly string[] {
  const allNames = Object.keys(SECTIONS)
  if (only === undefined) return allNames.filter((name) => SECTIONS[name]?.optional !== true)

  const names = only.split(',')
  const unknown = names.find((name) => !allNames.includes(name))
  if (unknown !== undefined) throw new Error(`unknown section ${unknown}: expected one of ${allNames.join(', ')}`)
  return names
}

/** Measures one section. An error is returned in the result instead of thrown, so that the other sections still run. */
async function measureSection(
  workbench: Workbench,
  section: string,
  measureOthers: () => Promise<void>,
): Promise<SectionResult> {
  try {
    const measurements = await SECTIONS[section]?.measure(workbench, measureOthers)
    return { section, measurements: measurements ?? [] }
  } catch (error) {
    return { section, measurements: [], error: getErrorMessage(error) }
  }
}

try {
  await run()
} catch (error) {
  process.stderr.write(`bench: ${getErrorMessage(error)}\n`)
  process.exitCode = 1
}
