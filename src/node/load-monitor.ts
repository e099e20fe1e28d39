import { performance } from 'node:perf_hooks'
import type { Clock } from '../lib/clock.ts'

/** The load is averaged over at least this long, so that the work of a single round doesn't count as overload. */
const WINDOW_MS = 1_000
/** A node is busy if its event loop works, or waits for a CPU, for more than this fraction of the time. */
const BUSY_UTILIZATION = 0.4

/**
 * Creates a check for whether this process is overloaded, in which case work that can wait should wait.
 *
 * The event loop's utilization includes the time in which the process waits for a CPU, so it also rises when other
 * processes saturate the machine. The check has no timer: it averages since its last sample, and the peer manager calls
 * it every second.
 *
 * @param readActiveMs - returns the total time for which the event loop has been active
 */
export function createBusyCheck(
  clock: Clock,
  readActiveMs: () => number = () => performance.eventLoopUtilization().active,
): () => boolean {
  let sampledAtMs = clock.now().monoMs
  let sampledActiveMs = readActiveMs()
  let isBusy = false
  return () => {
    const nowMs = clock.now().monoMs
    const elapsedMs = nowMs - sampledAtMs
    if (elapsedMs < WINDOW_MS) return isBusy

    const activeMs = readActiveMs()
    isBusy = (activeMs - sampledActiveMs) / elapsedMs > BUSY_UTILIZATION
    sampledAtMs = nowMs
    sampledActiveMs = activeMs
    return isBusy
  }
}
