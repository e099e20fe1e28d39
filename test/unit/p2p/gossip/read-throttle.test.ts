import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ReadThrottle } from '../../../../src/p2p/gossip/read-throttle.ts'
import { createTestScores } from '../../../helpers/core/test-scores.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'

const TOKEN_BYTES = 8_192
const MESSAGE_LIMIT = { capacity: 10, refillPerSecond: 1 }

function createThrottle() {
  const { scores, clock, logger, protectedRoles } = createTestScores({}, { messages: MESSAGE_LIMIT })
  const throttle = new ReadThrottle({ clock }, (peerId, bytes) => scores.chargeGossip(peerId, bytes))

  async function openStream(peerId: string) {
    const stream = new FakeStream()
    const peer = {
      stream,
      readTokens: 0,
      async send(tokens: number): Promise<void> {
        stream.onData(new Uint8Array(tokens * TOKEN_BYTES))
        await clock.advance(0)
      },
    }
    throttle.watch(peerId, stream)
    stream.addEventListener('message', ({ data }) => (peer.readTokens += data.byteLength / TOKEN_BYTES))
    await clock.advance(0)
    return peer
  }
  return { throttle, clock, logger, protectedRoles, openStream }
}

describe('ReadThrottle', () => {
  it('pauses all streams of a peer that is over its limit, but not those of other peers', async () => {
    const { clock, logger, openStream } = createThrottle()
    const first = await openStream('flooder')
    await first.send(12)
    await first.send(1)
    const second = await openStream('flooder')
    await second.send(1)
    const honest = await openStream('honest')
    await honest.send(10)

    await clock.advance(1_999)
    assert.deepEqual([first.readTokens, second.readTokens, honest.readTokens], [12, 0, 10])
    assert.equal(logger.at('warn').length, 1)
    await clock.advance(2_000)
    assert.deepEqual([first.readTokens, second.readTokens], [13, 1])
  })

  it('passes on a long chunk in slices, each in its own turn of the event loop', async () => {
    const { clock, openStream } = createThrottle()
    const { stream } = await openStream('peer')
    const slices: Uint8Array[] = []
    stream.addEventListener('message', ({ data }) => slices.push(data.subarray()))

    const chunk = Buffer.alloc(9 * TOKEN_BYTES, 'pattern')
    stream.onData(chunk)
    assert.deepEqual(
      slices.map(({ length }) => length),
      [2 * TOKEN_BYTES],
    )
    await clock.advance(0)
    assert.deepEqual([Buffer.concat(slices), stream.readStatus], [chunk, 'readable'])
  })

  it('counts a short message as 4 KiB if it is discarded', async () => {
    const { throttle, openStream } = createThrottle()
    for (let count = 0; count < 21; count++) throttle.recordDiscarded('flooder', 2)
    const { stream } = await openStream('flooder')
    assert.equal(stream.readStatus, 'paused')
  })

  it("keeps a signer's debt when it changes its peer id, and doesn't pass it to a peer that it claims", async () => {
    const { protectedRoles, openStream } = createThrottle()
    protectedRoles.set('old peer', ['liar']).set('new peer', ['liar']).set('honest peer', ['liar', 'honest'])
    await (await openStream('old peer')).send(100)

    const [newPeer, honest] = [await openStream('new peer'), await openStream('honest peer')]
    for (const peer of [newPeer, honest, honest]) await peer.send(1)
    assert.deepEqual([newPeer.readTokens, honest.readTokens], [0, 2])
  })

  it('keeps only the two newest open streams of each peer', async () => {
    const { openStream } = createThrottle()
    const peers = [await openStream('honest'), await openStream('flooder'), await openStream('flooder')]
    for (let count = 0; count < 3; count++) (await openStream('honest')).stream.onRemoteReset()
    peers.push(await openStream('flooder'))
    assert.deepEqual(
      peers.map(({ stream }) => stream.status),
      ['open', 'aborted', 'open', 'open'],
    )
  })

  it('passes on the last slices after an orderly close, but only up to the limit', async () => {
    const { clock, openStream } = createThrottle()
    const [honest, flooder] = [await openStream('honest'), await openStream('flooder')]
    honest.stream.onData(new Uint8Array(9 * TOKEN_BYTES))
    flooder.stream.onData(new Uint8Array(30 * TOKEN_BYTES))
    for (const { stream } of [honest, flooder]) stream.onTransportClosed()
    await clock.advance(0)
    assert.deepEqual([honest.readTokens, flooder.readTokens], [9, 12])
    assert.deepEqual([flooder.stream.readBufferLength, clock.pending], [0, 0])
  })

  it('drops the backlog and the timer of a stream that closes', async () => {
    const { clock, openStream } = createThrottle()
    const flooder = await openStream('flooder')
    await flooder.send(100)
    await flooder.send(1)
    flooder.stream.onRemoteReset()
    assert.deepEqual([flooder.stream.readBufferLength, clock.pending], [0, 0])
  })

  it('drops the data of a stream that was reset before it could be paused', async () => {
    const { throttle, clock } = createThrottle()
    const stream = new FakeStream()
    stream.onData(new Uint8Array(100 * TOKEN_BYTES))
    stream.onRemoteReset()

    let readBytes = 0
    throttle.watch('flooder', stream)
    stream.addEventListener('message', ({ data }) => (readBytes += data.byteLength))
    await clock.advance(0)
    assert.deepEqual([readBytes, stream.readBufferLength], [0, 0])
  })
})
