import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { chooseLongRoundLength } from '../../helpers/cluster/round-length.ts'
import { prove, readTableRows } from '../../helpers/protocol/row-proof.ts'
import { type ObservedNode, NodeNetwork } from '../../helpers/cluster/running-node.ts'

/** The ids of the statements that a node proposed since it started. */
function getProposedIds({ logger }: ObservedNode): unknown[] {
  return logger.lines.filter(({ message }) => message.startsWith('proposed ')).map(({ facts }) => facts['id'])
}

describe('a signer', { timeout: 480_000 }, () => {
  it('that restarts within a round resends its earlier statement, and makes no new one', async (t) => {
    const database = await createTestDatabase(t)
    const network = await NodeNetwork.open(t, {
      databaseUrl: database.url,
      signers: 2,
      env: { GP_FETCHPRICEINTERVAL: `${chooseLongRoundLength()}`, GP_MINIMUMSIGNERCOUNT: '2' },
    })
    // An observer receives the first statement but does not sign it, so there is no quorum yet.
    const observer = await network.startNode('observer')
    const env = { GP_BOOTSTRAPADDR: observer.address }
    assert.ok(observer.line('warn', /^observing only: 0x\w{40} is not a signer/))
    const before = await network.startNode('node1', env)
    const [id] = await network.until(
      () => getProposedIds(before).length === 1 && getProposedIds(before),
      'node1 proposes',
    )
    await before.stop()

    network.coinbase.setPrice('ETH-USD', '3024.5')
    const [again, other] = await Promise.all([network.startNode('node1', env), network.startNode('node2', env)])
    await network.waitForCommits([again, other, observer], 2)

    const rows = await readTableRows(database.url)
    for (const row of rows) assert.deepEqual((await prove(row)).toSorted(), network.signers.toSorted())
    const prices = new Map<string, string>(rows.map(({ proposer, price }) => [proposer, price]))
    assert.equal(prices.get(network.getSigner('node1')), '3021.455000000000000000')
    assert.equal(prices.get(network.getSigner('node2')), '3024.500000000000000000')
    assert.equal(rows.find(({ proposer }) => proposer === network.getSigner('node1'))?.id, id)
    assert.deepEqual([getProposedIds(again), getProposedIds(observer)], [[], []])
  })
})
