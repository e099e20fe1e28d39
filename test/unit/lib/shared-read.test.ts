import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { shareReads } from '../../../src/lib/shared-read.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'

const PAUSE_MS = 25

function createSharedRead() {
  const clock = new ManualClock()
  const reads: PromiseWithResolvers<string>[] = []
  const read = shareReads<string, string>({ clock, pauseMs: PAUSE_MS }, () => {
    const pendingRead = Promise.withResolvers<string>()
    reads.push(pendingRead)
    return pendingRead.promise
  })
  return { clock, reads, read }
}

describe('shareReads', () => {
  it('serves the callers that arrive during a read with one later read', async () => {
    const { clock, reads, read } = createSharedRead()
    const results = Promise.all([read('a'), read('a'), read('a')])
    reads[0]?.resolve('old')
    await clock.settle()
    reads[1]?.resolve('new')
    assert.deepEqual(await results, ['old', 'new', 'new'])
    assert.equal(reads.length, 2)
  })

  it('pauses after a shared read, and never returns its result to a later caller', async () => {
    const { clock, reads, read } = createSharedRead()
    void Promise.all([read('a'), read('a'), read('a')])
    reads[0]?.resolve('first')
    await clock.settle()
    reads[1]?.resolve('shared')
    await clock.settle()

    const result = read('a')
    await clock.advance(PAUSE_MS - 1)
    assert.equal(reads.length, 2)
    await clock.advance(1)
    reads[2]?.resolve('fresh')
    assert.equal(await result, 'fresh')
  })

  it('does not delay a single caller or another key', async () => {
    const { clock, reads, read } = createSharedRead()
    void read('a')
    void read('b')
    assert.equal(reads.length, 2)
    reads[0]?.resolve('done')
    await clock.settle()
    void read('a')
    assert.deepEqual([reads.length, clock.pending], [3, 0])
  })

  it('passes a failure only to the callers of that read', async () => {
    const { reads, read } = createSharedRead()
    const [failing, next] = [read('a'), read('a')]
    reads[0]?.reject(new RangeError('failed'))
    await assert.rejects(failing, RangeError)
    reads[1]?.resolve('recovered')
    assert.equal(await next, 'recovered')
  })
})
