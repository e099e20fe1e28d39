import { ChainError } from '../chain/chain-client.ts'
import { type Block, type PoolReader, ETHEREUM_SLOT_MS } from '../chain/pool-reader.ts'
import { raceSignal } from '../lib/async.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { type PriceSource, type SourceResponse, SourceError } from '../core/price-source.ts'
import { getRoundAt } from '../protocol/statement.ts'
import { type SourceComponents, measureRequest } from './http-source.ts'

/** A block reaches servers within this time, or is missed. */
const ARRIVAL_MS = 4_000
/** Between two requests for a block that is late. */
const POLL_MS = 3_000
/** Three blocks in a row are hardly ever missed. */
const BEHIND_MS = 3 * ETHEREUM_SLOT_MS + ARRIVAL_MS

/** Prices of the source `uniswap-v3`. A call waits until the price of its round is confirmed, which is no failure. */
export function createChainSource(
  components: SourceComponents,
  { pool, intervalMs }: { readonly pool: PoolReader; readonly intervalMs: number },
): PriceSource {
  const { clock } = components
  const { source, pair, confirmationMs: confirmedMs } = UNISWAP
  let newest: Block | undefined

  /** Until the block that confirms a round should be there, so that one request for it is enough. */
  function waitMs(startMs: number): number {
    if (newest === undefined || newest.timeMs >= startMs + confirmedMs) return 0
    const slots = Math.ceil((startMs + confirmedMs - newest.timeMs) / ETHEREUM_SLOT_MS)
    return newest.timeMs + slots * ETHEREUM_SLOT_MS + ARRIVAL_MS - clock.now().wallMs
  }

  /** @returns no observation while it is too early @throws {ChainError} */
  async function read(startMs: number): Promise<SourceResponse> {
    newest = await pool.getNewestBlock()
    if (newest.timeMs < startMs + confirmedMs) {
      const behindMs = clock.now().wallMs - newest.timeMs
      if (behindMs <= BEHIND_MS) return { observations: [], failures: [] }
      const age = `its newest block is ${Math.round(behindMs / 1_000)} s old, by the clock of this machine`
      throw new ChainError(`the server of GP_RPC is behind: ${age}`)
    }
    const price = (await pool.computePrices([startMs], newest).next()).value?.[0]?.price
    if (price === undefined) throw new ChainError('the pool has no price for this round at the server of GP_RPC')
    return { observations: [{ pair, price, observedAtMs: clock.now().wallMs }], failures: [] }
  }

  async function ask(startMs: number, signal: AbortSignal): Promise<SourceResponse> {
    signal.throwIfAborted()
    try {
      return await raceSignal(read(startMs), signal)
    } catch (cause) {
      throw cause instanceof ChainError
        ? new SourceError('error-answer', `${source}: ${cause.message}`, { cause })
        : cause
    }
  }

  return {
    async fetch(pairs, signal, round = getRoundAt(clock.now().wallMs, intervalMs)) {
      const startMs = round * intervalMs
      for (let leastMs = 0; ; leastMs = POLL_MS) {
        const delayMs = Math.max(leastMs, waitMs(startMs))
        if (delayMs > 0) await clock.sleep(delayMs, signal)
        const answer = await measureRequest(components, { server: source, pairs, signal }, () => ask(startMs, signal))
        if (answer.observations.length > 0) return answer
      }
    },
  }
}
