import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Environment } from '../../../src/config/variables.ts'
import { createTestDatabase } from '../db/postgres.ts'
import { runCli } from './run-cli.ts'
import { NodeNetwork, type ObservedNode } from '../cluster/running-node.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { sendRequest } from '../api/test-api.ts'

/** Starts real nodes that share a database, and waits until every pair has a price. The last has its own price source. */
export async function startNetwork(t: TestContext, size: number, settings: Environment = {}) {
  const database = await createTestDatabase(t)
  const env = { GP_FETCHPRICEINTERVAL: '2', GP_QUIETPERIOD: '0.5', GP_HTTPADDR: '127.0.0.1:0', ...settings }
  const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: size, env })
  const lastSource = await network.addPriceServer()
  await network.startBootstrap()
  const [first, last, ...others] = await Promise.all([
    network.startNode('node1'),
    network.startNode(`node${size}`, { GP_PRICEURL: lastSource.url }),
    ...Array.from({ length: size - 2 }, (_, index) => network.startNode(`node${index + 2}`)),
  ])
  const nodes = [first, last, ...others]
  await network.waitForCommits(nodes, 4 * size)
  const directory = await temporaryDirectory(t)

  const cli = (node: ObservedNode, ...args: string[]) => runCli([...args, '--url', node.httpUrl ?? ''], { directory })
  /** Waits until the body of /healthz matches. */
  const waitForHealthz = (node: ObservedNode, pattern: RegExp) =>
    network.until(async () => {
      const response = await sendRequest(node.httpUrl ?? assert.fail(), '/healthz')
      return pattern.test(response.body) && response
    }, `/healthz of ${node.name} matches ${pattern}`)
  return { network, first, last, nodes, lastSource, cli, waitForHealthz }
}

export const HEALTHY = /^healthy\n$/
