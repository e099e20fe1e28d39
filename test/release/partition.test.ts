import { type TestContext, describe, it } from 'node:test'
import { disconnectNode } from '../helpers/cluster/cluster-faults.ts'
import { checkCluster } from '../helpers/cluster/cluster-checks.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { type Host, openNetwork, withoutNamespaces } from '../helpers/cluster/namespace-network.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { createProcessCluster } from '../helpers/cluster/process-cluster.ts'

const NODES = 4
const INTERVAL = 4
/** Long enough that connections time out and are reopened. */
const LONG_ROUNDS = 20
/** Short enough that connections survive. */
const SHORT_ROUNDS = 2

/** @param databases - one for all nodes, or one for each */
async function cutOffAndHeal(
  t: TestContext,
  { from, databases }: { readonly from: Parameters<Host['disconnect']>[0]; readonly databases: readonly string[] },
): Promise<void> {
  const missing = await withoutNamespaces(t)
  if (missing !== false) return t.skip(missing)
  const coinbase = await startCoinbaseMock()
  const services = new Set([...databases, coinbase.url].map((url) => Number(new URL(url).port)))
  const { hosts } = await openNetwork(t, { hosts: NODES, services: [...services] })
  const cluster = await createProcessCluster(t, {
    nodes: NODES,
    interval: INTERVAL,
    getDatabaseUrl: (number) => databases[number % databases.length],
    hosts,
    coinbase,
  })
  await cluster.start()
  await disconnectNode({ cluster, hosts, number: 1 }, { rounds: SHORT_ROUNDS, from })
  await disconnectNode({ cluster, hosts, number: 0 }, { rounds: LONG_ROUNDS, from, untilFinal: true })
  await checkCluster(cluster)
}

async function createDatabases(t: TestContext, count: number): Promise<string[]> {
  const urls: string[] = []
  while (urls.length < count) urls.push((await createTestDatabase(t)).url)
  return urls
}

describe('a node after a temporary network partition', { timeout: 1_800_000 }, () => {
  it('participates again and loses no row after being cut off from all hosts, with a shared Postgres', async (t) => {
    await cutOffAndHeal(t, { from: 'everything', databases: await createDatabases(t, 1) })
  })

  it('has not held up the cursor while it was cut off from its peers only, with a shared Postgres', async (t) => {
    await cutOffAndHeal(t, { from: 'peers', databases: await createDatabases(t, 1) })
  })

  it('receives the rows it missed after being cut off from all hosts, with one Postgres per node', async (t) => {
    await cutOffAndHeal(t, { from: 'everything', databases: await createDatabases(t, NODES) })
  })

  it('receives the rows it missed after being cut off from its peers only, with one Postgres per node', async (t) => {
    await cutOffAndHeal(t, { from: 'peers', databases: await createDatabases(t, NODES) })
  })
})
