import { ChainError } from '../chain/chain-client.ts'
import { type Block, type PoolReader, SLOT_MS } from '../chain/pool-reader.ts'
import { unlessAborted } from '../lib/async.ts'
import { UNISWAP } from '../protocol/uniswap-v3.ts'
import { type PriceSource, type SourceAnswer, SourceError } from '../core/price-source.ts'
import { roundAt } from '../protocol/statement.ts'
import { type HttpFeedComponents, measured } from './http-feed.ts'

/** A block reaches servers within this time, or is missed. */
const ARRIVAL_MS = 4_000
/** Between two requests for a block that is late. */
const POLL_MS = 3_000
/** Three blocks in a row are hardly ever missed. */
const BEHIND_MS = 3 * SLOT_MS + ARRIVAL_MS

/** Prices of the source `uniswap-v3`. A call waits until the price of its round is confirmed, which is no failure. */
export function createChainFeed(
  components: HttpFeedComponents,
  { pool, intervalMs }: { readonly pool: PoolReader; readonly intervalMs: number },
): PriceSource {
  const { clock } = components
  const { source, pair, confirmedMs } = UNISWAP
  let newest: Block | undefined

  /** Until the block that confirms a round should be there, so that one request for it is enough. */
  function waitMs(startMs: number): number {
    if (newest === undefined || newest.timeMs >= startMs + confirmedMs) return 0
    const slots = Math.ceil((startMs + confirmedMs - newest.timeMs) / SLOT_MS)
    return newest.timeMs + slots * SLOT_MS + ARRIVAL_MS - clock.now().wallMs
  }

  /** @returns no observation while it is too early @throws {ChainError} */
  async function read(startMs: number): Promise<SourceAnswer> {
    newest = await pool.newestBlock()
    if (newest.timeMs < startMs + confirmedMs) {
      const behindMs = clock.now().wallMs - newest.timeMs
      if (behindMs <= BEHIND_MS) return { observations: [], faults: [] }
      const age = `its newest block is ${Math.round(behindMs / 1_000)} s old, by the clock of this machine`
      throw new ChainError(`the server of GP_RPC is behind: ${age}`)
    }
    const price = (await pool.prices([startMs], newest).next()).value?.[0]?.price
    if (price === undefined) throw new ChainError('the pool has no price for this round at the server of GP_RPC')
    return { observations: [{ pair, price, observedAtMs: clock.now().wallMs }], faults: [] }
  }

  async function ask(startMs: number, signal: AbortSignal): Promise<SourceAnswer> {
    signal.throwIfAborted()
    try {
      return await unlessAborted(read(startMs), signal)
    } catch (cause) {
      throw cause instanceof ChainError
        ? new SourceError('error-answer', `${source}: ${cause.message}`, { cause })
        : cause
    }
  }

  return {
    async fetch(pairs, signal, round = roundAt(clock.now().wallMs, intervalMs)) {
      const startMs = round * intervalMs
      for (let leastMs = 0; ; leastMs = POLL_MS) {
        const delayMs = Math.max(leastMs, waitMs(startMs))
        if (delayMs > 0) await clock.sleep(delayMs, signal)
        const answer = await measured(components, { server: source, pairs, signal }, () => ask(startMs, signal))
        if (answer.observations.length > 0) return answer
      }
    },
  }
}
