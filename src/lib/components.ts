import type { Clock, Random } from './clock.ts'
import type { Logger } from './logger.ts'
import type { Counters, Gauges, Histograms } from './measurements.ts'

/** The dependencies that are shared across the program. Each class or function declares those it needs with `Pick`. */
export interface Components {
  readonly clock: Clock
  readonly random: Random
  readonly counters: Counters
  readonly gauges: Gauges
  readonly histograms: Histograms
  readonly logger: Logger
  /** Whether the process is overloaded, in which case work that can wait should wait. If it is omitted, nothing waits. */
  readonly isBusy?: (() => boolean) | undefined
}
