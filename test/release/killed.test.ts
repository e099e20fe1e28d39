import { describe, it } from 'node:test'
import { killAtRandom } from '../helpers/cluster/cluster-faults.ts'
import { checkCluster } from '../helpers/cluster/cluster-checks.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { createProcessCluster } from '../helpers/cluster/process-cluster.ts'
import { seededRandom } from '../helpers/seeded-random.ts'

const NODES = 5
const INTERVAL = 4
/** Two minutes of traffic. */
const ROUNDS = 30

describe('nodes that are killed at random times for two minutes', { timeout: 1_800_000 }, () => {
  it('lose no statement that has a quorum and sign no slot twice, with a shared Postgres', async (t) => {
    const { url } = await createTestDatabase(t)
    const cluster = await createProcessCluster(t, { nodes: NODES, interval: INTERVAL, getDatabaseUrl: () => url })
    await cluster.start()
    await killAtRandom({ cluster, random: seededRandom(), t }, { rounds: ROUNDS })
    await checkCluster(cluster)
  })

  it('end up with the same history when each has an embedded Postgres that stops with it', async (t) => {
    const cluster = await createProcessCluster(t, { nodes: NODES, interval: INTERVAL, getDatabaseUrl: () => undefined })
    await cluster.start()
    await killAtRandom({ cluster, random: seededRandom(), t }, { rounds: ROUNDS })
    await checkCluster(cluster)
  })
})
