import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import type { MessageStream, MultiaddrConnection, Stream } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { createMuxer } from '../../../../src/p2p/connection/muxer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'
import { encodePingResponse } from '../../../helpers/p2p/yamux-frames.ts'

const KIBIBYTE = 1_024

interface Pair {
  readonly clock: ManualClock
  readonly client: MultiaddrConnection
  readonly server: MultiaddrConnection
}

function connect(): Pair {
  const [client, server] = multiaddrConnectionPair()
  return { clock: new ManualClock(), client, server }
}

function createTestMuxer(connection: MessageStream, clock: ManualClock) {
  return createMuxer({ clock }, { maxInboundStreams: 256, getPeerId: () => 'peer' })().createStreamMuxer(connection)
}

describe('the stream muxer', () => {
  it('disconnects a peer that sends nothing and does not respond to a ping', async () => {
    const { clock, client } = connect()
    createTestMuxer(client, clock)
    await clock.advance(24_999)
    assert.equal(client.status, 'open')
    await clock.advance(1)
    assert.notEqual(client.status, 'open')
  })

  it('keeps an idle connection to a responsive peer, with one ping per period of silence', async () => {
    const { clock, client, server } = connect()
    createTestMuxer(client, clock)
    createTestMuxer(server, new ManualClock())
    let pings = 0
    server.addEventListener('message', () => pings++)
    // The mock connections deliver messages in later turns of the event loop.
    for (let second = 0; second < 110; second++) {
      await clock.advance(1_000)
      await clock.settle()
    }
    assert.equal(client.status, 'open')
    assert.equal(pings, 5)
  })

  it('closes only after the response to a new ping, even if an earlier ping is under way', async () => {
    const [clock, socket] = [new ManualClock(), new FakeStream()]
    const muxer = createTestMuxer(socket, clock)
    await clock.advance(20_000)
    const closing = muxer.close()
    await clock.settle()

    socket.onData(encodePingResponse(0))
    await clock.settle()
    assert.equal(muxer.status, 'open')
    socket.onData(encodePingResponse(1))
    await closing
    assert.equal(muxer.status, 'closed')
  })

  for (const cause of ['its signal aborts', 'the connection ends']) {
    it(`stops waiting for that response when ${cause}`, async () => {
      const [clock, socket, timeout] = [new ManualClock(), new FakeStream(), new AbortController()]
      const closing = createTestMuxer(socket, clock).close({ signal: timeout.signal })
      await clock.settle()
      if (cause === 'its signal aborts') timeout.abort()
      else socket.onTransportClosed()
      await assert.doesNotReject(closing)
    })
  }

  it('transfers more than one window', async () => {
    const { clock, client, server } = connect()
    const sender = createTestMuxer(client, clock)
    let receivedBytes = 0
    const { promise: isComplete, resolve } = Promise.withResolvers<void>()
    const total = 1_024 * KIBIBYTE
    createTestMuxer(server, clock).addEventListener('stream', ({ detail }: CustomEvent<Stream>) => {
      detail.addEventListener('message', ({ data }) => {
        receivedBytes += data.byteLength
        if (receivedBytes === total) resolve()
      })
    })
    const stream = await sender.createStream()
    for (let sent = 0; sent < total; sent += KIBIBYTE) {
      if (!stream.send(new Uint8Array(KIBIBYTE))) await once(stream, 'drain')
    }
    await isComplete
    assert.equal(receivedBytes, total)
  })
})
