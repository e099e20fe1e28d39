import { describe, it } from 'node:test'
import { checkCluster } from '../helpers/cluster/cluster-checks.ts'
import { startOwnPostgres } from '../helpers/db/postgres.ts'
import { createProcessCluster } from '../helpers/cluster/process-cluster.ts'
import { countStatements, checkStatementCount } from '../helpers/db/statement-count.ts'

describe('five nodes without faults, with a shared Postgres', { timeout: 1_800_000 }, () => {
  it('need at most 1.2 writes per row, and one query and three finality reports per node and round', async (t) => {
    const postgres = await startOwnPostgres(t)
    const counter = await countStatements(postgres)
    const cluster = await createProcessCluster(t, { nodes: 5, interval: 4, getDatabaseUrl: () => postgres.url })
    await cluster.start()
    await checkStatementCount({ cluster, counter, t }, { rounds: 30 })
    await checkCluster(cluster)
  })
})
