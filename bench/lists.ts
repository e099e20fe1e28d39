// Measures the CPU time of a page of each list, beside that of a bare server that sends the same bytes.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { type IncomingMessage, get } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { NODE_FLAGS } from '../src/cli/cluster/node-process.ts'
import { INTERVAL_MS } from '../test/helpers/protocol/statements.ts'
import { PAIR, SETTINGS, SIGNERS } from './days-server.ts'
import { type NetworkPlan, withNetworks } from './network.ts'
import { HOST, readTreeCpuMs } from './node-process.ts'
import { type Measurement, computeMedian } from './report.ts'
import { insertSignedRows } from './signed-rows.ts'
import { type Workbench, query, readPostgresCpuMs } from './workbench.ts'

const ITEMS = 500
const LISTS = {
  prices: `/v1/prices?limit=${ITEMS}`,
  'prices as CSV': `/v1/prices?limit=${ITEMS}&format=csv`,
  rounds: `/v1/rounds?limit=${ITEMS}`,
  'rounds as CSV': `/v1/rounds?limit=${ITEMS}&format=csv`,
}
/** The median of the batches leaves out those in which V8 compiles the code, or the node audits its table. */
const BATCHES = 5
const REQUESTS_PER_BATCH = 40

interface Server {
  readonly url: string
  /** Returns the CPU time of the server's own process, and that of its Postgres. */
  readonly readCpuMs: () => Promise<Cost>
}

interface Cost {
  readonly process: number
  readonly postgres: number
}

export async function measureLists(workbench: Workbench): Promise<Measurement[]> {
  const untilMs = Date.now()
  const plan: NetworkPlan = {
    signers: 1,
    absentSigners: SIGNERS.map(({ address }) => address),
    intervalSeconds: INTERVAL_MS / 1_000,
    settings: { GP_NETWORK: SETTINGS.network, GP_PAIRS: PAIR, GP_SOURCE: 'coinbase', GP_MINIMUMSIGNERCOUNT: '3' },
    getSourceOffSeconds: () => 3_600,
    async fillDatabase(url) {
      await insertSignedRows(url, { signers: SIGNERS, rounds: 2 * ITEMS, untilMs })
      await query(url, 'VACUUM ANALYZE')
    },
  }
  return withNetworks(workbench, plan, async (networks) => {
    const nodes = networks.map(({ databaseUrl, httpUrls: [url = ''], signers: [node] }) => ({
      url,
      readCpuMs: async () => ({ postgres: await readPostgresCpuMs(databaseUrl), process: node?.readCpuMs() ?? 0 }),
    }))
    using floor = await startFloor(nodes[0]?.url ?? '')
    const measurements: Measurement[] = []
    for (const [name, path] of Object.entries(LISTS)) {
      const [floorCost, ...costs] = await measureAlternately([floor, ...nodes], path)
      const note = `a bare server takes ${floorCost?.process.toFixed(1)} ms`
      measurements.push(
        { name: `${ITEMS} ${name}, node`, unit: 'CPU ms', values: costs.map((cost) => cost.process), note },
        { name: `${ITEMS} ${name}, Postgres`, unit: 'CPU ms', values: costs.map((cost) => cost.postgres) },
      )
    }
    return measurements
  })
}

async function startFloor(nodeUrl: string): Promise<Server & Disposable> {
  const child = fork(join(import.meta.dirname, 'list-floor.ts'), [nodeUrl], { execArgv: NODE_FLAGS })
  const [port] = (await once(child, 'message')) as [number]
  return {
    url: `http://${HOST}:${port}`,
    readCpuMs: async () => ({ process: readTreeCpuMs(child.pid ?? 0), postgres: 0 }),
    [Symbol.dispose]: () => child.kill(),
  }
}

/**
 * Returns each server's cost per request.
 *
 * @throws if the first two servers, which are the floor and this version's node, send different bytes
 */
async function measureAlternately(servers: readonly Server[], path: string): Promise<readonly Cost[]> {
  const [floorBody, nodeBody] = await Promise.all(servers.map(({ url }) => request(url + path)))
  if (floorBody !== nodeBody) throw new Error(`the bare server and the node send different responses to ${path}`)

  const batches = new Map(servers.map((server) => [server, [] as Cost[]]))
  for (let batch = 0; batch < BATCHES; batch++) {
    for (const [{ url, readCpuMs }, costs] of batches) {
      const before = await readCpuMs()
      for (let count = 0; count < REQUESTS_PER_BATCH; count++) await request(url + path)
      const after = await readCpuMs()
      costs.push({ process: after.process - before.process, postgres: after.postgres - before.postgres })
    }
  }
  return Array.from(batches.values(), (costs) => ({
    process: computeMedian(costs.map((cost) => cost.process)) / REQUESTS_PER_BATCH,
    postgres: computeMedian(costs.map((cost) => cost.postgres)) / REQUESTS_PER_BATCH,
  }))
}

let requestCount = 0

/** Acts as a reverse proxy for many clients, so that none of them reaches its rate limit. */
async function request(url: string): Promise<string> {
  const headers = { 'x-forwarded-for': `198.51.100.${1 + (requestCount++ % 250)}` }
  const [response] = (await once(get(url, { headers }), 'response')) as [IncomingMessage]
  const body = await text(response)
  if (response.statusCode !== 200) throw new Error(`${url} responded with ${response.statusCode}: ${body}`)
  return body
}
