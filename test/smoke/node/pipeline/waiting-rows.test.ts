import assert from 'node:assert/strict'
import { it } from 'node:test'
import { PAGE_SIZE } from '../../../../src/core/consensus/pending-rows.ts'
import { CursorNetwork } from '../../../helpers/core/cursor-network.ts'

const SINGLE_NODE = { nodes: 1, quorum: 1, settings: { pairs: ['ETH-USD'] } }

it('a node that starts with more than a page of waiting rows writes them all, oldest first', async (t) => {
  const network = new CursorNetwork(SINGLE_NODE)
  const ids = Array.from({ length: PAGE_SIZE + 1 }, (_, index) => network.addWaitingRow({ node: 0, round: -5 - index }))
  network.start(0)
  const { database } = network.getMachine(0)
  const { mock } = t.mock.method(database, 'insert')
  await network.runUntil({ round: 0, seconds: 60 })

  const insertedIds = mock.calls.flatMap(({ result }) => result ?? [])
  assert.deepEqual(insertedIds.slice(0, ids.length), ids.toReversed())
})

it('a node that stops saves the rows that its disk has refused so far', async () => {
  const network = new CursorNetwork(SINGLE_NODE)
  const machine = network.getMachine(0)
  let isDiskFull = true
  machine.replaceBackends = ({ pendingRows }) => ({
    pendingRows: {
      ...pendingRows,
      write(changes) {
        if (isDiskFull) throw new Error('the disk is full')
        pendingRows.write(changes)
      },
    },
  })
  network.start(0)
  await network.runUntil({ elapsedSeconds: 8 })
  isDiskFull = false
  machine.stop()
  await network.runUntil({ elapsedSeconds: 20 })
  assert.equal(machine.disk.image.outbox.size, 1)
})

it('a node rewrites a lost row that it knows only from a signed day', async () => {
  const network = new CursorNetwork(SINGLE_NODE)
  const machine = network.getMachine(0)
  const row = { attestation: network.createRow({ proposer: 0, round: -200 }), lastSignedAtMs: 0 }
  const otherWriter = 1
  machine.database.insert([row], otherWriter)
  machine.waitForSettings = async (node) => node.settle(row, { kind: 'present' })
  network.start(0)
  await network.runUntil({ elapsedSeconds: 20 })
  const survivingFraction = 0
  machine.database.failOver(survivingFraction)
  await network.runUntil({ round: 0 })
  assert.equal(network.countRows({ node: 0, round: -200 }), 1)
})
