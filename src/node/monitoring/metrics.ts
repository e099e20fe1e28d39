import { Counter, Gauge, Histogram, Registry } from 'prom-client'
import type { MetricsExporter } from '../../api/routes/node-routes.ts'
import type { Components } from '../../lib/components.ts'
import type { Labels, GaugeReading } from '../../lib/measurements.ts'
import { getOrInsert } from '../../lib/memoize.ts'
import { type DeclaredMetric, METRICS, validateMetricUse } from './metric-definitions.ts'

/** A node's Prometheus metrics. */
export interface Metrics extends MetricsExporter, Pick<Components, 'counters' | 'gauges' | 'histograms'> {
  /** libp2p and gossipsub register their own metrics here. */
  readonly registry: Registry
}

/** Limits memory use, because peers control some label values, such as the addresses of the signers in an open network. */
const MAX_SERIES_PER_METRIC = 1_000
/** Series beyond the limit are merged into one, in which every label has this value. */
const OVERFLOW_LABEL_VALUE = 'other'
const MAX_LOGGED_MISUSES = 1_000

/** Creates all metrics in {@link METRICS}. A use that doesn't match a declaration is logged once, and otherwise ignored. */
export function createMetrics({ logger }: Pick<Components, 'logger'>): Metrics {
  const registry = new Registry()
  const instruments = new Map<string, Counter | Gauge | Histogram>()
  const seriesByMetric = new Map<string, Set<string>>()
  const seenMisuses = new Set<string>()
  const readers = new Map<string, () => number | readonly GaugeReading[] | undefined>()

  for (const [name, { kind, help, labels, buckets = [] }] of Object.entries(METRICS)) {
    const config = { name, help, labelNames: [...labels], registers: [registry] }
    if (kind === 'counter') instruments.set(name, new Counter(config))
    else if (kind === 'histogram') instruments.set(name, new Histogram({ ...config, buckets: [...buckets] }))
    else instruments.set(name, new Gauge({ ...config, collect: () => collectGauge(name) }))
  }

  function record(name: string, kind: DeclaredMetric['kind'], { value, labels = {} }: GaugeReading): void {
    const misuse = validateMetricUse(name, { kind, labels })
    if (misuse !== undefined) {
      logMisuseOnce(misuse.error)
      return
    }

    const instrument = instruments.get(name)
    const limitedLabels = limitCardinality(name, labels)
    if (instrument instanceof Counter) instrument.inc(limitedLabels, value)
    else if (instrument instanceof Gauge) instrument.set(limitedLabels, value)
    else instrument?.observe(limitedLabels, value)
  }

  function logMisuseOnce(message: string): void {
    const shouldLog = !seenMisuses.has(message) && seenMisuses.size < MAX_LOGGED_MISUSES
    if (shouldLog) logger.error(`${message}: please report this`)
    seenMisuses.add(message)
  }

  /** Returns the labels unchanged, unless they would add a series to a metric that has reached its limit. */
  function limitCardinality(name: string, labels: Labels): Labels {
    const series = getOrInsert(seriesByMetric, name, () => new Set())
    const seriesKey = JSON.stringify(Object.entries(labels).toSorted(([a], [b]) => (a < b ? -1 : 1)))
    if (series.size < MAX_SERIES_PER_METRIC) series.add(seriesKey)
    if (series.has(seriesKey)) return labels
    return Object.fromEntries(Object.keys(labels).map((label) => [label, OVERFLOW_LABEL_VALUE]))
  }

  function collectGauge(name: string): void {
    const gauge = instruments.get(name)
    gauge?.reset()
    // `reset` sets a gauge without labels to 0, which would look like a real reading.
    gauge?.remove({})
    seriesByMetric.delete(name)

    try {
      const result = readers.get(name)?.() ?? []
      const readings = typeof result === 'number' ? [{ value: result }] : result
      for (const reading of readings) record(name, 'gauge', reading)
    } catch (error) {
      logger.error(`metric ${name} could not be read: please report this`, { error })
    }
  }

  return {
    registry,
    contentType: registry.contentType,
    text: () => registry.metrics(),
    counters: { add: (name, labels = {}, value = 1) => record(name, 'counter', { value, labels }) },
    histograms: { observe: (name, value, labels = {}) => record(name, 'histogram', { value, labels }) },
    gauges: {
      watch(name, read) {
        if (METRICS[name]?.kind !== 'gauge') throw new RangeError(`metric ${name} is not declared as a gauge`)
        readers.set(name, read)
      },
    },
  }
}
