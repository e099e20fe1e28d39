import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import type { Stream } from '@libp2p/interface'
import { Libp2pNetwork, type TestNode, waitUntilAllConnected } from '../../helpers/p2p/libp2p-network.ts'

const MESSAGE_BYTES = 64 * 1024

function findGossipStream({ host }: TestNode, direction: 'inbound' | 'outbound'): Stream {
  const streams = host.getConnections().flatMap((connection) => connection.streams)
  const gossipStreams = streams.filter(({ protocol }) => protocol.startsWith('/meshsub/'))
  return gossipStreams.find((stream) => stream.direction === direction) ?? assert.fail('there is no gossip stream')
}

function createLargeMessage(number: number): string {
  return String(number).padEnd(MESSAGE_BYTES)
}

describe('gossip between a fast and a slow peer', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  async function connectPair() {
    const sender = await network.startNode({ idle: true })
    const receiver = await network.startNode({ idle: true })
    await sender.dial(receiver)
    await waitUntilAllConnected([sender, receiver])
    return { sender, receiver }
  }

  it('resets the stream to a peer that stops reading, instead of buffering without limit', async () => {
    const { sender, receiver } = await connectPair()
    const outbound = findGossipStream(sender, 'outbound')
    findGossipStream(receiver, 'inbound').pause()

    // That is 8 MiB, twice the limit.
    for (let number = 0; number < 128 && outbound.status === 'open'; number++) {
      await sender.publish(createLargeMessage(number))
    }
    assert.deepEqual([outbound.status, outbound.writeBufferLength], ['aborted', 0])
  })

  it('closes the connection to a peer that stops reading its socket, but keeps requesting more data', async () => {
    const { sender, receiver } = await connectPair()
    const [connection = assert.fail()] = sender.host.getConnections()
    const outbound = findGossipStream(sender, 'outbound')
    Reflect.get(receiver.host.getConnections()[0] ?? assert.fail(), 'maConn').pause()
    const grantWindow = (bytes: number) =>
      Reflect.get(outbound, 'handleWindowUpdate').call(outbound, { header: { flag: 0, length: bytes } })

    // That is 64 MiB, which also fills the kernel's buffers.
    for (let number = 0; number < 1_024 && connection.status === 'open'; number++) {
      await sender.publish(createLargeMessage(number))
      grantWindow(2 * MESSAGE_BYTES)
    }
    assert.notEqual(connection.status, 'open')
  })
})
