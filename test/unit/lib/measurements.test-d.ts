// Tests of the types of metrics. `npm run check:types` fails if a line that is expected to be an error compiles.

import { noopMetrics } from '../../../src/lib/measurements.ts'

const { counters, gauges, histograms } = noopMetrics

// @ts-expect-error: the metric is not declared
counters.add('gp_nothing_total')
// @ts-expect-error: a gauge is not a counter
counters.add('gp_peers')
// @ts-expect-error: a counter is not a gauge
gauges.watch('gp_equivocations_total', () => 1)
// @ts-expect-error: a counter is not a histogram
histograms.observe('gp_rounds_missed_total', 1, { pair: 'ETH-USD' })

// @ts-expect-error: the label `outcome` is missing
counters.add('gp_rows_total')
// @ts-expect-error: the label `topic` is missing
gauges.watch('gp_mesh_peers', () => 1)
// @ts-expect-error: the label `outcome` is missing
histograms.observe('gp_feed_seconds', 1, { base: 'ETH' })

const labels = { pair: 'ETH-USD', unknown: 'value' }
// @ts-expect-error: one of the labels is unknown
counters.add('gp_rounds_missed_total', labels)
// @ts-expect-error: one of the labels is unknown
gauges.watch('gp_price_overdue', () => [{ value: 1, labels }])
// @ts-expect-error: one of the labels is unknown
histograms.observe('gp_quorum_seconds', 1, labels)
// @ts-expect-error: the counter has no labels
counters.add('gp_equivocations_total', { pair: 'ETH-USD' })
