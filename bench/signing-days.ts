// Measures the memory of real nodes while they sign two large days, and while a peer that has neither day copies them.

import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { DAY_MS } from '../src/lib/time.ts'
import { type Network, withNetworks } from './network.ts'
import { HOST, NodeProcess, type Version, runCommand } from './node-process.ts'
import type { Measurement } from './report.ts'
import { type Workbench, query } from './workbench.ts'

const DAYS = 2
const SIGNERS = 4
/** With four signers and one pair, a day has 172,800 rows, and its record 14 MB. */
const INTERVAL_SECONDS = 2
const TIMEOUT_MS = 600_000
const POLL_MS = 2_000
/** After a record has arrived, further copies of it may still be on their way. */
const LINGER_MS = 15_000

interface Peaks {
  readonly signingMb: number
  readonly servingMb: number
  readonly laggingMb: number
  readonly cpuMs: number
}

export async function measureSigningDays(workbench: Workbench): Promise<Measurement[]> {
  const results: Peaks[] = []
  for (const version of workbench.versions) results.push(await signDays(workbench, version))

  const collect = (key: keyof Peaks): number[] => results.map((result) => result[key])
  const note = `highest of ${SIGNERS}`
  return [
    { name: 'peak memory of a signer', unit: 'MB', values: collect('signingMb'), target: 300, note },
    { name: 'the same with a lagging peer', unit: 'MB', values: collect('servingMb'), target: 400, note },
    { name: 'peak memory of that peer', unit: 'MB', values: collect('laggingMb'), target: 400 },
    { name: 'CPU time of a signer', unit: 'CPU ms', values: collect('cpuMs'), note: `mean of ${SIGNERS}` },
  ]
}

async function signDays(workbench: Workbench, version: Version): Promise<Peaks> {
  const laggingDirectory = workbench.createDirectoryPath()
  const laggingFile = join(laggingDirectory, 'signers.txt')
  mkdirSync(laggingDirectory, { mode: 0o700 })
  await runCommand(version, ['keys', 'provision', '--signers', laggingFile, laggingDirectory])

  const plan = {
    signers: SIGNERS,
    absentSigners: [readFileSync(laggingFile, 'utf8').trim()],
    intervalSeconds: INTERVAL_SECONDS,
    getSourceOffSeconds: () => 3_600,
    versions: [withGeneratedRows(workbench, version, DAYS)],
  }
  return withNetworks(workbench, plan, async ([network]) => {
    if (network === undefined) throw new Error('the network did not start')
    await waitForDays(workbench, network.databaseUrl)
    const signingMb = readHighestPeakMb(network)

    const databaseUrl = await workbench.createDatabase(version)
    const lagging = new NodeProcess(withGeneratedRows(workbench, version, 0), laggingDirectory, {
      ...network.signers[0]?.settings,
      GP_CONNECTIONADDR: `/ip4/${HOST}/tcp/${await workbench.findPorts(1)}`,
      GP_DATABASEURL: databaseUrl,
      GP_HTTPADDR: '',
    })
    try {
      await lagging.started
      await waitForDays(workbench, databaseUrl)
      const cpuMs = network.signers.reduce((total, node) => total + node.readCpuMs(), 0) / SIGNERS
      return { signingMb, servingMb: readHighestPeakMb(network), laggingMb: lagging.readPeakMb(), cpuMs }
    } finally {
      await lagging.stop()
    }
  })
}

function readHighestPeakMb({ signers }: Network): number {
  return Math.max(...signers.map((node) => node.readPeakMb()))
}

async function waitForDays(workbench: Workbench, databaseUrl: string): Promise<void> {
  const deadlineMs = performance.now() + TIMEOUT_MS
  while ((await query(databaseUrl, 'SELECT day FROM signed_days')).length < DAYS) {
    if (performance.now() > deadlineMs) throw new Error('timed out waiting for the signed days')
    await workbench.sleep(POLL_MS)
  }
  await workbench.sleep(LINGER_MS)
}

/**
 * Returns a copy of a version that generates the ids of the last `days` days instead of reading rows, and never misses those rows.
 * Verifying real rows would take each node minutes, but little memory, because it reads them in batches.
 */
function withGeneratedRows(workbench: Workbench, version: Version, days: number): Version {
  const firstRound = ((Math.floor(Date.now() / DAY_MS) - days) * DAY_MS) / (1_000 * INTERVAL_SECONDS)
  const generateIds = `
    const generated = []
    for (let round = Math.max(day.from, ${firstRound}); round < day.before; round++) {
      const ids = Array.from({ length: ${SIGNERS} }, (_, index) => '0x' + require('node:crypto').hash('sha256', round + ' ' + index))
      generated.push(JSON.parse(JSON.stringify({ pair: 'ETH-Q1', round, ids })))
      await sources.yieldIfDue()
    }
    return generated;`

  const directory = workbench.createDirectoryPath()
  cpSync(resolve(version.directory, 'dist'), join(directory, 'dist'), { recursive: true })
  for (const name of ['package.json', 'node_modules', 'migrations', 'schema.sql', 'docs']) {
    symlinkSync(resolve(version.directory, name), join(directory, name))
  }
  const path = join(directory, 'dist/program.js')
  let program = readFileSync(path, 'utf8')
  program = prependToFunction(program, /function readDayStatements\(\s*sources,\s*day\)\s*\{/, generateIds)
  program = prependToFunction(
    program,
    /findIncompleteRounds\(\s*day,\s*\{[^}]+\}\)\s*\{/,
    'return Promise.resolve([]);',
  )
  writeFileSync(path, program)
  return { ...version, directory, command: [...version.command.slice(0, -1), join(directory, 'dist/main.js')] }
}

function prependToFunction(program: string, start: RegExp, code: string): string {
  if (!start.test(program)) throw new Error(`dist/program.js has no function that matches ${start}`)
  return program.replace(start, (match) => match + code)
}
