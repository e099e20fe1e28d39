import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Stream } from '@libp2p/interface'
import { DISCARD_RATE, ReadThrottle } from '../../../src/p2p/read-throttle.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

class FakeStream extends EventTarget {
  readStatus = 'readable'

  pause() {
    this.readStatus = 'paused'
  }

  resume() {
    this.readStatus = 'readable'
  }
}

/** Reads from a peer, and records each item as a discarded message that takes a second to pay off. */
function readAndDiscard() {
  const clock = new ManualClock()
  const throttle = new ReadThrottle({ clock })
  const stream = new FakeStream()
  const source = new PassThrough({ objectMode: true })
  const items: string[] = []
  const discard = (count: number) => {
    for (let index = 0; index < count; index++) throttle.recordDiscarded('peer', 100)
  }
  const reading = (async () => {
    for await (const item of throttle.read('peer', stream as unknown as Stream, source)) {
      items.push(item)
      discard(DISCARD_RATE.refillPerSecond)
    }
  })()
  const receive = async (...newItems: string[]) => {
    for (const item of newItems) source.write(item)
    await nextTurn()
  }
  return { clock, stream, source, items, reading, discard, receive }
}

describe('ReadThrottle', () => {
  it('reads without a pause while the peer is within its allowance', async () => {
    const { stream, items, receive } = readAndDiscard()
    await receive('a', 'b', 'c')
    assert.deepEqual([items, stream.readStatus], [['a', 'b', 'c'], 'readable'])
  })

  it('paces a peer that has used up its allowance, and resumes the stream only when the backlog is empty', async () => {
    const { clock, stream, items, discard, receive } = readAndDiscard()
    discard(DISCARD_RATE.capacity)
    await receive('a', 'b', 'c')
    assert.deepEqual([items, stream.readStatus], [['a'], 'paused'])

    await clock.advance(1_500)
    assert.deepEqual([items, stream.readStatus], [['a', 'b'], 'paused'])

    await clock.advance(1_000)
    assert.deepEqual([items, stream.readStatus], [['a', 'b', 'c'], 'readable'])
  })

  it('stops waiting when the stream closes, and skips the backlog', async () => {
    const { stream, source, items, reading, discard, receive } = readAndDiscard()
    discard(2 * DISCARD_RATE.capacity)
    await receive('a', 'b', 'c')

    stream.readStatus = 'closed'
    stream.dispatchEvent(new Event('close'))
    source.end()
    await reading
    assert.deepEqual(items, ['a'])
  })
})
