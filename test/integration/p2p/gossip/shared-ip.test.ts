import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import { Libp2pNetwork, type TestNode } from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'

/** By default, gossipsub lowers the score of more than ten peers that share an IP address. */
const PEERS = 11

describe('many nodes behind one IP address', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  after(() => network.stop())

  it('can all connect to a node at the same time, and exchange messages through it', async () => {
    const middle = await network.startNode({ idle: true })
    // They are connected to this node only, so each message has to pass it.
    const peers = await network.startNodes(PEERS, { idle: true, allowPeers: [middle.peerId] })
    // On a busy machine, libp2p gives up a connection that takes too long.
    const isConnected = (peer: TestNode): Promise<boolean> =>
      peer.dial(middle).then(
        () => true,
        () => false,
      )
    await Promise.all(peers.map((peer) => until(() => isConnected(peer), 'a peer is connected')))
    // A peer that joins the mesh just after a message was forwarded would never get that message.
    await until(() => middle.topic.countMeshPeers() === PEERS, 'all are in the mesh')
    await until(() => peers.every(({ topic }) => topic.countPeers() === 1), 'all are subscribed')
    await Promise.all(peers.map((peer) => peer.publish(peer.peerId)))
    await until(() => peers.every(({ received }) => received.length === PEERS - 1), 'all receive all messages')
    for (const { received, peerId } of peers) {
      assert.deepEqual(new Set(received), new Set(peers.map((other) => other.peerId).filter((id) => id !== peerId)))
    }
  })
})
