import { describe, it } from 'node:test'
import { checkCluster } from '../helpers/cluster/cluster-checks.ts'
import { disconnectNode, stopAll } from '../helpers/cluster/cluster-faults.ts'
import { startCoinbaseMock } from '../helpers/core/sources/coinbase-mock.ts'
import { openNetwork, withoutNamespaces } from '../helpers/cluster/namespace-network.ts'
import { startOwnPostgres } from '../helpers/db/postgres.ts'
import { createProcessCluster } from '../helpers/cluster/process-cluster.ts'

const NODES = 4

describe('four node processes with a shared Postgres', { timeout: 900_000 }, () => {
  it('lose no statement that has a quorum when faults are injected', async (t) => {
    const postgres = await startOwnPostgres(t)
    const coinbase = await startCoinbaseMock()
    const services = [postgres.url, coinbase.url].map((url) => Number(new URL(url).port))
    const skip = await withoutNamespaces(t)
    const { hosts } = skip === false ? await openNetwork(t, { hosts: NODES, services }) : {}
    const getDatabaseUrl = (): string => postgres.url
    const hostOptions = hosts === undefined ? {} : { hosts }
    const cluster = await createProcessCluster(t, {
      nodes: NODES,
      interval: 2,
      getDatabaseUrl,
      coinbase,
      ...hostOptions,
    })
    await cluster.start()
    await t.test('one node is partitioned from the network', { skip }, () =>
      disconnectNode({ cluster, hosts: hosts ?? [], number: 0 }, { rounds: 1 }),
    )
    await t.test('Postgres is killed, and then all nodes are killed while they wait for it', () =>
      stopAll({ cluster, postgres }, { rounds: 1, how: 'kill' }),
    )
    await t.test('all nodes are healthy at the end', () => checkCluster(cluster))
  })
})
