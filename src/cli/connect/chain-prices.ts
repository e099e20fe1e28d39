import { ChainClient, ChainError } from '../../core/sources/chain/chain-client.ts'
import { ComputedPriceCache } from '../../core/sources/chain/computed-price-cache.ts'
import { type ComputedPrice, PoolReader } from '../../core/sources/chain/pool-reader.ts'
import { systemClock } from '../../lib/clock.ts'
import { fetchWithRedirects } from '../../lib/http/fetch-with-redirects.ts'
import type { SecretValue } from '../../lib/secrets/secret-value.ts'
import { formatUtcTime } from '../../lib/text.ts'
import { UNISWAP } from '../../protocol/uniswap-v3.ts'
import { createProgressBar } from '../output/progress-bar.ts'

/** Any RPC endpoint should be able to provide a round's price this long after the round starts, even if some blocks were missed. */
export const CHAIN_SETTLE_TIME_MS = 90_000

export interface ChainPricesResult {
  /** Keyed by the start of the round. */
  readonly prices: ReadonlyMap<number, ComputedPrice>
  /** If the RPC endpoint failed before all prices were computed: a message that says why, and how far the job got. */
  readonly failure?: string
}

/**
 * Computes the prices of rounds from Uniswap's pool, newest first, and shows a progress bar. Progress is saved to a cache file,
 * so running the same command again resumes the job.
 *
 * @param roundStartsMs - when each round starts. Rounds that the chain hasn't confirmed yet are skipped.
 */
export async function computeChainPrices(
  rpc: SecretValue<string>,
  roundStartsMs: Iterable<number>,
): Promise<ChainPricesResult> {
  const startTimesMs = [...new Set(roundStartsMs)].toSorted((a, b) => b - a)
  const oldestStartMs = startTimesMs.at(-1)
  if (oldestStartMs === undefined) return { prices: new Map() }

  const cache = new ComputedPriceCache(rpc, oldestStartMs)
  const prices = await cache.read()
  const bar = createProgressBar(process.stderr, { logIfNotTerminal: true })
  const client = new ChainClient(rpc, systemClock, { name: 'the --rpc endpoint', send: fetchWithRedirects })
  const pool = new PoolReader(client)
  try {
    const newestBlock = await pool.getNewestBlock()
    const remaining = selectConfirmedRounds(startTimesMs, newestBlock.timeMs).filter((startMs) => !prices.has(startMs))
    let doneCount = 0
    for await (const batch of pool.computePrices(remaining, newestBlock)) {
      for (const price of batch) prices.set(price.startMs, price)
      await cache.append(batch)
      doneCount += batch.length
      bar.update(doneCount / remaining.length, () => `${doneCount.toLocaleString('en')} prices computed from the chain`)
    }
  } catch (error) {
    if (!(error instanceof ChainError)) throw error
    return { prices, failure: `${error.message}. ${describeProgress(startTimesMs, prices, cache)}` }
  } finally {
    bar.clear()
  }

  await cache.remove()
  return { prices }
}

/**
 * Returns the start times of the rounds whose prices the chain has confirmed.
 *
 * @throws {ChainError} if a round should have been confirmed by now, which means that the endpoint is out of sync
 */
function selectConfirmedRounds(startTimesMs: readonly number[], newestBlockMs: number): readonly number[] {
  const isConfirmed = (startMs: number): boolean => startMs + UNISWAP.confirmationMs <= newestBlockMs
  const nowMs = systemClock.now().wallMs
  const isOverdue = (startMs: number): boolean => startMs + CHAIN_SETTLE_TIME_MS <= nowMs
  if (startTimesMs.some((startMs) => !isConfirmed(startMs) && isOverdue(startMs))) {
    throw new ChainError(`the --rpc endpoint is behind: its newest block is from ${formatUtcTime(newestBlockMs)}`)
  }
  return startTimesMs.filter(isConfirmed)
}

function describeProgress(
  startTimesMs: readonly number[],
  prices: ChainPricesResult['prices'],
  cache: ComputedPriceCache,
): string {
  const computed = startTimesMs.filter((startMs) => prices.has(startMs))
  const oldestMs = computed.at(-1)
  if (oldestMs === undefined) return 'No price was computed'

  const progress = `${computed.length} of ${startTimesMs.length} prices were computed, back to ${formatUtcTime(oldestMs)}`
  if (cache.writeErrorCode !== undefined) return `${progress}. They could not be saved (${cache.writeErrorCode})`
  return `${progress}. Run the same command again to resume`
}
