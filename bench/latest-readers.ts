// Measures the CPU time of a node and its Postgres while many clients request /v1/prices/latest.

import { once } from 'node:events'
import { Agent, type IncomingMessage, get } from 'node:http'
import { text } from 'node:stream/consumers'
import { type Network, withNetworks } from './network.ts'
import type { Measurement } from './report.ts'
import { type Workbench, query, readPostgresCpuMs } from './workbench.ts'

const READERS = 64
/** This many requests fit into a client's rate limit. */
const REQUESTS_PER_READER = 150
const PRICE_TIMEOUT_MS = 120_000

export async function measureLatestReaders(workbench: Workbench): Promise<Measurement[]> {
  return withNetworks(workbench, { signers: 4, intervalSeconds: 30 }, async (networks) => {
    const values: number[] = []
    for (const network of networks) {
      await waitForPrice(workbench, network)
      // The first run lets V8 compile the code.
      await runReaders(network, 0)
      const cpuMsBefore = await readCpuMs(network)
      await runReaders(network, 1)
      values.push(((await readCpuMs(network)) - cpuMsBefore) / (READERS * REQUESTS_PER_READER))
    }
    return [{ name: 'node and Postgres, per request', unit: 'CPU ms', values, note: `${READERS} readers` }]
  })
}

async function waitForPrice(workbench: Workbench, { databaseUrl, signers }: Network): Promise<void> {
  const deadlineMs = performance.now() + PRICE_TIMEOUT_MS
  while ((await query(databaseUrl, 'SELECT FROM prices')).length < signers.length) {
    if (performance.now() > deadlineMs) throw new Error('timed out waiting for the first price')
    await workbench.sleep(1_000)
  }
}

/** Returns the CPU time of the first signing node plus that of the whole Postgres server. */
async function readCpuMs({ databaseUrl, signers: [node] }: Network): Promise<number> {
  if (node === undefined) throw new Error('the network is not running')
  return node.readCpuMs() + (await readPostgresCpuMs(databaseUrl))
}

/** Acts as a reverse proxy for clients that each send one request after another. Every run has new clients. */
async function runReaders({ httpUrls: [url] }: Network, run: number): Promise<void> {
  const agent = new Agent({ keepAlive: true })
  async function runReader(index: number): Promise<void> {
    const headers = { 'x-forwarded-for': `198.51.100.${run * READERS + index + 1}` }
    for (let count = 0; count < REQUESTS_PER_READER; count++) {
      const request = get(`${url}/v1/prices/latest`, { agent, headers })
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      const body = await text(response)
      if (response.statusCode !== 200) throw new Error(`the node responded with ${response.statusCode}: ${body}`)
    }
  }

  try {
    await Promise.all(Array.from({ length: READERS }, (_, index) => runReader(index)))
  } finally {
    agent.destroy()
  }
}
