import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type PriceSource, SourceError } from '../../../../../src/core/fetch/price-source.ts'
import { startSourceProbe } from '../../../../../src/node/monitoring/health/source-probe.ts'
import { createFixedSettings } from '../../../../../src/protocol/network.ts'
import type { Price } from '../../../../../src/protocol/price.ts'
import { createSettings } from '../../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { alice, INTERVAL_MS } from '../../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

/** Runs a probe shortly after the start of a round. */
async function runProbe({ source = 'coinbase', isObserving = false, isSourceDown = false }) {
  const clock = new ManualClock()
  await clock.advance(INTERVAL_MS - (clock.now().wallMs % INTERVAL_MS))
  const requestedRounds: (number | undefined)[] = []
  const priceSource: PriceSource = {
    async fetch([pair = ''], _signal, round) {
      requestedRounds.push(round)
      if (isSourceDown) throw new SourceError('unreachable', 'connection refused')
      return { observations: [{ pair, price: 1n as Price, observedAtMs: clock.now().wallMs }], failures: [] }
    },
  }
  const probe = startSourceProbe({
    clock,
    logger: new RecordingLogger(),
    priceSource,
    settings: createFixedSettings({ ...createSettings([alice]), source }),
    isObserving: () => isObserving,
  })
  await clock.advance(10_000)
  await probe.stop()
  return { hasSucceeded: probe.hasSucceeded(), requestedRounds, round: Math.floor(clock.now().wallMs / INTERVAL_MS) }
}

describe('the price source probe', () => {
  it('tests the source once while the node is waiting for peers', async () => {
    for (const isSourceDown of [false, true]) {
      const { hasSucceeded, requestedRounds } = await runProbe({ isSourceDown })
      assert.deepEqual([hasSucceeded, requestedRounds.length], [!isSourceDown, 1])
    }
  })

  it('sends no request if the node is already fetching prices', async () => {
    const { hasSucceeded, requestedRounds } = await runProbe({ isObserving: true })
    assert.deepEqual([hasSucceeded, requestedRounds], [false, []])
  })

  it('reads the previous round from the chain while the current one is unconfirmed', async () => {
    const { hasSucceeded, requestedRounds, round } = await runProbe({ source: 'uniswap-v3', isObserving: true })
    assert.deepEqual([hasSucceeded, requestedRounds], [true, [round - 1]])
  })
})
