import { TableUnavailableError } from '../../core/consensus/price-rows.ts'
import type { Components } from '../../lib/components.ts'
import { getHistoryRange } from '../../p2p/sync/history-sync.ts'
import type { Hex } from '../../protocol/hex.ts'
import { type UtcDayHash, computeHistoryRoot } from '../../protocol/history.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import type { TableBackend } from '../runtime/components.ts'

/** A cached root is no longer reported if it couldn't be checked against the table for this long. */
const MAX_ROOT_AGE_MS = 600_000
/** To limit the load on the database, each read is followed by a pause that is this many times as long as the read took. */
const READ_PAUSE_FACTOR = 20
const MIN_READ_PAUSE_MS = 10_000

interface HistoryRootOptions {
  readonly settings: SettingsByRound
  /** How far back the history goes. */
  readonly historyMs: number
}

interface CachedRoot {
  readonly days: readonly UtcDayHash[]
  readonly root: Hex
  /** On the monotonic clock. */
  readonly confirmedAtMs: number
}

/**
 * Provides the history root for this node's status messages: the Merkle root of all statements in its table. If the hashes of
 * all days are cached, the root is computed immediately. Otherwise they are read in the background, for a later call.
 *
 * @returns a function that returns the root, or undefined if it is not known or the node keeps no history
 */
export function createHistoryRoot(
  { history, clock, logger }: Pick<TableBackend, 'history'> & Pick<Components, 'clock' | 'logger'>,
  { settings, historyMs }: HistoryRootOptions,
): () => Hex | undefined {
  // In an open network, anybody can sign, so there is no history to agree on.
  if (historyMs === 0 || settings.signers.open) return () => undefined

  let cached: CachedRoot | undefined
  let nextReadAtMs = Number.NEGATIVE_INFINITY

  function updateRoot(days: readonly UtcDayHash[]): void {
    // The root is needed for every incoming status. If no day has changed, we get the same array again and can skip hashing.
    const root = days === cached?.days ? cached.root : computeHistoryRoot(days)
    cached = { days, root, confirmedAtMs: clock.now().monoMs }
  }

  async function readFromDatabase(): Promise<void> {
    const startedAtMs = clock.now().monoMs
    nextReadAtMs = Number.POSITIVE_INFINITY
    try {
      const range = getHistoryRange(settings, { wallMs: clock.now().wallMs, historyMs })
      updateRoot(await history.readDays(range))
    } catch (error) {
      // The history or the table's writer has logged the cause.
      if (error instanceof TableUnavailableError) return
      logger.bug('failed to compute the history root; please report this', { error })
    } finally {
      const { monoMs } = clock.now()
      nextReadAtMs = monoMs + Math.max(MIN_READ_PAUSE_MS, READ_PAUSE_FACTOR * (monoMs - startedAtMs))
    }
  }

  return () => {
    const { monoMs, wallMs } = clock.now()
    const days = history.getCachedDays(getHistoryRange(settings, { wallMs, historyMs }))
    if (days !== undefined) updateRoot(days)
    else if (monoMs >= nextReadAtMs) void readFromDatabase()

    if (cached === undefined || monoMs - cached.confirmedAtMs > MAX_ROOT_AGE_MS) return undefined
    return cached.root
  }
}
