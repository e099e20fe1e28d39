import assert from 'node:assert/strict'
import { it } from 'node:test'
import { startSimulatedPriceServer } from '../../../../src/core/sources/simulated/simulated-price-server.ts'
import { createNetworkSource } from '../../../../src/core/sources/source-prices.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { NO_SERIES_STORE } from '../../../helpers/no-guards.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

it("the simulator's prices are refused only under the name of one real market", async (t) => {
  // A clock that stands still keeps each request within its round.
  const now = systemClock.now()
  const components = { clock: { ...systemClock, now: () => now }, logger: new RecordingLogger() }
  const server = await startSimulatedPriceServer(components, { seed: 'test', host: '127.0.0.1', port: 0 })
  t.after(() => server.close())

  const accepted = []
  for (const source of ['coinbase', 'kraken', 'uniswap-v3', 'bitstamp.coinbase.kraken', 'acme', 'simulated']) {
    const settings = createFixedSettings({ ...SETTINGS, source })
    const prices = createNetworkSource(components, {
      ...NO_SERIES_STORE,
      sources: ['coinbase'],
      priceUrl: new URL(server.url),
      settings,
    })
    const { observations } = await prices.fetch(['ETH-USD'], t.signal)
    if (observations.length > 0) accepted.push(source)
  }
  assert.deepEqual(accepted, ['bitstamp.coinbase.kraken', 'acme', 'simulated'])

  const options = { directory: await temporaryDirectory(t), env: { GP_PRICEURL: server.url } }
  const { exitCode, stdout } = await runCli(['sources'], options)
  assert.deepEqual([exitCode, stdout.includes('simulate-prices')], [1, true])
})
