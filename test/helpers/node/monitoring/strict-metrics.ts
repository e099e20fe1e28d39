import type { Logger } from '../../../../src/lib/logger.ts'
import { type Metrics, createMetrics } from '../../../../src/node/monitoring/metrics.ts'
import { RecordingLogger } from '../../recorders.ts'

/** Metrics that throw a RangeError where a node would log that something is not declared. Other errors go to `logger`. */
export function strictMetrics(logger: Logger = new RecordingLogger()): Metrics {
  const strict = new RecordingLogger()
  strict.error = (message, facts) => {
    if (facts === undefined) throw new RangeError(message)
    logger.error(message, facts)
  }
  return createMetrics({ logger: strict })
}
