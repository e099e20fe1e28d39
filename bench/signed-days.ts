// Measures what it costs to read past prices: in the JavaScript client, on a node, and behind a cache.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { DAY_MS } from '../src/lib/time.ts'
import { INTERVAL_MS } from '../test/helpers/protocol/statements.ts'
import { SETTINGS, PAIR, SIGNERS, type SampleDays, createRecentDays, serveSignedDays } from './days-server.ts'
import { HOST, NodeProcess, type Version } from './node-process.ts'
import type { Measurement } from './report.ts'
import { insertSample, insertSignedRows } from './signed-rows.ts'
import type { Workbench } from './workbench.ts'

/** The real node gets only a few days, because each of its rows needs real signatures. */
const NODE_DAYS = 3
/** A pass requests each of the node's days once. The warm-up passes let V8 compile the code. */
const WARM_UP_PASSES = 100
const MEASURED_PASSES = 200
/** Keeps the requests below the node's rate limit. */
const PAUSE_BETWEEN_PASSES_MS = 75
/** How many times each version's client reads the year. The mean is reported. */
const CLIENT_RUNS = 8
const UNSIGNED_DAY_RUNS = 3
const CACHED_DAYS = 60
const CACHE_CLIENTS = 2

interface DaysNode {
  readonly node: NodeProcess
  readonly url: string
}

/** Measures the CPU time for the client to read a year of prices, and for a node to serve one signed day. */
export async function measureYear(workbench: Workbench): Promise<Measurement[]> {
  const sample = createRecentDays(NODE_DAYS)
  const nodes: DaysNode[] = []
  try {
    for (const version of workbench.versions)
      nodes.push(await startNode(workbench, version, (url) => insertSample(url, sample)))
    const clientCpuMs = await measureClients(workbench.versions)
    const nodeCpuMs = await measureNodes(nodes, sample)
    return [
      {
        name: 'JavaScript client: a year of prices',
        unit: 'CPU s',
        values: clientCpuMs.map((cpuMs) => cpuMs / 1_000),
        note: '52,560 rounds with 4 proposals',
      },
      { name: 'node: a signed day', unit: 'CPU ms', values: nodeCpuMs, target: 20 },
    ]
  } finally {
    await Promise.all(nodes.map(({ node }) => node.stop()))
  }
}

/** Measures the CPU time for the client to read a day that has no record yet, so that it has to verify every row. */
export async function measureUnsignedDay(workbench: Workbench): Promise<Measurement[]> {
  const endMs = Math.floor(Date.now() / INTERVAL_MS) * INTERVAL_MS
  const rows = { signers: SIGNERS, rounds: DAY_MS / INTERVAL_MS + 1, untilMs: endMs + INTERVAL_MS }
  const totalsMs = workbench.versions.map(() => 0)
  const [version = assert.fail()] = workbench.versions
  const { node, url } = await startNode(workbench, version, (databaseUrl) => insertSignedRows(databaseUrl, rows))
  try {
    for (let run = 0; run < UNSIGNED_DAY_RUNS; run++) {
      const period = { startMs: endMs - DAY_MS, endMs }
      const cpuMs = await Promise.all(workbench.versions.map((client) => runClient(client, url, period)))
      for (const [index, ms] of cpuMs.entries()) totalsMs[index] = (totalsMs[index] ?? 0) + ms
    }
  } finally {
    await node.stop()
  }
  const values = totalsMs.map((totalMs) => totalMs / UNSIGNED_DAY_RUNS / 1_000)
  return [{ name: 'JavaScript client: an unsigned day', unit: 'CPU s', values, note: '144 rounds with 4 proposals' }]
}

/** @returns the CPU time that each version's client needs to read a year, in milliseconds */
async function measureClients(versions: readonly Version[]): Promise<readonly number[]> {
  const server = await serveSignedDays(365)
  let totalsMs = versions.map(() => 0)
  try {
    for (let run = 0; run < CLIENT_RUNS; run++) {
      // The versions run at the same time, because other load on the machine changes consecutive results by up to 20%.
      const cpuMs = await Promise.all(versions.map((version) => runClient(version, server.url, getRecentPeriod(365))))
      totalsMs = totalsMs.map((totalMs, index) => totalMs + (cpuMs[index] as number))
    }
  } finally {
    await server.close()
  }
  return totalsMs.map((totalMs) => totalMs / CLIENT_RUNS)
}

/** Counts how often each day's file is requested from the node when two clients read it through nginx. */
export async function measureCache(workbench: Workbench): Promise<Measurement[]> {
  const [version] = workbench.versions
  if (version === undefined) return []

  const server = await serveSignedDays(CACHED_DAYS)
  const directory = workbench.createDirectoryPath()
  mkdirSync(directory)
  const port = await workbench.findPorts(1)
  const configFile = join(directory, 'nginx.conf')
  writeFileSync(configFile, renderNginxConfig(directory, port, server.url))
  const runNginx = (...args: readonly string[]): Promise<unknown> =>
    promisify(execFile)('nginx', ['-c', configFile, ...args])

  await runNginx()
  try {
    for (let client = 0; client < CACHE_CLIENTS; client++)
      await runClient(version, `http://${HOST}:${port}`, getRecentPeriod(CACHED_DAYS))
    const dayRequests = server.requestedPaths.filter((path) => path.startsWith(`/v1/days/${PAIR}/`))
    const values = [dayRequests.length / CACHED_DAYS]
    return [
      { name: 'requests to the node for each day', unit: '', values, target: 1, note: `${CACHE_CLIENTS} clients` },
    ]
  } finally {
    await runNginx('-s', 'stop')
    await server.close()
  }
}

/** The configuration from docs/api-access.md, with all of nginx's files in `directory`. */
function renderNginxConfig(directory: string, port: number, nodeUrl: string): string {
  return `
${process.getuid?.() === 0 ? 'user root;' : ''}
pid ${directory}/pid;
error_log ${directory}/error.log;
events {}
http {
  access_log off;
  client_body_temp_path ${directory}/body;
  proxy_temp_path ${directory}/proxy;
  proxy_cache_path ${directory}/cache keys_zone=prices:1m;
  server {
    listen ${HOST}:${port};
    location / { proxy_pass ${nodeUrl}; }
    location /v1/days/ {
      proxy_pass ${nodeUrl};
      proxy_set_header Accept-Encoding "";
      proxy_cache prices;
      proxy_cache_lock on;
    }
  }
}`
}

interface Period {
  readonly startMs: number
  readonly endMs: number
}

/** Returns the period of the days that `serveSignedDays` serves. */
function getRecentPeriod(days: number): Period {
  const endMs = Math.floor(Date.now() / DAY_MS) * DAY_MS
  return { startMs: endMs - days * DAY_MS, endMs }
}

/**
 * Runs a version's client in a new process, where it reads the prices of a period.
 *
 * @returns the CPU time of that process, in milliseconds
 */
async function runClient({ directory }: Version, url: string, { startMs, endMs }: Period): Promise<number> {
  const client = pathToFileURL(join(directory, 'dist/client/index.js')).href
  const options = { nodes: [url], network: SETTINGS.network, signers: SIGNERS.map(({ address }) => address) }
  const program = `
import { prices } from ${JSON.stringify(client)}
const found = await prices('${PAIR}', new Date(${startMs}), new Date(${endMs}), ${JSON.stringify(options)})
if (found.length !== ${(endMs - startMs) / INTERVAL_MS}) throw new Error('unexpected number of prices: ' + found.length)
const { user, system } = process.cpuUsage()
console.log((user + system) / 1_000)`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program])
  return Number.parseFloat(stdout)
}

/** Starts a real node that only serves what `fillDatabase` has inserted. */
async function startNode(
  workbench: Workbench,
  version: Version,
  fillDatabase: (url: string) => Promise<void>,
): Promise<DaysNode> {
  const databaseUrl = await workbench.createDatabase(version)
  await fillDatabase(databaseUrl)

  const peerPort = await workbench.findPorts(3)
  const httpPort = peerPort + 1
  const unusedPort = peerPort + 2
  const node = new NodeProcess(version, workbench.createDirectoryPath(), {
    GP_NETWORK: SETTINGS.network,
    GP_SIGNERS: SIGNERS.map(({ address }) => address).join(','),
    GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`,
    // The price source and the bootstrap node are unreachable, so the node has nothing else to do.
    GP_PRICEURL: `http://${HOST}:${unusedPort}/`,
    GP_BOOTSTRAPADDR: `/ip4/${HOST}/tcp/${unusedPort}`,
    GP_CONNECTIONADDR: `/ip4/${HOST}/tcp/${peerPort}`,
    GP_HTTPADDR: `${HOST}:${httpPort}`,
    GP_DATABASEURL: databaseUrl,
  })
  await node.started
  return { node, url: `http://${HOST}:${httpPort}` }
}

/** @returns the CPU time that each node needs to serve one signed day, in milliseconds */
async function measureNodes(nodes: readonly DaysNode[], { days, statements }: SampleDays): Promise<readonly number[]> {
  // After startup, a node audits all rows in the background. Wait until it is done, so that the audit is not measured too.
  for (const { url } of nodes) {
    while ((await readAuditedRowCount(url)) < statements.size) await sleep(1_000)
  }

  const runPasses = async (passes: number): Promise<void> => {
    for (let pass = 0; pass < passes; pass++) {
      for (const { url } of nodes) {
        for (const { record } of days) await requestDay(url, record.day)
      }
      await sleep(PAUSE_BETWEEN_PASSES_MS)
    }
  }
  await runPasses(WARM_UP_PASSES)
  const baselines = nodes.map(({ node }) => ({ node, cpuMs: node.readCpuMs() }))
  await runPasses(MEASURED_PASSES)

  const requestCount = MEASURED_PASSES * days.length
  return baselines.map(({ node, cpuMs }) => (node.readCpuMs() - cpuMs) / requestCount)
}

async function readAuditedRowCount(url: string): Promise<number> {
  const response = await fetch(`${url}/metrics`)
  const count = /^gp_audited_rows (?<count>\d+)$/m.exec(await response.text())?.groups?.['count']
  if (count === undefined) throw new Error('the node does not report the metric gp_audited_rows')
  return Number(count)
}

async function requestDay(url: string, day: number): Promise<void> {
  const from = new Date(day * DAY_MS).toISOString()
  const to = new Date((day + 1) * DAY_MS).toISOString()
  const response = await fetch(`${url}/v1/rounds/signed?${new URLSearchParams({ pair: PAIR, from, to, limit: '1' })}`)
  const { days } = (await response.json()) as { readonly days?: readonly unknown[] }
  if (days?.length !== 1) throw new Error(`the node did not return the day (HTTP status ${response.status})`)
}
