import assert from 'node:assert/strict'
import { type TestContext, it } from 'node:test'
import { getSimulatedKey } from '../../simulation/scenario.ts'
import { Signer } from '../../src/core/consensus/signer.ts'
import { decodeSyncRequest, encodeSyncResponse } from '../../src/p2p/sync/sync-messages.ts'
import type { Address } from '../../src/protocol/address.ts'
import type { Round } from '../../src/protocol/statement.ts'
import { CursorNetwork } from '../helpers/core/cursor-network.ts'

// `CursorNetwork.runUntil` fails if a row follows finality by closing.

const OPTIONS = { tables: 'own', settings: { pairs: ['ETH-USD'] } } as const

/** Makes a node send empty lists in the name of `signer`, and go on signing. */
function sendEmptyLists(t: TestContext, network: CursorNetwork, index: number, signer?: Address): void {
  const { router, settings } = network.world
  const { key, peerId } = network.getMachine(index)
  const findHandler = router.findHandler.bind(router)
  router.findHandler = (peer) => {
    const handler = findHandler(peer)
    if (handler === undefined || peer.peerId !== peerId) return handler
    return async (data, client) => {
      const request = decodeSyncRequest(data, settings)
      if (typeof request === 'string' || request.kind !== 'close') return handler(data, client)
      return encodeSyncResponse(
        { kind: 'closed', ids: [], signer: signer ?? key.address, round: request.round },
        settings,
      )
    }
  }

  // The node would otherwise close the round for its own cursor.
  const closeRound = Reflect.get(Signer.prototype, 'closeRound')
  t.mock.method(Signer.prototype, 'closeRound', function (this: Signer, name: string, round: Round) {
    return this.address === key.address ? undefined : closeRound.call(this, name, round)
  })
}

/** Cuts off some nodes for the first 45 s of round 1, which leaves time to co-sign their proposals afterwards. */
async function delayProposals(network: CursorNetwork, indexes: readonly number[]): Promise<void> {
  const { faults } = network.world.network
  await network.runUntil({ round: 1, seconds: -1 })
  faults.isPartitioned = (from, to) => indexes.includes(from) !== indexes.includes(to)
  await network.runUntil({ round: 1, seconds: 45 })
  faults.isPartitioned = () => false
}

it("an empty list doesn't make a returning node skip a round whose rows the other signers have", async (t) => {
  const network = new CursorNetwork({ ...OPTIONS, intervalMs: 30_000 })
  sendEmptyLists(t, network, 0)
  network.start(0, 1, 2, 3)
  await network.runUntil({ round: 8, seconds: -1 })
  network.kill(3)
  // The node returns when peers no longer serve the round as pending, and don't serve it as history yet.
  await network.runUntil({ round: 10, seconds: 1 })
  network.start(3)
  await network.runUntil({ round: 15 })
  assert.deepEqual(
    [network.lateRows, network.countRows({ node: 3, round: 8 }), network.getCursor({ node: 3 }) > 12],
    [[], 3, true],
  )
})

it("three lists of five don't make a round final, because one signer can complete a row with the other two", async (t) => {
  const network = new CursorNetwork({ ...OPTIONS, nodes: 5 })
  sendEmptyLists(t, network, 2)
  network.start(0, 1, 2, 3, 4)
  await delayProposals(network, [3, 4])
  assert.deepEqual([network.countRows({ node: 0, round: 1 }), network.getCursor({ node: 0 })], [3, 1])
  await network.runUntil({ round: 1, seconds: 200 })
  assert.deepEqual(
    [network.lateRows, network.countRows({ node: 0, round: 1 }), network.getCursor({ node: 0 })],
    [[], 5, 2],
  )
})

it("the list of a node with another key doesn't count for its former key", async (t) => {
  const network = new CursorNetwork(OPTIONS)
  sendEmptyLists(t, network, 2, getSimulatedKey(9).address)
  network.start(0, 1, 2, 3)
  await delayProposals(network, [3])
  assert.deepEqual([network.countRows({ node: 0, round: 1 }), network.getCursor({ node: 0 })], [3, 1])
  await network.runUntil({ round: 1, seconds: 200 })
  assert.deepEqual([network.lateRows, network.getCursor({ node: 0 })], [[], 2])
})
