import process from 'node:process'
import { parseArgs } from 'node:util'
import { measureCatchUp } from './catch-up.ts'
import { measureFlood } from './flood.ts'
import { measureColdStart, measureNodeCost } from './many-signers.ts'
import { withNetworks } from './network.ts'
import { prepareVersion } from './node-process.ts'
import { measurePayments } from './payments.ts'
import { measurePrices } from './prices.ts'
import { measureLargeTable } from './large-tables.ts'
import { type Measurement, type SectionResult, describeMachine, formatHeader, formatSection } from './report.ts'
import { measureSimulatedTraffic } from './simulated-traffic.ts'
import { measureIdle, measureStart } from './start-and-idle.ts'
import { measureVerify } from './verify.ts'
import { measureCache, measureYear } from './year.ts'
import { Workbench } from './workbench.ts'

interface Section {
  readonly description: string
  /** Measured only when it is named. */
  readonly optional?: boolean
  /** @param others - measures the other sections, for one that has to wait for minutes */
  readonly measure: (workbench: Workbench, others: () => Promise<void>) => Promise<readonly Measurement[]>
}

const SECTIONS: Readonly<Record<string, Section>> = {
  idle: {
    description: 'CPU time and memory of nodes between rounds, five minutes after the start',
    measure: measureIdle,
  },
  start: { description: 'CPU time to start a signing node', measure: measureStart },
  'prices-4': {
    description: 'cost and duration of a price with 4 signers',
    measure: (workbench) => measurePrices(workbench, { signers: 4, targetCpuMs: 80, targetMs: 150 }),
  },
  'prices-9': {
    description: 'the same with 9 signers',
    measure: (workbench) => measurePrices(workbench, { signers: 9, targetCpuMs: 250, targetMs: 150 }),
  },
  'pairs-50': {
    description: 'the same with 4 signers and 50 pairs; only with --only pairs-50',
    optional: true,
    measure: (workbench) => measurePrices(workbench, { signers: 4, pairs: 50, targetCpuMs: 10, targetMs: 1_000 }),
  },
  ...Object.fromEntries(
    [4, 13, 19, 31].map((signers): [string, Section] => [
      `cost-${signers}`,
      {
        description: `CPU time, traffic and disk of one node among ${signers} connected signers; only with --only`,
        optional: true,
        measure: (workbench) => measureNodeCost(workbench, { signers, intervalSeconds: signers > 19 ? 60 : 10 }),
      },
    ]),
  ),
  'together-19': {
    description: 'rows in the second minute after 19 signers start together, with rounds of 10 s; only with --only',
    optional: true,
    measure: (workbench) =>
      measureColdStart(workbench, { signers: 19, intervalSeconds: 10, settleSeconds: 60, rounds: 6 }),
  },
  'together-31': {
    description: 'the same from the third minute, with 31 signers and rounds of 60 s; only with --only',
    optional: true,
    measure: (workbench) =>
      measureColdStart(workbench, { signers: 31, intervalSeconds: 60, settleSeconds: 120, rounds: 3 }),
  },
  'messages-31': {
    description: 'messages of 31 signers in the simulator, for this version only; only with --only',
    optional: true,
    measure: () => measureSimulatedTraffic(31),
  },
  year: {
    description: 'CPU time in which the JavaScript client reads a year, and in which a node returns a signed day',
    measure: measureYear,
  },
  payments: {
    description: 'CPU time and memory in which gossip-price value values 10,000 payments',
    measure: measurePayments,
  },
  cache: {
    description: 'requests to a node behind nginx as a cache; only with --only cache, needs nginx',
    optional: true,
    measure: measureCache,
  },
  verify: { description: 'rows that gossip-price verify checks', measure: measureVerify },
  'catch-up': { description: 'how fast a new node copies the history of others', measure: measureCatchUp },
  'rows-200k': {
    description: 'duration of queries in a table of 200,000 rows, about one year',
    measure: (workbench) => measureLargeTable(workbench, 200_000),
  },
  'rows-2m': {
    description: 'the same with 2,000,000 rows; only with --only rows-2m, takes some minutes',
    optional: true,
    measure: (workbench) => measureLargeTable(workbench, 2_000_000),
  },
  flood: {
    description: 'memory before and after many invalid messages; only with --only flood',
    optional: true,
    measure: measureFlood,
  },
}

const HELP = `Usage: npm run bench -- [options]

Measures the resource use of nodes on this machine, each a process of its own, and queries in large tables. Takes about
eight minutes, and twenty with --compare. Needs Linux, and no internet.

Options:
  --only NAME[,NAME]   measure only these sections
  --compare DIRECTORY  measure another version of gossip-price too, in turn with this one, and print the ratio of this
                       one to the other; the directory is a checkout with its node_modules
  --json               print JSON
  --help               print this help

Sections:
${Object.entries(SECTIONS)
  .map(([name, { description }]) => `  ${name.padEnd(19)}  ${description}`)
  .join('\n')}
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
  if (process.platform !== 'linux') throw new Error('the benchmark reads /proc, which only Linux has')
  const names = options.only?.split(',') ?? Object.keys(SECTIONS).filter((name) => SECTIONS[name]?.optional !== true)
  const unknown = names.find((name) => !Object.hasOwn(SECTIONS, name))
  if (unknown !== undefined) {
    throw new Error(`unknown section ${unknown}: the sections are ${Object.keys(SECTIONS).join(', ')}`)
  }
  const directories = [`${import.meta.dirname}/..`, ...(options.compare === undefined ? [] : [options.compare])]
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
    // Fills the compile caches, without which nodes need more time and memory.
    await withNetworks(workbench, { signers: 1, intervalSeconds: 86_400 }, async () => undefined)
    await measureRemaining()
  } finally {
    await workbench.close()
  }
  if (options.json) process.stdout.write(`${JSON.stringify({ machine, results }, undefined, 2)}\n`)
  if (stopping.signal.aborted || results.some(({ error }) => error !== undefined)) process.exitCode = 1
}

async function measureSection(
  workbench: Workbench,
  section: string,
  others: () => Promise<void>,
): Promise<SectionResult> {
  try {
    return { section, measurements: (await SECTIONS[section]?.measure(workbench, others)) ?? [] }
  } catch (error) {
    return { section, measurements: [], error: error instanceof Error ? error.message : String(error) }
  }
}

try {
  await run()
} catch (error) {
  process.stderr.write(`bench: ${error instanceof Error ? error.message : String(error)}\n`)
  process.exitCode = 1
}
