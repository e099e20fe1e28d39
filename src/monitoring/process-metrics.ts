import { createHistogram } from 'node:perf_hooks'
import { type Registry, Gauge, collectDefaultMetrics } from 'prom-client'
import { MAX_TIMER_MS } from '../lib/async.ts'

const SAMPLE_MS = 5_000
/** A later timer counts as this late, nanoseconds. */
const LAG_LIMIT_NS = 60e9

const NAMES = ['min', 'max', 'mean', 'stddev', 'p50', 'p90', 'p99'].map(
  (name) => `nodejs_eventloop_lag_${name}_seconds`,
)

/**
 * Measures memory, CPU, garbage collection and how late timers fire.
 *
 * For the last, prom-client has a timer that fires 100 times a second, which took most of the processor time of an idle
 * node. Its gauges are replaced by those of a timer that fires every few seconds.
 */
export function measureProcess(registry: Registry): void {
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: MAX_TIMER_MS })
  // The default takes 360 KB.
  const lag = createHistogram({ highest: LAG_LIMIT_NS, figures: 2 })
  let dueAt = performance.now() + SAMPLE_MS
  setInterval(() => {
    const now = performance.now()
    // A histogram takes whole numbers from 1.
    lag.record(Math.min(LAG_LIMIT_NS, Math.max(1, Math.round((now - dueAt) * 1e6))))
    dueAt = now + SAMPLE_MS
  }, SAMPLE_MS).unref()

  const gauges = NAMES.map((name, index) => {
    const { help } = registry.getSingleMetric(name) as unknown as { readonly help: string }
    registry.removeSingleMetric(name)
    return new Gauge({ name, help, registers: [registry], ...(index === 0 && { collect }) })
  })
  /** For all gauges, when the first is read. */
  function collect(): void {
    if (lag.count === 0) return
    const { min, max, mean, stddev } = lag
    const values = [min, max, mean, stddev, lag.percentile(50), lag.percentile(90), lag.percentile(99)]
    for (const [index, nanoseconds] of values.entries()) gauges[index]?.set(nanoseconds / 1e9)
    lag.reset()
  }
}
