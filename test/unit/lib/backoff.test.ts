import assert from 'node:assert/strict'
import { it } from 'node:test'
import { computeRetryDelayMs } from '../../../src/lib/backoff.ts'

const listDelays = (random: number, firstMs = 1_000): number[] =>
  Array.from({ length: 7 }, (_, failures) => computeRetryDelayMs(() => random, { firstMs, capMs: 30_000, failures }))

it('retry delays double up to the cap, with random jitter of up to half of each delay', () => {
  assert.deepEqual(listDelays(0), [1_000, 2_000, 4_000, 8_000, 16_000, 30_000, 30_000])
  assert.deepEqual(listDelays(1), [500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000])
  assert.equal(listDelays(0, 60_000)[0], 30_000)
})
