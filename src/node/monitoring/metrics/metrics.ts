import { Counter, Gauge, Histogram, Registry } from 'prom-client'
import type { MetricsExporter } from '../../../api/routes/node-routes.ts'
import type { Components } from '../../../lib/components.ts'
import type { Labels, GaugeReading } from '../../../lib/measurements.ts'
import { getOrInsert } from '../../../lib/memoize.ts'
import { METRICS } from '../../../lib/metric-definitions.ts'

/** A node's Prometheus metrics. */
export interface Metrics extends MetricsExporter, Pick<Components, 'counters' | 'gauges' | 'histograms'> {
  /** libp2p and gossipsub register their own metrics here. */
  readonly registry: Registry
}

/** Limits memory use, because peers control some label values, such as the addresses of the signers in an open network. */
const MAX_SERIES_PER_METRIC = 1_000
/** Series beyond the limit are merged into one, in which every label has this value. */
const OVERFLOW_LABEL_VALUE = 'other'

type GaugeReader = () => number | readonly GaugeReading[] | undefined

/** Creates all metrics in {@link METRICS}. */
export function createMetrics({ logger }: Pick<Components, 'logger'>): Metrics {
  const registry = new Registry()
  const counters = new Map<string, Counter<string>>()
  const histograms = new Map<string, Histogram<string>>()
  const readers = new Map<string, GaugeReader>()
  const seriesByMetric = new Map<string, Set<string>>()

  for (const [name, { kind, help, labels, buckets = [] }] of Object.entries(METRICS)) {
    const config = { name, help, labelNames: [...labels], registers: [registry] }
    if (kind === 'counter') {
      counters.set(name, new Counter(config))
    } else if (kind === 'histogram') {
      histograms.set(name, new Histogram({ ...config, buckets: [...buckets] }))
    } else {
      const gauge: Gauge<string> = new Gauge({ ...config, collect: () => collectGauge(name, gauge) })
    }
  }

  /** Returns the labels unchanged, unless they would add a series to a metric that has reached its limit. */
  function limitCardinality(name: string, labels: Labels): Labels {
    const series = getOrInsert(seriesByMetric, name, () => new Set())
    const seriesKey = JSON.stringify(Object.entries(labels).toSorted(([a], [b]) => (a < b ? -1 : 1)))
    if (series.size < MAX_SERIES_PER_METRIC) series.add(seriesKey)
    if (series.has(seriesKey)) return labels
    return Object.fromEntries(Object.keys(labels).map((label) => [label, OVERFLOW_LABEL_VALUE]))
  }

  function collectGauge(name: string, gauge: Gauge<string>): void {
    gauge.reset()
    // `reset` sets a gauge without labels to 0, which would look like a real reading.
    gauge.remove({})
    seriesByMetric.delete(name)

    try {
      const result = readers.get(name)?.() ?? []
      const readings = typeof result === 'number' ? [{ value: result, labels: {} }] : result
      for (const { value, labels } of readings) gauge.set(limitCardinality(name, labels), value)
    } catch (error) {
      logger.bug(`metric ${name} could not be read: please report this`, { error })
    }
  }

  return {
    registry,
    contentType: registry.contentType,
    text: () => registry.metrics(),
    counters: {
      add(name: string, labels: Labels = {}, amount = 1) {
        counters.get(name)?.inc(limitCardinality(name, labels), amount)
      },
    },
    histograms: {
      observe(name: string, value: number, labels: Labels) {
        histograms.get(name)?.observe(limitCardinality(name, labels), value)
      },
    },
    gauges: {
      watch(name: string, read: GaugeReader) {
        readers.set(name, read)
      },
    },
  }
}
