// Times each command that reads, verifies or exports prices, to reveal one that is slower or scales worse than the others.

import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type SignedStatement, createEquivocation } from '../src/core/consensus/equivocation.ts'
import { formatEvidence } from '../src/db/disk/evidence.ts'
import type { Price } from '../src/protocol/price.ts'
import type { PriceStatement, Signature } from '../src/protocol/statement.ts'
import { alice } from '../test/helpers/protocol/statements.ts'
import { SETTINGS, SIGNERS, type SampleDays, attest, createRecentDays, serveSignedDays } from './days-server.ts'
import { type Version, runInDirectory } from './node-process.ts'
import type { Measurement } from './report.ts'
import { insertSample } from './signed-rows.ts'
import { type Workbench, query, readPostgresCpuMs } from './workbench.ts'

/** Five days have 2,880 rows, with four signatures each. */
const USUAL_DAYS = 5
const LARGE_DAYS = 10 * USUAL_DAYS
/** One in this many rows gives a time, a payment and an evidence file. That is about 20 per day. */
const ROWS_PER_INPUT = 29
const MAX_FILE_TO_DATABASE_RATIO = 2

const VERIFY_DATABASE = 'verify, database'
const VERIFY_FILE = 'verify, output of prices --json'

/** CPU seconds of the command and Postgres together, by the name of the measurement. */
type Timings = ReadonlyMap<string, number>

export async function measureCommands(workbench: Workbench): Promise<Measurement[]> {
  const measurements: Measurement[] = []
  for (const days of [USUAL_DAYS, LARGE_DAYS]) {
    const timingsByVersion: Timings[] = []
    for (const version of workbench.versions) timingsByVersion.push(await timeCommands(workbench, version, days))
    const getValues = (name: string): number[] => timingsByVersion.map((timings) => timings.get(name) ?? Number.NaN)

    for (const name of timingsByVersion[0]?.keys() ?? []) {
      measurements.push({ name: `${days} days: ${name}`, unit: 'CPU s', values: getValues(name) })
    }
    const databaseSeconds = getValues(VERIFY_DATABASE)
    measurements.push({
      name: `${days} days: verify, file to database`,
      unit: '',
      values: getValues(VERIFY_FILE).map((seconds, index) => seconds / (databaseSeconds[index] ?? Number.NaN)),
      target: MAX_FILE_TO_DATABASE_RATIO,
    })
  }
  return measurements
}

/** Later commands verify the files that earlier ones have written. */
async function timeCommands(workbench: Workbench, version: Version, days: number): Promise<Timings> {
  const sample = createRecentDays(days)
  const databaseUrl = await workbench.createDatabase(version)
  await insertSample(databaseUrl, sample)
  // Otherwise, autovacuum would do this in the middle of a measurement.
  await query(databaseUrl, 'VACUUM ANALYZE')
  const directory = workbench.createDirectoryPath()
  const evidenceFiles = writeInputFiles(directory, sample)

  const timings = new Map<string, number>()
  async function time(name: string, ...args: readonly string[]): Promise<string> {
    // Users run commands without the V8 flags for nodes.
    const script = version.command.at(-1) ?? ''
    const postgresMsBefore = await readPostgresCpuMs(databaseUrl)
    const { cpuMs, stdout } = await runInDirectory(directory, [script, ...args], { GP_DATABASEURL: databaseUrl })
    const postgresMs = (await readPostgresCpuMs(databaseUrl)) - postgresMsBefore
    timings.set(name, (cpuMs + postgresMs) / 1_000)
    return stdout
  }
  function findPage(prefix: string): string {
    const page = readdirSync(directory).find((name) => name.startsWith(prefix) && name.endsWith('.html'))
    if (page === undefined) throw new Error(`no command has written a file named ${prefix}*.html`)
    return page
  }

  const [firstId = ''] = sample.statements.keys()
  const [first] = sample.statements.values()
  const from = `--from=${new Date(first?.observedAt ?? 0).toISOString()}`
  const trust = [
    `--network=${SETTINGS.network}`,
    `--signers=${SIGNERS.map(({ address }) => address).join()}`,
    `--interval=${SETTINGS.intervalMs / 1_000}`,
  ]

  await time('prices', 'prices', from)
  await time('prices --csv', 'prices', from, '--csv')
  writeFileSync(join(directory, 'rows.json'), await time('prices --json', 'prices', from, '--json'))
  await time('prices --xlsx', 'prices', from, '--xlsx')
  await time('prices --at', 'prices', '--at', '@times.txt')
  await time('prices --at --json', 'prices', '--at', '@times.txt', '--json')
  await time('prices --daily', 'prices', from, '--daily')
  await time('prices --daily --html', 'prices', from, '--daily', '--html')
  await time('verify, daily closes', 'verify', findPage('eth-usd'), ...trust)
  // The sample ends yesterday, so `prove latest` would refuse its price as stale.
  await time('prove', 'prove', firstId)
  await time(VERIFY_DATABASE, 'verify', ...trust)
  await time(VERIFY_FILE, 'verify', 'rows.json', ...trust)
  await time('evidence check', 'evidence', 'check', '--dir=.', ...evidenceFiles)

  const server = await serveSignedDays(days)
  try {
    await time('publish', 'publish', 'archive', `--url=${server.url}`, ...trust)
    await time('value', 'value', 'payments.csv', '--timezone=UTC', `--url=${server.url}`, ...trust)
  } finally {
    await server.close()
  }
  await time('verify, archive', 'verify', 'archive', ...trust)
  await time('verify, proof of value', 'verify', findPage('payments'), ...trust)
  return timings
}

/** Writes `times.txt`, `payments.csv` and evidence files, whose names it returns. */
function writeInputFiles(directory: string, sample: SampleDays): readonly string[] {
  const statements = [...sample.statements.values()].filter((_, index) => index % ROWS_PER_INPUT === 0)
  const times = statements.map(({ observedAt }) => new Date(observedAt + 60_000).toISOString())
  mkdirSync(directory)
  writeFileSync(join(directory, 'times.txt'), times.join('\n'))
  const payments = times.map((time, index) => `${time},${index + 1}.5`)
  writeFileSync(join(directory, 'payments.csv'), ['Date,ETH', ...payments].join('\n'))

  return statements.map((statement, index) => {
    const conflicting = { ...statement, price: (statement.price + 1n) as Price }
    const equivocation = createEquivocation(alice.address, [signAsAlice(statement), signAsAlice(conflicting)])
    const name = `evidence-${index}.json`
    writeFileSync(join(directory, name), formatEvidence(equivocation))
    return name
  })
}

function signAsAlice(statement: PriceStatement): SignedStatement {
  const { id, signatures } = attest(statement, alice)
  return { id, statement, signature: signatures.get(alice.address) as Signature }
}
