import type { Clock, Random } from './clock.ts'
import type { Logger } from './logger.ts'
import type { Counters, Gauges, Histograms } from './measurements.ts'

/** What nearly all parts of the program receive. Each names those that it uses. */
export interface Components {
  readonly clock: Clock
  readonly random: Random
  readonly counters: Counters
  readonly gauges: Gauges
  readonly histograms: Histograms
  readonly logger: Logger
}

/** The components for a part of the program: its lines in the log have this name. */
export function withChildLogger<C extends Pick<Components, 'logger'>>(components: C, part: string): C {
  return { ...components, logger: components.logger.child(part) }
}
