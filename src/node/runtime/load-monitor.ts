import { performance } from 'node:perf_hooks'
import type { Components } from '../../lib/components.ts'

/** The load is averaged over at least this long, so that the work of a single round doesn't count as overload. */
const WINDOW_MS = 1_000
/** A node is busy if its event loop works, or waits for a CPU, for more than this fraction of the time. */
const BUSY_UTILIZATION = 0.4

interface LoadMonitor extends Pick<Components, 'counters'> {
  readonly isBusy: () => boolean
}

/**
 * Creates a check for whether this process is overloaded, in which case work that can wait should wait.
 *
 * The event loop's utilization includes the time in which the process waits for a CPU, so it also rises when other
 * processes saturate the machine.
 *
 * The monitor has no timer. A node counts every message, request and query, so the returned counters take the samples. The first
 * work after a pause starts a new window, and the idle time before it can't hide an overload.
 *
 * @param readActiveMs - returns the total time for which the event loop has been active
 */
export function createLoadMonitor(
  { clock, counters }: Pick<Components, 'clock' | 'counters'>,
  readActiveMs: () => number = () => performance.eventLoopUtilization().active,
): LoadMonitor {
  let sampledAtMs = clock.now().monoMs
  let sampledActiveMs = readActiveMs()
  let isBusy = false

  function sampleIfDue(): void {
    const nowMs = clock.now().monoMs
    const elapsedMs = nowMs - sampledAtMs
    if (elapsedMs < WINDOW_MS) return

    const activeMs = readActiveMs()
    isBusy = (activeMs - sampledActiveMs) / elapsedMs > BUSY_UTILIZATION
    sampledAtMs = nowMs
    sampledActiveMs = activeMs
  }

  return {
    isBusy() {
      sampleIfDue()
      return isBusy
    },
    counters: {
      add(name, ...rest) {
        sampleIfDue()
        counters.add(name, ...rest)
      },
    },
  }
}
