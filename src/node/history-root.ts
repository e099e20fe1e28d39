import type { Components } from '../lib/components.ts'
import { TableUnavailableError } from '../core/consensus/price-rows.ts'
import { getHistoryRange } from '../p2p/sync/history-sync.ts'
import type { Hex } from '../protocol/hex.ts'
import { type UtcDayHash, computeHistoryRoot } from '../protocol/history.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import type { TableBackend } from './components.ts'

/** A root that could not be confirmed for this time is not reported any more, milliseconds. */
const KEPT_MS = 600_000
/** After a read the database is left alone for so many times as long as that took, milliseconds at least. */
const REST = { times: 20, leastMs: 10_000 }

/**
 * Reports the Merkle root over this node's history, which its statuses carry. That costs no query, unless the history is
 * not in memory: then it is read in the background, for the next report.
 *
 * @param options - `historyMs`: how far back history goes, milliseconds
 * @returns a function that gives the root; undefined while it is not known, or when the node has no history
 */
export function createHistoryRoot(
  { history, clock, logger }: Pick<TableBackend, 'history'> & Pick<Components, 'clock' | 'logger'>,
  { constants, historyMs }: { readonly constants: ConstantsByRound; readonly historyMs: number },
): () => Hex | undefined {
  // Where anybody may sign there is no history to agree on.
  if (historyMs === 0 || constants.signers.open) return () => undefined
  let last: { readonly days: readonly UtcDayHash[]; readonly root: Hex; readonly atMs: number } | undefined
  let restsUntilMs = Number.NEGATIVE_INFINITY

  const note = (days: readonly UtcDayHash[]): void => {
    // Every status that arrives asks for the root, and days that have not changed come as the same array.
    last = { days, root: days === last?.days ? last.root : computeHistoryRoot(days), atMs: clock.now().monoMs }
  }

  const read = async (): Promise<void> => {
    const startedMs = clock.now().monoMs
    restsUntilMs = Number.POSITIVE_INFINITY
    try {
      note(await history.readDays(getHistoryRange(constants, { wallMs: clock.now().wallMs, historyMs })))
    } catch (error) {
      if (error instanceof TableUnavailableError) return
      logger.error('the root of history could not be computed; please report this', { error })
    } finally {
      const { monoMs } = clock.now()
      restsUntilMs = monoMs + Math.max(REST.leastMs, REST.times * (monoMs - startedMs))
    }
  }

  return () => {
    const { monoMs, wallMs } = clock.now()
    const days = history.getCachedDays(getHistoryRange(constants, { wallMs, historyMs }))
    if (days !== undefined) note(days)
    else if (monoMs >= restsUntilMs) void read()
    return last === undefined || monoMs - last.atMs > KEPT_MS ? undefined : last.root
  }
}
