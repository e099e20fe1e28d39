import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type WatcherScenario, drawWatcherScenario } from '../../../simulation/watcher/watcher-scenario.ts'
import { assertWatcherPasses } from '../../helpers/client/watcher-scenarios.ts'

/** These seeds are cheap. Together they have holes, late rows, outages, a halt, a dishonest node and a slow program. */
const SEEDS = [11, 14, 26, 49]
const HEALTHY: WatcherScenario = { seed: 1, intervalMs: 60_000, faultRounds: 10, nodes: [{ latencyMs: 50 }], workMs: 0 }

describe('watchPrices on a virtual clock', () => {
  for (const seed of SEEDS) {
    it(`passes all checks with seed ${seed}`, async () => {
      await assertWatcherPasses(drawWatcherScenario(seed))
    })
  }

  it('reads only a few rows to check a round', async () => {
    const { honestNodes, history } = await assertWatcherPasses(HEALTHY)
    // The first poll reads 100 rows. For each round, a poll then reads 15, and the check 5.
    assert.ok(honestNodes.every(({ rowCount }) => rowCount <= 120 + 20 * history.lastRound))
  })

  it("doesn't download a backlog again and again while a slow program works through it", async () => {
    await assertWatcherPasses({ ...HEALTHY, backlog: 100, workMs: 5_000 })
  })

  it('yields no more of a backlog after an abort', async () => {
    const { deliveries } = await assertWatcherPasses({ ...HEALTHY, backlog: 20, workMs: 1_000, abortAfterMs: 5_000 })
    assert.equal(deliveries.length, 5)
  })
})
