import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { SeenNode } from '../../../../src/api/web/site/api-types.ts'
import type { PriceRow } from '../../../../src/core/consensus/price-rows.ts'
import { openStream } from '../../../helpers/api/event-reader.ts'
import { requestWithRetry } from '../../../helpers/api/request-with-retry.ts'
import { chooseLongRoundLength } from '../../../helpers/cluster/round-length.ts'
import { NodeNetwork, type ObservedNode } from '../../../helpers/cluster/running-node.ts'
import { type TestDatabase, createTestDatabase } from '../../../helpers/db/postgres.ts'
import { createRowsInOneSlot } from '../../../helpers/db/price-history-contract.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { freePorts } from '../../../helpers/ports.ts'
import { prove, readTableRows } from '../../../helpers/protocol/row-proof.ts'
import { OBSERVED_AT, alice, bob, carol } from '../../../helpers/protocol/statements.ts'

/** Rows of 60 hours, one per hour. */
const HISTORY = Array.from({ length: 60 }, (_, index) =>
  priceRow({ observedAt: OBSERVED_AT + (index + 1) * 3_600_000 }),
)
const SIGNERS = [alice, bob, carol].map(({ address }) => address)

async function write(database: TestDatabase, rows: readonly PriceRow[]): Promise<void> {
  await openPriceTable(database).write(rows)
}

const SLOT = createRowsInOneSlot(3)
/** The root of an empty history. */
const EMPTY_ROOT = '0xe3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'

/** How often a comparison of histories with a peer had this outcome. */
function countOutcomes({ counters }: ObservedNode, outcome: string): number {
  return counters.count('gp_sync_history_total', { outcome, reason: '' })
}

describe('synchronization between running nodes', { timeout: 480_000, concurrency: true }, () => {
  it('fills in missing history in both directions, and every node reports the same root and who is online', async (t) => {
    const [here, there, empty] = [await createTestDatabase(t), await createTestDatabase(t), await createTestDatabase(t)]
    // The databases have different prices for one slot, and each has a statement that the other lacks.
    await Promise.all([
      write(here, [...HISTORY.slice(0, 40), ...SLOT.slice(0, 2)]),
      write(there, [...HISTORY.slice(20), ...SLOT.slice(1)]),
    ])
    const network = await NodeNetwork.open(t, { databaseUrl: here.url, signers: 3 })
    const env = {
      GP_SIGNERS: [...network.signers, ...SIGNERS].join(','),
      GP_SYNCINTERVAL: '1',
      // Three of six signers run: two others are enough to check the clock.
      GP_MINIMUMSIGNERCOUNT: '2',
    }
    await network.startBootstrap(env)
    const late = await network.startNode('node3', { ...env, GP_DATABASEURL: empty.url, GP_HTTPADDR: '127.0.0.1:0' })
    const url = late.httpUrl ?? assert.fail('the node has no HTTP server')
    const stream = await openStream(t, { url })
    const running = [
      await network.startNode('node1', env),
      await network.startNode('node2', { ...env, GP_DATABASEURL: there.url }),
      late,
    ]
    await network.waitForCommits(running, 3)

    const peerIds = new Map(running.map((node) => [network.getSigner(node.name), node.peerId]))
    const isComplete = ({
      signer,
      received,
      peers,
      historyRoot,
      lastCommittedTime,
      clockOffsetMs,
      state,
    }: SeenNode) => {
      const others = network.signers.filter((other) => other !== signer).toSorted()
      return (
        state === 'here' &&
        isDeepStrictEqual(
          received?.map((entry) => entry.signer),
          others,
        ) &&
        others.every((other) => peers?.includes(peerIds.get(other) ?? '')) &&
        lastCommittedTime !== null &&
        clockOffsetMs !== null &&
        historyRoot !== null &&
        historyRoot !== EMPTY_ROOT
      )
    }
    await network.until(async () => {
      const { nodes } = (await requestWithRetry(url, '/v1/network')).json() as { readonly nodes: readonly SeenNode[] }
      const roots = new Set(nodes.map(({ historyRoot }) => historyRoot))
      return nodes.length === running.length && nodes.every(isComplete) && roots.size === 1
    }, 'every node has a full report and the same history root')

    for (const database of [here, there, empty]) {
      const count = async (table: string): Promise<number> =>
        (await database.query(`SELECT FROM ${table} WHERE first_signer = $1`, [alice.address])).length
      assert.equal(await count('prices'), HISTORY.length + 1)
      assert.equal(await count('equivocations'), SLOT.length - 1)
      assert.equal(await count('undisputed_prices'), HISTORY.length)
    }
    const countStreamed = (): number =>
      stream.events.filter(({ event, data }) => event === 'price' && data.includes(`"proposer":"${alice.address}"`))
        .length
    await stream.until(() => countStreamed() === HISTORY.length + 1)
    // Rows are read in pages instead of one by one.
    assert.ok(late.counters.count('gp_sql_statements_total', { statement: 'read_prices_of' }) < 10)
  })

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
