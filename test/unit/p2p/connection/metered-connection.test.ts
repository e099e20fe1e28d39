import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { MultiaddrConnection } from '@libp2p/interface'
import { MeteredConnection } from '../../../../src/p2p/connection/metered-connection.ts'
import { YamuxGuard } from '../../../../src/p2p/connection/yamux-guard.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'
import { encodeData } from '../../../helpers/p2p/yamux-frames.ts'

describe('MeteredConnection', () => {
  it('closes a full socket only after the layers above have written what they hold', async () => {
    const socket = new FakeStream()
    const writes: Uint8Array[] = []
    socket.send = (data) => {
      writes.push(data.subarray())
      return false
    }
    socket.close = async () => socket.onTransportClosed()
    const connection = new MeteredConnection(socket as unknown as MultiaddrConnection, () => undefined)
    const guard = new YamuxGuard(connection, { clock: new ManualClock(), getStreams: () => [], admitsSyn: () => true })
    const frames = ['first', 'last'].map((text) => encodeData(1, Buffer.from(text)))
    for (const frame of frames) {
      guard.send(frame)
      await nextTurn()
    }

    const closing = connection.close()
    while (socket.status === 'open') {
      socket.safeDispatchEvent('drain')
      await nextTurn()
    }
    await closing
    assert.deepEqual(Buffer.concat(writes), Buffer.concat(frames))
  })
})
