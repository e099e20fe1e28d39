import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { bridgeStreams } from '../../../../src/p2p/relay/bridge-streams.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { FakeStream } from '../../../helpers/p2p/fake-stream.ts'

describe('a relay', () => {
  for (const isPaused of [false, true]) {
    it(`forwards the single bytes that have queued up on ${isPaused ? 'a paused' : 'an open'} stream as one buffer`, async (t) => {
      const [source, target] = [new FakeStream(), new FakeStream()]
      const send = t.mock.method(target, 'send')
      const ended = bridgeStreams(new ManualClock(), [source, target], () => undefined)

      const data = Buffer.alloc(1_000, 'relayed')
      if (isPaused) source.pause()
      for (const byte of data) source.onData(Uint8Array.of(byte))
      if (isPaused) source.resume()
      await nextTurn()
      for (const stream of [source, target]) stream.onRemoteCloseWrite()
      await ended

      assert.deepEqual(
        send.mock.calls.map(({ arguments: [sent] }) => sent),
        [data],
      )
    })
  }
})
