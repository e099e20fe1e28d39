import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BATCH_PAUSE_MS, StatementBatcher } from '../../../../src/core/consensus/statement-batcher.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'

/** Adds statements at these times, and returns when each of them was released. */
async function releaseTimes(signers: number, arrivalsMs: readonly number[]): Promise<number[]> {
  const clock = new ManualClock()
  const startMs = clock.now().monoMs
  const batcher = new StatementBatcher(clock, () => ({ signers, pairs: 1 }))
  const released: number[] = []
  for (const atMs of arrivalsMs) {
    await clock.advance(startMs + atMs - clock.now().monoMs)
    void batcher.join(new AbortController().signal).then(() => released.push(clock.now().monoMs - startMs))
    await clock.settle()
  }
  await clock.advance(10_000)
  return released
}

describe('StatementBatcher', () => {
  it('releases the batch as soon as all expected statements have arrived', async () => {
    assert.deepEqual(await releaseTimes(3, [0, 10, 50]), [50, 50, 50])
  })

  it('waits 200 ms after the first statement in a network of four with a signer missing', async () => {
    assert.deepEqual(await releaseTimes(3, [0, 150]), [200, 200])
  })

  it('keeps collecting in a large network while statements arrive, and ends after one pause', async () => {
    const endMs = 300 + BATCH_PAUSE_MS
    assert.deepEqual(await releaseTimes(30, [0, 150, 300]), [endMs, endMs, endMs])
  })

  it('releases a batch within a second, however slowly the statements arrive', async () => {
    const arrivalsMs = Array.from({ length: 8 }, (_, index) => 150 * index)
    assert.deepEqual(await releaseTimes(63, arrivalsMs), [...Array.from({ length: 7 }, () => 1_000), 1_250])
  })

  it('rejects when the node stops', async () => {
    const stopping = new AbortController()
    const joined = new StatementBatcher(new ManualClock(), () => ({ signers: 3, pairs: 1 })).join(stopping.signal)
    stopping.abort(new Error('stopping'))
    await assert.rejects(joined, /stopping/)
  })
})
