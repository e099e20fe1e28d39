import { describe, it } from 'node:test'
import { drawWatcherScenario } from '../../simulation/watcher/watcher-scenario.ts'
import { assertWatcherPasses } from '../helpers/client/watcher-scenarios.ts'

const SEED_COUNT = Number(process.env['WATCHER_SEEDS'] ?? 40)

describe('watchPrices passes all checks', () => {
  for (let seed = 1; seed <= SEED_COUNT; seed++) {
    it(`with seed ${seed}`, async () => {
      await assertWatcherPasses(drawWatcherScenario(seed))
    })
  }

  it('with a backlog of 1,000 rounds, a hole in it, and a program that needs a second for each price', async () => {
    const nodes = [{ latencyMs: 50, hole: { from: -800, to: -200, isFilledGradually: true } }]
    await assertWatcherPasses({ seed: 1, intervalMs: 60_000, faultRounds: 5, nodes, backlog: 1_000, workMs: 1_000 })
  })
})
