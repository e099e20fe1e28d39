// The interfaces through which components report metrics, without depending on Prometheus. Every metric and its labels must
// be declared in node/monitoring/metric-definitions.ts.

export type Labels = Readonly<Record<string, string>>

/** Metrics that only increase. Their names end in `_total`. */
export interface Counters {
  /** @param amount - 1 by default */
  add(name: string, labels?: Labels, amount?: number): void
}

export interface GaugeReading {
  readonly value: number
  readonly labels?: Labels
}

/** Metrics that can increase and decrease. */
export interface Gauges {
  /**
   * Calls `read` whenever metrics are collected, and replaces all of the gauge's values with the result. If `read` returns
   * undefined or throws, the gauge has no value.
   */
  watch(name: string, read: () => number | readonly GaugeReading[] | undefined): void
}

/** Metrics that record the distribution of values. */
export interface Histograms {
  /** @param value - in the unit that the name ends with, such as `_seconds` */
  observe(name: string, value: number, labels?: Labels): void
}

/** Implementations that discard all measurements. */
export const noopMetrics: { readonly counters: Counters; readonly gauges: Gauges; readonly histograms: Histograms } = {
  counters: { add: () => undefined },
  gauges: { watch: () => undefined },
  histograms: { observe: () => undefined },
}
