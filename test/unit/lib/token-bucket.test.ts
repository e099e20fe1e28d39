import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TokenBucket, TokenBuckets } from '../../../src/lib/token-bucket.ts'
import * as fc from '../../helpers/fast-check.ts'

const setting = fc.record({
  capacity: fc.integer({ min: 1, max: 1_000 }),
  refillPerSecond: fc.double({ min: 0, max: 100, noNaN: true }),
})
/** Bursts contain both long waits and no wait at all. */
const waitMs = fc.oneof(fc.constant(0), fc.nat({ max: 50 }), fc.nat({ max: 100_000 }))
const takes = fc.array(fc.record({ waitMs, amount: fc.nat({ max: 400 }) }), { maxLength: 60 })
const startMs = fc.nat({ max: 1_000_000_000 })
/** The maximum rounding error for sums of this size. */
const ROUNDING = 1e-6

describe('TokenBucket', () => {
  it('never grants more than its capacity plus the refill in any period', async () => {
    await fc.assert(
      fc.property(setting, startMs, takes, (bucketSetting, start, steps) => {
        const { capacity, refillPerSecond } = bucketSetting
        const bucket = new TokenBucket(bucketSetting, start)
        const granted: { readonly atMs: number; readonly amount: number }[] = []
        let nowMs = start
        for (const step of steps) {
          nowMs += step.waitMs
          if (bucket.take(step.amount, nowMs)) granted.push({ atMs: nowMs, amount: step.amount })
        }
        for (const [index, { atMs: fromMs }] of granted.entries()) {
          let sum = 0
          for (const { atMs, amount } of granted.slice(index)) {
            sum += amount
            const most = capacity + (refillPerSecond * (atMs - fromMs)) / 1_000
            assert.ok(sum <= most + ROUNDING, `${sum} in ${atMs - fromMs} ms, at most ${most}`)
          }
        }
      }),
    )
  })

  it('stays between 0 and its capacity, and a refused take removes no tokens', async () => {
    await fc.assert(
      fc.property(setting, startMs, takes, (bucketSetting, start, steps) => {
        const bucket = new TokenBucket(bucketSetting, start)
        let nowMs = start
        for (const step of steps) {
          nowMs += step.waitMs
          const before = bucket.available(nowMs)
          const taken = bucket.take(step.amount, nowMs)
          assert.equal(taken, step.amount <= before)
          assert.equal(bucket.available(nowMs), taken ? before - step.amount : before)
          assert.ok(bucket.available(nowMs) >= 0 && before <= bucketSetting.capacity)
        }
      }),
    )
  })

  it('grants the full refill regardless of how often it is called', () => {
    const bucket = new TokenBucket({ capacity: 10, refillPerSecond: 3 }, 0)
    assert.ok(bucket.take(10, 0))
    for (let nowMs = 0; nowMs <= 2_000; nowMs += 7) assert.equal(bucket.take(6, nowMs), false)
    assert.ok(bucket.take(6, 2_001))
  })

  it('has a negative balance after a charge beyond its tokens, which is refilled first', () => {
    const bucket = new TokenBucket({ capacity: 10, refillPerSecond: 1 }, 0)
    bucket.charge(25, 0)
    assert.equal(bucket.available(0), -15)
    assert.equal(bucket.take(0, 0), false)
    assert.equal(bucket.take(1, 15_000), false)
    assert.ok(bucket.take(1, 16_000))
  })

  it('does not change its balance when the clock stands still or goes back', () => {
    const bucket = new TokenBucket({ capacity: 2, refillPerSecond: 1 }, 10_000)
    assert.ok(bucket.take(2, 10_000))
    assert.equal(bucket.take(1, 5_000), false)
    assert.equal(bucket.available(5_000), 0)
    assert.equal(bucket.take(1, 10_000), false)
    assert.ok(bucket.take(1, 11_000))
  })
})

describe('TokenBuckets', () => {
  const one = { capacity: 2, refillPerSecond: 1 }

  it('has a separate bucket for each key, which is full at first', () => {
    const buckets = new TokenBuckets<string>({ ...one, limit: 10 })
    assert.ok(buckets.take('a', 2, 0))
    assert.equal(buckets.take('a', 1, 0), false)
    assert.ok(buckets.take('b', 2, 0))
    buckets.charge('c', 3, 0)
    assert.deepEqual(
      ['a', 'b', 'c', 'd'].map((key) => buckets.available(key, 0)),
      [0, 0, -1, 2],
    )
  })

  it('evicts the least recently used bucket and creates a full one for its key', () => {
    const buckets = new TokenBuckets<string>({ ...one, limit: 2 })
    assert.ok(buckets.take('a', 2, 0))
    assert.ok(buckets.take('b', 2, 0))
    assert.equal(buckets.take('a', 1, 1), false)
    assert.ok(buckets.take('c', 2, 1))
    assert.ok(buckets.available('a', 1) < 1, 'the most recently used bucket is kept')
    assert.equal(buckets.available('b', 1), 2)
  })
})
