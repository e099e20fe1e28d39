import { type PriceSource, type SourceResponse, fetchPrices } from './price-source.ts'
import { systemClock } from '../../lib/clock.ts'
import { DNS_ADVICE, hostLookups } from '../../lib/host-lookups.ts'
import type { Logger } from '../../lib/logger.ts'
import type { Round } from '../../protocol/statement.ts'

/** Fetches prices to find out whether a node would get them. It retries only after a slow DNS lookup, which fails a node's first attempt too. */
export async function tryPriceSource(
  components: { readonly priceSource: PriceSource; readonly logger: Logger },
  pairs: readonly string[],
  round?: Round,
): Promise<SourceResponse> {
  const { signal } = new AbortController()
  const startedAtMs = systemClock.now().monoMs
  const response = await fetchPrices(components, pairs, signal, round)
  const elapsedMs = systemClock.now().monoMs - startedAtMs
  if (response.failures.length === 0 || !hostLookups.hasDelayedAnyHost(elapsedMs)) return response

  components.logger.warn(`trying the price source again, because a DNS lookup was slow: ${DNS_ADVICE}`)
  await hostLookups.waitForRunningLookups()
  return fetchPrices(components, pairs, signal, round)
}
