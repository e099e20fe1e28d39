import assert from 'node:assert/strict'
import { it } from 'node:test'
import { PAGE_SIZE } from '../../../../src/core/consensus/pending-rows.ts'
import { CursorNetwork } from '../../../helpers/core/cursor-network.ts'

it('a node that starts with more than a page of waiting rows writes them all, oldest first', async (t) => {
  const network = new CursorNetwork({ nodes: 1, quorum: 1, settings: { pairs: ['ETH-USD'] } })
  const ids = Array.from({ length: PAGE_SIZE + 1 }, (_, index) => network.addWaitingRow(0, -5 - index))
  network.start(0)
  const { database } = network.getMachine(0)
  const { mock } = t.mock.method(database, 'insert')
  await network.runUntil(0, 60)

  const insertedIds = mock.calls.flatMap(({ result }) => result ?? [])
  assert.deepEqual(insertedIds.slice(0, ids.length), ids.toReversed())
})
