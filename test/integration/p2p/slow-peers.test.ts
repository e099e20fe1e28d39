import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import type { Stream } from '@libp2p/interface'
import { accept, ignore } from '../../../src/core/gossip/validation-result.ts'
import { DISCARD_RATE } from '../../../src/p2p/read-throttle.ts'
import {
  Libp2pNetwork,
  type NodeOptions,
  type TestNode,
  waitUntilAllConnected,
} from '../../helpers/p2p/libp2p-network.ts'
import { until } from '../../helpers/until.ts'

const MESSAGE_BYTES = 64 * 1024
const TOKENS_PER_MESSAGE = 8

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

  async function connectPair(receiverOptions: NodeOptions = {}) {
    const sender = await network.startNode({ idle: true })
    const receiver = await network.startNode({ idle: true, ...receiverOptions })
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

  it('pauses reading from a peer whose messages are discarded, and loses none of its later messages', async (t) => {
    const { sender, receiver } = await connectPair({
      validate: async (text) => (text === 'valid' ? accept : ignore('flood')),
    })
    const pause = t.mock.method(findGossipStream(receiver, 'inbound'), 'pause')

    for (let number = 0; pause.mock.callCount() === 0; number++) {
      assert.ok(number * TOKENS_PER_MESSAGE < 10 * DISCARD_RATE.capacity, 'the stream was never paused')
      await sender.publish(createLargeMessage(number))
      await until(() => receiver.received.length > number, 'the message is received')
    }
    await sender.publish('valid')
    await until(() => receiver.received.at(-1) === 'valid', 'the valid message is received')
  })
})
