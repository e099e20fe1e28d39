import { getSourceDelayMs } from '../../../core/consensus/timing.ts'
import { type PriceSource, fetchPrices, getPrivateReason } from '../../../core/fetch/price-source.ts'
import { sleepUnlessAborted } from '../../../lib/backoff.ts'
import type { Components } from '../../../lib/components.ts'
import { type SettingsByRound, getSettingsAtTime } from '../../../protocol/network.ts'
import { getRoundAt } from '../../../protocol/statement.ts'

/** Most nodes have requested their first price by this time, and need no probe. */
const PROBE_DELAY_MS = 2_000

interface SourceProbeOptions extends Pick<Components, 'clock' | 'logger'> {
  readonly priceSource: PriceSource
  readonly settings: SettingsByRound
  /** Whether the node has started to fetch prices for its proposals. */
  readonly isObserving: () => boolean
}

interface SourceProbe {
  /** Whether a request was made and returned a price. */
  hasSucceeded(): boolean
  stop(): Promise<void>
}

/**
 * Tests the price source with one request if the node's first price is still some time away, so that readiness doesn't have to
 * wait for that price. This happens while a node of a large network waits for its peers, and while the chain has yet to confirm
 * the current round's price. The price from the probe is never signed.
 */
export function startSourceProbe(options: SourceProbeOptions): SourceProbe {
  const stopping = new AbortController()
  let hasSucceeded = false
  async function run(): Promise<void> {
    hasSucceeded = await probe(options, stopping.signal)
  }
  const running = run()
  return {
    hasSucceeded: () => hasSucceeded,
    stop() {
      stopping.abort()
      return running
    },
  }
}

async function probe(options: SourceProbeOptions, signal: AbortSignal): Promise<boolean> {
  const { clock, logger, settings, isObserving } = options
  if (!(await sleepUnlessAborted(clock, PROBE_DELAY_MS, signal))) return false

  const { wallMs } = clock.now()
  const { pairs, source, intervalMs } = getSettingsAtTime(settings, wallMs)
  const newestAvailableRound = getRoundAt(wallMs - getSourceDelayMs(source), intervalMs)
  const isCurrentPriceAvailable = newestAvailableRound === getRoundAt(wallMs, intervalMs)
  if (isCurrentPriceAvailable && isObserving()) return false

  const round = isCurrentPriceAvailable ? undefined : newestAvailableRound
  const { observations, failures } = await fetchPrices(options, pairs.slice(0, 1), signal, round)
  const [failure] = failures
  // Readiness refers to the log for the server's own message.
  if (failure !== undefined && !signal.aborted)
    logger.warn(`the test of the price source failed: ${getPrivateReason(failure)}`)
  return observations.length > 0
}
