import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { combineSources } from '../../../../src/core/sources/combined-source.ts'
import { MINUTE_MS } from '../../../../src/lib/time.ts'
import { ScriptedFeed, returnPrices } from '../../../helpers/core/sources/scripted-feed.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** Creates sources that always return the same price, until a test changes their feeds. */
function createSources(pairs: readonly string[], names = ['coinbase']) {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const exchanges = new Map(names.map((name) => [name, new ScriptedFeed(clock)]))
  const sources = combineSources({ logger, exchanges }, { pairs, maxDeviation: 10_000_000n })

  async function runRounds(count: number, minutes = 10): Promise<void> {
    for (let round = 0; round < count; round++) {
      const { observations } = await sources.fetch(pairs, new AbortController().signal)
      assert.equal(observations.length, pairs.length)
      await clock.advance(minutes * MINUTE_MS)
    }
  }
  return { sources, logger, exchanges, runRounds }
}

describe('a price that stays exactly the same', () => {
  it('is still used, but causes one warning after an hour, which ends when the price moves', async () => {
    const { sources, logger, exchanges, runRounds } = createSources(['ETH-USD'])
    await runRounds(6)
    assert.deepEqual(sources.getWarnings(), [])
    await runRounds(1)
    assert.match(sources.getWarnings().join(), /coinbase .*3021\.455 for ETH-USD/)
    await runRounds(20)
    assert.deepEqual(logger.at('warn'), sources.getWarnings())

    exchanges.get('coinbase')?.next(returnPrices({ price: '3021.456' }))
    await runRounds(1)
    assert.deepEqual(sources.getWarnings(), [])
  })

  it('is reported for the exchange that is frozen, even if the median moves', async () => {
    const { sources, exchanges, runRounds } = createSources(['ETH-USD', 'BTC-USD'], ['coinbase', 'kraken'])
    exchanges.get('coinbase')?.next(...Array.from({ length: 7 }, (_, round) => returnPrices({ price: `302${round}` })))
    await runRounds(7)
    assert.equal(sources.getWarnings().length, 1)
    assert.match(sources.getWarnings().join(), /kraken .*ETH-USD.*BTC-USD/)
  })

  it('is not reported if only two long rounds have it', async () => {
    const { sources, runRounds } = createSources(['ETH-USD'])
    await runRounds(2, 60)
    assert.deepEqual(sources.getWarnings(), [])
  })

  it('is reported only for pairs that normally move', async () => {
    const pegged = ['USDC-USD', 'USD-USDT', 'DAI-USDC', 'PYUSD-USD', 'EURC-EUR', 'WBTC-BTC', 'CBETH-ETH']
    const moving = ['ETH-USDC', 'ETH-BTC', 'USDC-EUR', 'ETHFI-ETH', 'PAXG-USD']
    const { logger, runRounds } = createSources([...pegged, ...moving])
    await runRounds(7)
    assert.deepEqual(
      logger.at('warn').map((warning) => / for (\S+)/.exec(warning)?.[1]),
      moving,
    )
  })
})
