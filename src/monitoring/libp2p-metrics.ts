import type { MetricsRegister } from '@chainsafe/libp2p-gossipsub/metrics'
import type { ComponentLogger, Metrics } from '@libp2p/interface'
import { prometheusMetrics } from '@libp2p/prometheus-metrics'
import { Gauge, type GaugeConfiguration, Histogram, type HistogramConfiguration, type Registry } from 'prom-client'
import type { Labels } from '../lib/measurements.ts'

/** Connections, dials and bytes by protocol, for the option `metrics` of libp2p. */
export function createLibp2pMetrics(registry: Registry): (components: { readonly logger: ComponentLogger }) => Metrics {
  return prometheusMetrics({ registry, collectDefaultMetrics: false })
}

type Values = readonly number[]

/** For the option `metricsRegister` of gossipsub. */
export function createGossipsubMetrics(registry: Registry): MetricsRegister {
  // Gossipsub updates all gauges in the collector of one. It must run before any other is read, and the registry reads
  // them in the order of registration: so all collectors run with the first gauge.
  const collectors: (() => void)[] = []
  let isFirst = true
  const collect = (): void => collectors.forEach((each) => each())
  const registers = [registry]
  const register = {
    gauge(config: GaugeConfiguration<string>) {
      const gauge = new Gauge({ ...config, registers, ...(isFirst && { collect }) })
      isFirst = false
      return Object.assign(gauge, {
        addCollect: (collector: (metric: unknown) => void) => void collectors.push(() => collector(gauge)),
      })
    },
    histogram: (config: HistogramConfiguration<string>) => new Histogram({ ...config, registers }),
    avgMinMax(config: GaugeConfiguration<string>) {
      const [average, least, most] = ['avg', 'min', 'max'].map(
        (suffix) => new Gauge({ ...config, registers, name: `${config.name}_${suffix}` }),
      )
      return {
        set(...given: readonly [Values] | readonly [Labels, Values]) {
          const [labels, values] = given.length === 1 ? [{}, given[0]] : given
          if (values.length === 0) return
          average?.set(labels, values.reduce((sum, value) => sum + value, 0) / values.length)
          least?.set(labels, Math.min(...values))
          most?.set(labels, Math.max(...values))
        },
      }
    },
  }
  // Its types tie the arguments of each metric to its labels, which prom-client checks when it runs.
  return register as unknown as MetricsRegister
}
