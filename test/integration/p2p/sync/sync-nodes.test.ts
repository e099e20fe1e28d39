import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import type { SeenNode } from '../../../../src/api/web/dashboard/state/api-types.ts'
import { openStream } from '../../../helpers/api/event-reader.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { createRowsInOneSlot } from '../../../helpers/db/price-history-contract.ts'
import { requestWithRetry } from '../../../helpers/api/request-with-retry.ts'
import { NodeNetwork } from '../../../helpers/cluster/running-node.ts'
import { alice } from '../../../helpers/protocol/statements.ts'
import { HISTORY, SIGNERS, write } from '../../../helpers/p2p/sync-nodes.ts'

const SLOT = createRowsInOneSlot(3)
/** The root of an empty history. */
const EMPTY_ROOT = '0xe3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'

describe('synchronization between running nodes', { timeout: 480_000 }, () => {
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
})
