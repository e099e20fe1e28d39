import assert from 'node:assert/strict'
import { resolveExchanges } from '../../../../src/core/sources/source-prices.ts'
import { type SourceComponents, createHttpSource } from '../../../../src/core/sources/http/http-source.ts'
import type { PriceSource } from '../../../../src/core/fetch/price-source.ts'
import { RecordingLogger } from '../../recorders.ts'
import { NO_SIMULATOR_CHECK, NO_SOURCE_CLOCK } from '../../no-guards.ts'

/** The feed of a node whose GP_PRICEURL is `url`, and whose GP_SOURCE has one name. */
export function createCoinbaseFeed(
  components: Pick<SourceComponents, 'clock'> & Partial<SourceComponents>,
  {
    url,
    source = 'coinbase',
    ...limits
  }: { readonly url: string; readonly source?: string; readonly maxAgeMs?: number },
): PriceSource {
  const exchange = resolveExchanges({ sources: [source], priceUrl: new URL(url) }).get(source)
  assert.ok(exchange)
  return createHttpSource(
    { ...NO_SOURCE_CLOCK, ...components, logger: new RecordingLogger() },
    { ...NO_SIMULATOR_CHECK, source, exchange: { ...exchange, ...limits }, intervalMs: 600_000 },
  )
}
