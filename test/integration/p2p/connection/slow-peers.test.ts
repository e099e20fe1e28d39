import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { RELAY_V2_HOP_CODEC } from '@libp2p/circuit-relay-v2'
import type { AbstractMessageStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { Libp2pNetwork, findGossipStream, waitUntilAllConnected } from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'

const MESSAGE_BYTES = 64 * 1024

function createLargeMessage(number: number): string {
  return String(number).padEnd(MESSAGE_BYTES)
}

function findLowestLayer(layer: object): object {
  const below: object | undefined = Reflect.get(layer, 'inner') ?? Reflect.get(layer, 'stream')
  return below === undefined ? layer : findLowestLayer(below)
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
    Reflect.get(receiver.host.getConnections()[0] ?? assert.fail(), 'maConn').inner.pause()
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

describe('a connection to a peer that reads a little at a time', { timeout: 300_000 }, () => {
  const PROTOCOL = '/test/1'
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  async function openStream(route: 'direct' | 'relayed') {
    const sender = await network.startNode({ idle: true, listen: [] })
    const receiver = await network.startNode({ idle: true, ...(route === 'relayed' && { listen: [] }) })
    const received = { bytes: 0 }
    await receiver.host.handle(PROTOCOL, (stream) =>
      stream.addEventListener('message', ({ data }) => (received.bytes += data.byteLength)),
    )

    let address = receiver.address
    if (route === 'relayed') {
      const relay = await network.startNode({ idle: true })
      for (const { host } of [sender, receiver]) await host.handle('/gossip-price/test', () => undefined)
      await receiver.dial(relay)
      address = `${relay.address}/p2p/${relay.peerId}/p2p-circuit/p2p/${receiver.peerId}`
    }
    const connection = await sender.host.dial(multiaddr(address))
    const stream = await connection.newStream(PROTOCOL)

    const allStreams = sender.host.getConnections().flatMap(({ streams }) => streams)
    const relayStream = allStreams.find(({ protocol }) => protocol === RELAY_V2_HOP_CODEC)
    const lowest = relayStream ?? findLowestLayer(Reflect.get(connection, 'maConn'))
    return { connection, stream, received, lowest: lowest as AbstractMessageStream }
  }

  for (const route of ['direct', 'relayed'] as const) {
    it(`is closed if it is ${route}, and the peer keeps requesting more data`, async () => {
      const { connection, stream, lowest } = await openStream(route)
      lowest.sendData = () => ({ sentBytes: 1, canSendMore: false })

      // That is 64 MiB, four times the limit.
      for (let count = 0; count < 1_024 && connection.status === 'open'; count++) {
        stream.send(new Uint8Array(MESSAGE_BYTES))
        Reflect.get(stream, 'handleWindowUpdate').call(stream, { header: { flag: 0, length: MESSAGE_BYTES } })
        lowest.safeDispatchEvent('drain')
        await nextTurn()
      }
      assert.notEqual(connection.status, 'open')
    })

    it(`delivers everything if it is ${route}, and the peer catches up`, async (t) => {
      const { stream, received, lowest } = await openStream(route)
      const sendData = t.mock.method(lowest, 'sendData', () => ({ sentBytes: 0, canSendMore: false }))
      stream.send(new Uint8Array(16 * MESSAGE_BYTES))
      await nextTurn()

      sendData.mock.restore()
      lowest.safeDispatchEvent('drain')
      await until(() => received.bytes === 16 * MESSAGE_BYTES, 'all bytes have arrived')
    })
  }
})
