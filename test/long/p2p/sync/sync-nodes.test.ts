import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { freePorts } from '../../../helpers/ports.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { chooseLongRoundLength } from '../../../helpers/cluster/round-length.ts'
import { prove, readTableRows } from '../../../helpers/protocol/row-proof.ts'
import { type ObservedNode, NodeNetwork } from '../../../helpers/cluster/running-node.ts'
import { HISTORY, SIGNERS, write } from '../../../helpers/p2p/sync-nodes.ts'

/** How often a comparison of histories with a peer had this outcome. */
function countOutcomes({ counters }: ObservedNode, outcome: string): number {
  return counters.count('gp_sync_history_total', { outcome, reason: '' })
}

// They wait for timers most of the time, so they run at the same time.
describe('synchronization between running nodes', { timeout: 480_000, concurrency: true }, () => {
  it('transfers pending statements to a node that joins late, although gossipsub does not repeat them', async (t) => {
    const [shared, own] = [await createTestDatabase(t), await createTestDatabase(t)]
    const network = await NodeNetwork.open(t, {
      databaseUrl: shared.url,
      signers: 2,
      env: {
        GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`,
        GP_MINIMUMSIGNERCOUNT: '1',
        GP_HISTORY: 'off',
        GP_SYNCINTERVAL: '1',
      },
    })
    const first = await network.startNode('node1')
    await network.waitForCommits([first], 1)
    // Without a price source it publishes nothing that would cause others to publish this round again.
    const late = await network.startNode('node2', {
      GP_BOOTSTRAPADDR: first.address,
      GP_DATABASEURL: own.url,
      GP_PRICEURL: `http://127.0.0.1:${await freePorts(1)}/`,
    })
    await network.waitForCommits([late], 1)
    const [rows, expected] = [await readTableRows(own.url), await readTableRows(shared.url)]
    assert.deepEqual(
      rows.map(({ id }) => id),
      expected.map(({ id }) => id),
    )
    await Promise.all(rows.map(prove))
    assert.ok(late.counters.count('gp_sync_sessions_total', { outcome: 'taken' }) > 0)
  })

  it('reads no history when the nodes share a database', async (t) => {
    const database = await createTestDatabase(t)
    await write(database, HISTORY.slice(0, 10))
    const env = { GP_SIGNERS: SIGNERS.join(','), GP_SYNCINTERVAL: '1' }
    const network = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0, env })
    const first = await network.startNode('one')
    const nodes = [first, await network.startNode('two', { GP_BOOTSTRAPADDR: first.address })]
    await network.until(
      () => nodes.every((node) => countOutcomes(node, 'shared') >= 2),
      'each has compared its history',
    )
    for (const { counters } of nodes) {
      for (const statement of ['history_leaves', 'history_attestations'])
        assert.equal(counters.count('gp_sql_statements_total', { statement }), 0, statement)
    }
  })
})
