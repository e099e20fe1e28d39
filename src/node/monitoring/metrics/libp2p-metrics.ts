import type { MetricsRegister } from '@chainsafe/libp2p-gossipsub/metrics'
import type { ComponentLogger, Metrics } from '@libp2p/interface'
import { prometheusMetrics } from '@libp2p/prometheus-metrics'
import { Gauge, type GaugeConfiguration, Histogram, type HistogramConfiguration, type Registry } from 'prom-client'
import type { Labels } from '../../../lib/measurements.ts'

/** Creates the value for libp2p's `metrics` option, which reports connections, dials and traffic by protocol. */
export function createLibp2pMetrics(registry: Registry): (components: { readonly logger: ComponentLogger }) => Metrics {
  return prometheusMetrics({ registry, collectDefaultMetrics: false })
}

/** Creates the value for gossipsub's `metricsRegister` option, which adapts its metrics to prom-client. */
export function createGossipsubMetrics(registry: Registry): MetricsRegister {
  // Gossipsub attaches a collector to one gauge, but uses it to update all of them, so it must run before any gauge is read.
  // The registry reads gauges in the order of registration, so we attach all collectors to the first one.
  const collectors: (() => void)[] = []
  const runCollectors = (): void => {
    for (const collector of collectors) collector()
  }
  let isFirstGauge = true

  const register = {
    gauge(config: GaugeConfiguration<string>) {
      const options: GaugeConfiguration<string> = { ...config, registers: [registry] }
      if (isFirstGauge) options.collect = runCollectors
      isFirstGauge = false

      const gauge = new Gauge(options)
      const addCollect = (collector: (metric: unknown) => void): void => {
        collectors.push(() => collector(gauge))
      }
      return Object.assign(gauge, { addCollect })
    },
    histogram: (config: HistogramConfiguration<string>) => new Histogram({ ...config, registers: [registry] }),
    avgMinMax: (config: GaugeConfiguration<string>) => createAvgMinMax(registry, config),
  }
  // Gossipsub's types tie each metric's arguments to its labels. prom-client checks that at run time instead.
  return register as unknown as MetricsRegister
}

type Values = readonly number[]

interface AvgMinMax {
  set(...args: readonly [Values] | readonly [Labels, Values]): void
}

/** Creates a metric that summarizes a list of values in three gauges. */
function createAvgMinMax(registry: Registry, config: GaugeConfiguration<string>): AvgMinMax {
  const createGauge = (suffix: string): Gauge<string> =>
    new Gauge({ ...config, registers: [registry], name: `${config.name}_${suffix}` })
  const average = createGauge('avg')
  const minimum = createGauge('min')
  const maximum = createGauge('max')

  return {
    set(...args) {
      const labels = args.length === 2 ? args[0] : {}
      const values = args.length === 2 ? args[1] : args[0]
      if (values.length === 0) return

      const sum = values.reduce((total, value) => total + value, 0)
      average.set(labels, sum / values.length)
      minimum.set(labels, Math.min(...values))
      maximum.set(labels, Math.max(...values))
    },
  }
}
