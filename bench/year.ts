import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { type Server, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { toProvedPriceJson } from '../src/api/formats/price-json.ts'
import { PostgresPriceTable } from '../src/db/write/price-table.ts'
import { loadSecp256k1 } from '../src/keys/native-secp256k1.ts'
import { noopMetrics } from '../src/lib/measurements.ts'
import { DAY_MS } from '../src/lib/time.ts'
import { DAY_INDEX_PATH, type DayIndex, getDayFilePath, getHistoryRecordIds } from '../src/protocol/days/day-files.ts'
import { type DayNumber, getFirstRoundOfDay, computeRecordsPath } from '../src/protocol/days/day-record.ts'
import { toHex } from '../src/protocol/hex.ts'
import { archiveFiles, sampleDays } from '../test/helpers/verify/sample-archive.ts'
import { INTERVAL_MS, attestBy, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import { NodeProcess, type Version } from './node-process.ts'
import type { Measurement } from './report.ts'
import { type Workbench, logger } from './workbench.ts'

const HOST = '127.0.0.1'
const SIGNERS = testSigners(4)
const CONSTANTS = { network: statement().network, intervalMs: INTERVAL_MS }
const PAIR = 'ETH-USD'
const attest = attestBy(loadSecp256k1().curve)
/** Of the node, whose rows have signatures. */
const NODE_DAYS = 3
/** Over all days of a node. The first ones do not count: the node compiles its code. */
const PASSES = { first: 100, counted: 200 }
/** Of each version. */
const READERS = 8

type Sample = ReturnType<typeof sampleDays>

const sampleUntilToday = (count: number): Sample =>
  sampleDays({ first: Math.floor(Date.now() / DAY_MS) - count, count, proposers: SIGNERS, signers: SIGNERS })

/** Measures how a year of past prices is read: by the client, and from a node. */
export async function measureYear(workbench: Workbench): Promise<Measurement[]> {
  const sample = sampleUntilToday(NODE_DAYS)
  const nodes: DaysNode[] = []
  try {
    for (const version of workbench.versions) nodes.push(await startNode(workbench, version, sample))
    const clientMs = await measureClients(workbench.versions)
    return measurementsOf(clientMs, await measureNodes(nodes, sample))
  } finally {
    await Promise.all(nodes.map(({ node }) => node.stop()))
  }
}

/** @returns the CPU time in which the client of each version reads a year, in milliseconds */
async function measureClients(versions: readonly Version[]): Promise<readonly number[]> {
  const year = await serveDays(365)
  const clientMs = versions.map(() => 0)
  try {
    for (let reader = 0; reader < READERS; reader++) {
      // At the same time: with other work on the machine, the same reader takes a fifth more or less a moment later.
      const times = await Promise.all(versions.map((version) => readYear(version, year.url)))
      times.forEach((ms, index) => (clientMs[index] = (clientMs[index] as number) + ms / READERS))
    }
  } finally {
    await year.close()
  }
  return clientMs
}

function measurementsOf(clientMs: readonly number[], nodeMs: readonly number[]): Measurement[] {
  return [
    {
      name: 'JavaScript client: a year of prices',
      unit: 'CPU s',
      values: clientMs.map((ms) => ms / 1_000),
      note: '52,560 rounds with 4 proposals',
    },
    { name: 'node: a signed day', unit: 'CPU ms', values: nodeMs, target: 20 },
  ]
}

/** Measures how often a node is asked for a day when two clients read it through nginx. */
export async function measureCache(workbench: Workbench): Promise<Measurement[]> {
  const [version] = workbench.versions
  if (version === undefined) return []
  const days = await serveDays(60)
  const directory = workbench.newDirectory()
  mkdirSync(directory)
  const port = await workbench.findPorts(1)
  const config = join(directory, 'nginx.conf')
  writeFileSync(config, nginxConfig(directory, port, days.url))
  const nginx = (...args: readonly string[]): Promise<unknown> => promisify(execFile)('nginx', ['-c', config, ...args])
  await nginx()
  try {
    for (let reader = 0; reader < 2; reader++) await readYear(version, `http://${HOST}:${port}`)
    const values = [days.requested.filter((path) => path.startsWith(`/v1/days/${PAIR}/`)).length / 60]
    return [{ name: 'requests to the node for each day', unit: '', values, target: 1, note: '2 clients' }]
  } finally {
    await nginx('-s', 'stop')
    await days.close()
  }
}

/** As in docs/operations.md, in a directory of its own. */
function nginxConfig(directory: string, port: number, node: string): string {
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
    location / { proxy_pass ${node}; }
    location /v1/days/ {
      proxy_pass ${node};
      proxy_set_header Accept-Encoding "";
      proxy_cache prices;
      proxy_cache_lock on;
    }
  }
}`
}

/** Reads all days at an address with the client of a version. @returns its CPU time in milliseconds */
async function readYear({ directory }: Version, url: string): Promise<number> {
  const client = pathToFileURL(join(directory, 'dist/client/index.js')).href
  const options = { nodes: [url], network: CONSTANTS.network, signers: SIGNERS.map(({ address }) => address) }
  const program = `
import { prices } from ${JSON.stringify(client)}
const end = Math.floor(Date.now() / ${DAY_MS}) * ${DAY_MS}
const { days } = await (await fetch('${url}/${DAY_INDEX_PATH}')).json()
const start = Number(Object.keys(days)[0]) * ${DAY_MS}
const found = await prices('${PAIR}', new Date(start), new Date(end), ${JSON.stringify(options)})
if (found.length !== (end - start) / ${INTERVAL_MS}) throw new Error(found.length + ' prices')
const { user, system } = process.cpuUsage()
console.log((user + system) / 1_000)`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program])
  return Number.parseFloat(stdout)
}

interface DaysServer {
  readonly url: string
  readonly requested: readonly string[]
  readonly close: () => Promise<void>
}

/** A node with signed days until today, for clients of all versions. */
export async function serveDays(count: number): Promise<DaysServer> {
  const files = archiveFiles(sampleUntilToday(count))
  const index = JSON.parse(files.get(DAY_INDEX_PATH) ?? '') as DayIndex
  const history = getHistoryRecordIds(index)
  const numbers = (Object.keys(index.days).map(Number) as DayNumber[]).toReversed()
  const list = (query: URLSearchParams): string => {
    const [from, to] = ['from', 'to'].map((name) => Date.parse(query.get(name) ?? '') / DAY_MS) as [number, number]
    const found = numbers.filter((day) => day + 1 > from && day < Math.min(to, Number(query.get('cursor') ?? Infinity)))
    const page = found.slice(0, Math.min(34, Number(query.get('limit'))))
    const days = page.map((day) => {
      const place = index.signed.findIndex(({ record }) => record.day === day)
      const path =
        place === -1 ? computeRecordsPath(history, index.days[day] as (typeof history)[number]).map(toHex) : []
      const proof = `"historyPath":${JSON.stringify(path)},"signedBy":${Math.max(0, place)},`
      return `{${proof}${files.get(getDayFilePath(PAIR, day, CONSTANTS.network))?.slice(1)}`
    })
    const next = page.length < found.length ? `"${page.at(-1)}"` : null
    return `{"days":[${days.join()}],"signed":${JSON.stringify(index.signed)},"next":${next}}`
  }
  const newest = statement({ observedAt: Math.floor(Date.now() / INTERVAL_MS) * INTERVAL_MS })
  const price = toProvedPriceJson({
    attestation: attest(newest, ...SIGNERS),
    excluded: false,
    lastSignedAtMs: newest.observedAt,
    createdAtMs: newest.observedAt,
  })
  const requested: string[] = []
  const server = createServer(({ url = '' }, response) => {
    const { pathname, searchParams } = new URL(url, 'http://node')
    requested.push(pathname)
    const isList = pathname === '/v1/rounds/signed'
    const isPrices = pathname === '/v1/prices'
    const other = isPrices ? JSON.stringify({ prices: [price], next: null }) : files.get(pathname.slice(1))
    const body = isList ? list(searchParams) : other
    response.writeHead(body === undefined ? 404 : 200, { 'cache-control': 'public, max-age=60' }).end(body)
  })
  return { url: await listen(server), requested, close: () => close(server) }
}

async function listen(server: Server): Promise<string> {
  server.listen(0, HOST)
  await once(server, 'listening')
  return `http://${HOST}:${(server.address() as AddressInfo).port}`
}

async function close(server: Server): Promise<void> {
  server.close()
  server.closeAllConnections()
  await once(server, 'close')
}

interface DaysNode {
  readonly node: NodeProcess
  readonly url: string
}

/** Starts a node whose database has signed days. */
async function startNode(workbench: Workbench, version: Version, { days, statements }: Sample): Promise<DaysNode> {
  const url = await workbench.createDatabase(version)
  const table = new PostgresPriceTable({ logger, counters: noopMetrics.counters }, { url, ...CONSTANTS })
  const rows = Array.from(statements.values(), (each) => {
    return { attestation: attest(each, ...SIGNERS), lastSignedAtMs: each.observedAt + 100 }
  })
  for (let first = 0; first < rows.length; first += 2_000) await table.write(rows.slice(first, first + 2_000))
  for (const day of days) {
    const [from, before] = [day.record.day, day.record.day + 1].map((each) => getFirstRoundOfDay(each, CONSTANTS))
    await table.saveDay(day, { from, before } as Parameters<typeof table.saveDay>[1])
  }
  await table.close()
  const port = await workbench.findPorts(3)
  const node = new NodeProcess(version, workbench.newDirectory(), {
    GP_NETWORK: CONSTANTS.network,
    GP_SIGNERS: SIGNERS.map(({ address }) => address).join(','),
    GP_FETCHPRICEINTERVAL: `${INTERVAL_MS / 1_000}`,
    // Nobody listens there: no new prices.
    GP_PRICEURL: `http://${HOST}:${port + 2}/`,
    GP_BOOTSTRAPADDR: `/ip4/${HOST}/tcp/${port + 2}`,
    GP_CONNECTIONADDR: `/ip4/${HOST}/tcp/${port}`,
    GP_HTTPADDR: `${HOST}:${port + 1}`,
    GP_DATABASEURL: url,
  })
  await node.started
  return { node, url: `http://${HOST}:${port + 1}` }
}

/** @returns the CPU time in which each node returns a signed day, in milliseconds */
async function measureNodes(nodes: readonly DaysNode[], { days, statements }: Sample): Promise<readonly number[]> {
  // After its start, a node validates all rows in the background, which would count as the time of the answers.
  for (const { url } of nodes) while ((await auditedRows(url)) < statements.size) await sleep(1_000)
  const readInTurn = async (passes: number): Promise<void> => {
    for (let pass = 0; pass < passes; pass++) {
      for (const { url } of nodes) for (const { record } of days) await readDay(url, record.day)
      // Nodes limit the requests of a client.
      await sleep(75)
    }
  }
  await readInTurn(PASSES.first)
  const before = nodes.map(({ node }) => node.cpuMs())
  await readInTurn(PASSES.counted)
  return nodes.map(({ node }, index) => (node.cpuMs() - (before[index] as number)) / (PASSES.counted * days.length))
}

async function auditedRows(url: string): Promise<number> {
  const [, rows] = /^gp_audited_rows (\d+)$/m.exec(await (await fetch(`${url}/metrics`)).text()) ?? []
  if (rows === undefined) throw new Error('the node has no metric gp_audited_rows')
  return Number(rows)
}

async function readDay(url: string, day: number): Promise<void> {
  const [from = '', to = ''] = [day, day + 1].map((each) => new Date(each * DAY_MS).toISOString())
  const answer = await fetch(`${url}/v1/rounds/signed?${new URLSearchParams({ pair: PAIR, from, to, limit: '1' })}`)
  const { days } = (await answer.json()) as { readonly days?: readonly unknown[] }
  if (days?.length !== 1) throw new Error(`the node returned no day: status ${answer.status}`)
}
