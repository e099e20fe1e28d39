// The interfaces through which components report metrics, without depending on Prometheus. Their names and labels are checked
// against metric-definitions.ts. Only its types are imported, which keeps the help texts out of the browser bundles.

import type { METRICS, MetricDefinition } from './metric-definitions.ts'

type Definitions = typeof METRICS
type MetricName = keyof Definitions

type NameOfKind<Kind extends MetricDefinition['kind']> = {
  [Name in MetricName]: Definitions[Name]['kind'] extends Kind ? Name : never
}[MetricName]

export type CounterName = NameOfKind<'counter'>
type GaugeName = NameOfKind<'gauge'>
type HistogramName = NameOfKind<'histogram'>

/** The labels of a series, by name. */
export type Labels = Readonly<Record<string, string>>

/** The names of a metric's labels, or `never` if it has none. */
type LabelName<Name extends MetricName> = Definitions[Name]['labels'][number]

/**
 * Requires a metric's labels, and forbids any others. TypeScript only reports excess properties in some object literals, so the
 * type of the labels that the caller passes is inferred as `Given`, and its other keys are ruled out explicitly.
 */
type ExactLabels<Name extends MetricName, Given> = Given &
  Record<LabelName<Name>, string> &
  Record<Exclude<keyof Given, LabelName<Name>>, never>

/** Only a counter without labels may omit them. */
type CounterArguments<Name extends CounterName, Given> = [LabelName<Name>] extends [never]
  ? [labels?: ExactLabels<Name, Given>, amount?: number]
  : [labels: ExactLabels<Name, Given>, amount?: number]

/** Metrics that only increase. Their names end in `_total`. */
export interface Counters {
  /** The amount is 1 by default. */
  add<Name extends CounterName, Given>(name: Name, ...rest: CounterArguments<Name, Given>): void
}

export interface GaugeReading<GaugeLabels = Labels> {
  readonly value: number
  readonly labels: GaugeLabels
}

/** A gauge without labels has a single value. Any other gauge has a reading for each combination of labels. */
type GaugeValue<Name extends GaugeName, Given> = [LabelName<Name>] extends [never]
  ? number
  : readonly GaugeReading<ExactLabels<Name, Given>>[]

/** The names of the gauges that have exactly these labels. */
export type GaugeWithLabels<Label> = {
  [Name in GaugeName]: [LabelName<Name>, Label] extends [Label, LabelName<Name>] ? Name : never
}[GaugeName]

/** Metrics that can increase and decrease. */
export interface Gauges {
  /**
   * Calls `read` whenever metrics are collected, and replaces all of the gauge's values with the result. If `read` returns
   * undefined or throws, the gauge has no value.
   */
  watch<Name extends GaugeName, Given>(name: Name, read: () => GaugeValue<Name, Given> | undefined): void
}

/** Metrics that record the distribution of values. */
export interface Histograms {
  /** @param value - in the unit that the name ends with, such as `_seconds` */
  observe<Name extends HistogramName, Given>(name: Name, value: number, labels: ExactLabels<Name, Given>): void
}

/** Implementations that discard all measurements. */
export const noopMetrics: { readonly counters: Counters; readonly gauges: Gauges; readonly histograms: Histograms } = {
  counters: { add: () => undefined },
  gauges: { watch: () => undefined },
  histograms: { observe: () => undefined },
}
