import { describe, it } from 'node:test'
import { POSTGRES_ENDS, stopAll, stopPostgres } from '../helpers/cluster/cluster-faults.ts'
import { checkCluster } from '../helpers/cluster/cluster-checks.ts'
import { startOwnPostgres } from '../helpers/db/postgres.ts'
import { createProcessCluster } from '../helpers/cluster/process-cluster.ts'

const ROUNDS = 3

describe('a Postgres that is stopped, killed and restarted under load', { timeout: 1_800_000 }, () => {
  it('stores every statement that has a quorum exactly once, even if all nodes are killed during the outage', async (t) => {
    const postgres = await startOwnPostgres(t)
    const cluster = await createProcessCluster(t, { nodes: 5, interval: 4, getDatabaseUrl: () => postgres.url })
    await cluster.start()
    for (const how of POSTGRES_ENDS) {
      await stopPostgres({ cluster, postgres }, { rounds: ROUNDS, how })
      await stopAll({ cluster, postgres }, { rounds: ROUNDS, how })
    }
    await checkCluster(cluster)
  })
})
