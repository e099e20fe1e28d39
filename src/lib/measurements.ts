/** Counts events by name and labels. */
export interface Counters {
  /** @param name - ends in `_total` */
  add(name: string, labels?: Readonly<Record<string, string>>, amount?: number): void
}

export type Labels = Readonly<Record<string, string>>

export interface GaugeReading {
  readonly value: number
  readonly labels?: Labels
}

/** Values that can increase and decrease. Each name is declared with its labels. */
export interface Gauges {
  /**
   * Calls `read` whenever the metrics are collected. The result replaces all values of `name`: undefined, or an error,
   * means that there is none.
   */
  watch(name: string, read: () => number | readonly GaugeReading[] | undefined): void
}

/** Distributions of values. Each name is declared with its labels. */
export interface Histograms {
  /** @param value - in the unit at the end of the name, such as `_seconds` */
  observe(name: string, value: number, labels?: Labels): void
}

/** Ignores all measurements. */
export const noopMetrics: { readonly counters: Counters; readonly gauges: Gauges; readonly histograms: Histograms } = {
  counters: { add: () => undefined },
  gauges: { watch: () => undefined },
  histograms: { observe: () => undefined },
}
