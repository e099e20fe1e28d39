import { buildIndexes } from '../../db/schema/indexes.ts'
import { collectMissingStatistics } from '../../db/schema/statistics.ts'
import { type BackoffOptions, computeBackoffMs } from '../../lib/backoff.ts'
import { ScheduledTask } from '../../lib/scheduled-task.ts'
import { HOUR_MS, MINUTE_MS } from '../../lib/time.ts'
import type { NodeContext } from '../runtime/components.ts'

/** Each attempt may read the whole table before it is held up. The cap doesn't divide a day, so retries can't keep meeting a daily backup. */
const INDEX_BACKOFF: BackoffOptions = { firstMs: 10 * MINUTE_MS, capMs: 5 * HOUR_MS }

interface Maintenance {
  /** Starts a run as soon as the previous one has ended. */
  readonly schedule: () => void
  readonly stop: () => Promise<void>
}

/** Adds any missing indexes and statistics in the background, and retries an index that another connection has held up. */
export function createMaintenance({ clock, logger }: Pick<NodeContext, 'clock' | 'logger'>, url: string): Maintenance {
  const stopping = new AbortController()
  const { signal } = stopping
  const retry = new ScheduledTask({ clock }, schedule)
  let blockedAttempts = 0
  let lastRun = Promise.resolve()

  async function buildOrRetryLater(): Promise<void> {
    const outcome = await buildIndexes({ logger }, { url, signal })
    if (outcome !== 'blocked') return
    retry.runWithin(computeBackoffMs(INDEX_BACKOFF, blockedAttempts))
    blockedAttempts += 1
  }

  async function run(): Promise<void> {
    await buildOrRetryLater().catch((error: unknown) => {
      if (!signal.aborted) logger.warn('failed to build indexes, so some queries will be slow', { error })
    })
    await collectMissingStatistics({ logger }, { url, signal }).catch((error: unknown) => {
      if (!signal.aborted)
        logger.warn('failed to check the statistics of prices: if queries are slow, run ANALYZE', { error })
    })
  }

  function schedule(): void {
    lastRun = lastRun.then(run)
  }

  async function stop(): Promise<void> {
    stopping.abort()
    await lastRun
    retry.cancel()
  }

  return { schedule, stop }
}
