import { raceSignal } from '../../../lib/async.ts'
import { getRoundAt } from '../../../protocol/statement.ts'
import { UNISWAP } from '../../../protocol/uniswap-v3.ts'
import { type PriceSource, type SourceResponse, SourceError } from '../../fetch/price-source.ts'
import { ChainError } from './chain-client.ts'
import { type Block, type PoolReader, ETHEREUM_SLOT_MS } from './pool-reader.ts'
import { type SourceComponents, measureRequest } from '../http/http-source.ts'

/** Ethereum has a slot for one block every 12 s. If no block has arrived this long after a slot starts, it was probably missed. */
const BLOCK_PROPAGATION_MS = 4_000
/** How often to poll for a block that is late. */
const POLL_INTERVAL_MS = 3_000
/** Three slots in a row are hardly ever missed, so an endpoint whose newest block is older than this has fallen behind. */
const MAX_BLOCK_AGE_MS = 3 * ETHEREUM_SLOT_MS + BLOCK_PROPAGATION_MS

/**
 * Creates the source `uniswap-v3`, which reads prices from Uniswap's pool on Ethereum.
 *
 * A round's price is only used once it is confirmed, which means that the chain has a block dated `confirmationMs` or more after the round's
 * start. `fetch` waits for that block, and doesn't treat the wait as a failure.
 */
export function createChainSource(
  components: SourceComponents,
  { pool, intervalMs }: { readonly pool: PoolReader; readonly intervalMs: number },
): PriceSource {
  const { clock } = components
  const { source, pair, confirmationMs } = UNISWAP
  let newestBlock: Block | undefined

  /** Estimates how long it will be until the confirming block is available, so that a single request for it is usually enough. */
  function getTimeUntilConfirmedMs(roundStartMs: number): number {
    const confirmedAtMs = roundStartMs + confirmationMs
    if (newestBlock === undefined || newestBlock.timeMs >= confirmedAtMs) return 0
    const remainingSlots = Math.ceil((confirmedAtMs - newestBlock.timeMs) / ETHEREUM_SLOT_MS)
    const confirmingBlockMs = newestBlock.timeMs + remainingSlots * ETHEREUM_SLOT_MS
    return confirmingBlockMs + BLOCK_PROPAGATION_MS - clock.now().wallMs
  }

  /** Returns an empty response if the price isn't confirmed yet. */
  async function readPrice(roundStartMs: number): Promise<SourceResponse> {
    newestBlock = await pool.getNewestBlock()
    if (newestBlock.timeMs < roundStartMs + confirmationMs) {
      const blockAgeMs = clock.now().wallMs - newestBlock.timeMs
      if (blockAgeMs <= MAX_BLOCK_AGE_MS) return { observations: [], failures: [] }
      throw new ChainError(
        `the endpoint in GP_RPC is behind: its newest block is ${Math.round(blockAgeMs / 1_000)} s old by this machine's clock`,
      )
    }

    const { value: firstBatch } = await pool.computePrices([roundStartMs], newestBlock).next()
    // `computePrices` yields batches of rounds. We request a single round, so it is the first entry of the first batch.
    const price = firstBatch?.[0]?.price
    if (price === undefined) throw new ChainError('the endpoint in GP_RPC returned no pool price for this round')
    return { observations: [{ pair, price, observedAtMs: clock.now().wallMs }], failures: [] }
  }

  async function requestPrice(roundStartMs: number, signal: AbortSignal): Promise<SourceResponse> {
    signal.throwIfAborted()
    try {
      return await raceSignal(readPrice(roundStartMs), signal)
    } catch (cause) {
      if (!(cause instanceof ChainError)) throw cause
      if (cause.code === 'expired-certificate') components.sourceClock?.recordExpiredCertificate()
      const explanation = { reason: `${source}: ${cause.publicMessage}`, privateReason: `${source}: ${cause.message}` }
      throw new SourceError('error-answer', explanation, { cause })
    }
  }

  return {
    async fetch(pairs, signal, round = getRoundAt(clock.now().wallMs, intervalMs)) {
      const roundStartMs = round * intervalMs
      let minDelayMs = 0
      for (;;) {
        const delayMs = Math.max(minDelayMs, getTimeUntilConfirmedMs(roundStartMs))
        if (delayMs > 0) await clock.sleep(delayMs, signal)

        const request = { server: source, pairs, signal }
        const response = await measureRequest(components, request, () => requestPrice(roundStartMs, signal))
        if (response.observations.length > 0) return response
        minDelayMs = POLL_INTERVAL_MS
      }
    },
  }
}
