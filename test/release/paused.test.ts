import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { pauseNode } from '../helpers/cluster/cluster-faults.ts'
import { checkCluster } from '../helpers/cluster/cluster-checks.ts'
import { createTestDatabase } from '../helpers/db/postgres.ts'
import { createProcessCluster } from '../helpers/cluster/process-cluster.ts'

/** Longer than the co-sign window, the collect window, and all timeouts of libp2p and Postgres. */
const ROUNDS = 25

describe('a node that is suspended for longer than every timeout, then resumed', { timeout: 1_800_000 }, () => {
  it('participates again, loses no statement and signs no slot twice', async (t) => {
    const { url } = await createTestDatabase(t)
    const cluster = await createProcessCluster(t, { nodes: 4, interval: 4, getDatabaseUrl: () => url })
    const [node] = cluster.nodes
    assert.ok(node !== undefined)
    await cluster.start()
    await pauseNode({ cluster, node }, { rounds: ROUNDS })
    await checkCluster(cluster)
  })
})
