import { Counter, Gauge, Histogram, Registry } from 'prom-client'
import type { MetricsExporter } from '../api/routes/node-routes.ts'
import type { Components } from '../lib/components.ts'
import type { Labels, GaugeReading } from '../lib/measurements.ts'
import { type DeclaredMetric, METRICS, validateMetricUse } from './metric-definitions.ts'

/** All that a node counts and measures, for Prometheus. */
export interface Metrics extends MetricsExporter, Pick<Components, 'counters' | 'gauges' | 'histograms'> {
  /** Where libp2p and gossipsub put what is theirs. */
  readonly registry: Registry
}

// Labels may hold remote values, as signers in an open network, which must not use up the memory.
const MAX_SERIES_PER_METRIC = 1_000
const OTHER = 'other'

/** What is not declared is not counted, and is logged once. */
export function createMetrics({ logger }: Pick<Components, 'logger'>): Metrics {
  const registry = new Registry()
  const instruments = new Map<string, Counter | Gauge | Histogram>()
  const series = new Map<string, Set<string>>()
  const reported = new Set<string>()
  const readers = new Map<string, () => number | readonly GaugeReading[] | undefined>()

  for (const [name, { kind, help, labels, buckets = [] }] of Object.entries(METRICS)) {
    const common = { name, help, labelNames: [...labels], registers: [registry] }
    if (kind === 'counter') instruments.set(name, new Counter(common))
    else if (kind === 'histogram') instruments.set(name, new Histogram({ ...common, buckets: [...buckets] }))
    else instruments.set(name, new Gauge({ ...common, collect: () => collect(name) }))
  }

  function record(name: string, kind: DeclaredMetric['kind'], { value, labels = {} }: GaugeReading): void {
    const fault = validateMetricUse(name, { kind, labels })
    if (fault !== undefined) {
      if (!reported.has(fault) && reported.size < MAX_SERIES_PER_METRIC) logger.error(`${fault}: please report this`)
      reported.add(fault)
      return
    }
    const instrument = instruments.get(name)
    if (instrument instanceof Counter) instrument.inc(admit(name, labels), value)
    else if (instrument instanceof Gauge) instrument.set(admit(name, labels), value)
    else instrument?.observe(admit(name, labels), value)
  }

  /** The labels to count with. */
  function admit(name: string, labels: Labels): Labels {
    const known = series.get(name) ?? new Set()
    const key = JSON.stringify(Object.entries(labels).toSorted(([a], [b]) => (a < b ? -1 : 1)))
    if (known.size < MAX_SERIES_PER_METRIC) series.set(name, known.add(key))
    return known.has(key) ? labels : Object.fromEntries(Object.keys(labels).map((label) => [label, OTHER]))
  }

  function collect(name: string): void {
    instruments.get(name)?.reset()
    // A gauge without labels is back at 0 after that, which would be a reading.
    instruments.get(name)?.remove({})
    series.delete(name)
    try {
      const found = readers.get(name)?.() ?? []
      for (const reading of typeof found === 'number' ? [{ value: found }] : found) record(name, 'gauge', reading)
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
