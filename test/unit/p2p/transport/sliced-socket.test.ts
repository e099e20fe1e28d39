import assert from 'node:assert/strict'
import { once } from 'node:events'
import { duplexPair } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SLICE_BYTES, SlicedSocket } from '../../../../src/p2p/transport/sliced-socket.ts'

const DATA = Buffer.from(Array.from({ length: 50 * SLICE_BYTES + 1 }, (_, index) => index % 251))

function connect(head = Buffer.alloc(0)) {
  const [peer, socket] = duplexPair()
  return { peer, socket, sliced: new SlicedSocket(socket, head) }
}

describe('a sliced socket', () => {
  it('passes on the head, all later bytes and the end, although it is paused after every slice', async () => {
    const { peer, sliced } = connect(DATA.subarray(0, 5_000))
    const slices: Buffer[] = []
    sliced.on('data', (slice: Buffer) => {
      slices.push(slice)
      sliced.pause()
      setImmediate(() => sliced.resume())
    })
    peer.write(DATA.subarray(5_000, 5_001))
    await nextTurn()
    peer.end(DATA.subarray(5_001))
    await once(sliced, 'end')
    assert.deepEqual(Buffer.concat(slices), DATA)
    assert.ok(slices.every(({ length }) => length <= 2 * SLICE_BYTES))
  })

  for (const action of ['pause', 'destroy'] as const) {
    it(`leaves most of a chunk unread if a microtask calls ${action}`, async () => {
      const { peer, sliced } = connect()
      let readBytes = 0
      sliced.on('data', (slice: Buffer) => {
        readBytes += slice.length
        queueMicrotask(() => sliced[action]())
      })
      peer.write(DATA)
      await nextTurn()
      // `ws` also parses what its socket still holds when that closes.
      const takenBytes = readBytes + sliced.readableLength
      assert.ok(readBytes > 0 && takenBytes <= 3 * SLICE_BYTES, `${takenBytes} bytes`)
    })
  }

  it('sends everything before it closes the socket', async () => {
    const { peer, socket, sliced } = connect()
    sliced.write(DATA.subarray(0, 10))
    sliced.end(DATA.subarray(10))
    const [received] = await Promise.all([buffer(peer), once(socket, 'close')])
    assert.deepEqual(received, DATA)
  })

  it('passes on every write of a tick, so that destroying it loses none of them', (t) => {
    const { socket, sliced } = connect()
    const write = t.mock.method(socket, 'write')
    for (let count = 0; count < 3; count++) sliced.write(DATA.subarray(0, 10))
    sliced.destroy()
    assert.equal(write.mock.callCount(), 3)
  })

  it('reports an error of the socket', async () => {
    const { socket, sliced } = connect()
    const error = new Error('connection reset')
    socket.destroy(error)
    assert.deepEqual(await once(sliced, 'error'), [error])
  })
})
