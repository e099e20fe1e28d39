import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { addNode } from '../helpers/cluster/cluster-faults.ts'
import { checkCluster } from '../helpers/cluster/cluster-checks.ts'
import { createProcessCluster } from '../helpers/cluster/process-cluster.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'

const NODES = 5
/** Many more than gossipsub keeps for retransmission. */
const ROUNDS = 25

describe('a node that joins late with an empty embedded Postgres', { timeout: 1_800_000 }, () => {
  it('receives the whole history from nodes that share a Postgres', async (t) => {
    const { url } = await createTestDatabase(t)
    const getDatabaseUrl = (number: number): string | undefined => (number === NODES - 1 ? undefined : url)
    const cluster = await createProcessCluster(t, { nodes: NODES, interval: 4, getDatabaseUrl, late: 1 })
    const node = cluster.nodes.at(-1)
    assert.ok(node !== undefined)
    await cluster.start()
    await addNode({ cluster, node }, { rounds: ROUNDS })
    await checkCluster(cluster)
  })
})
