import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { METRICS } from '../../../../../src/lib/metric-definitions.ts'
import { createMetrics } from '../../../../../src/node/monitoring/metrics/metrics.ts'
import { measureProcess } from '../../../../../src/node/monitoring/metrics/process-metrics.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

/** Returns the samples of one metric without its help text. */
async function readSamples(metrics: ReturnType<typeof createMetrics>, name: string): Promise<string[]> {
  const text = await metrics.text()
  return text.split('\n').filter((line) => line.startsWith(name) && !line.startsWith('#'))
}

describe('metrics', () => {
  it('include counters with labels in the Prometheus text format', async () => {
    const metrics = createMetrics({ logger: new RecordingLogger() })
    metrics.counters.add('gp_rows_total', { outcome: 'written' })
    metrics.counters.add('gp_rows_total', { outcome: 'written' }, 2)
    metrics.counters.add('gp_rows_total', { outcome: 'present' })
    assert.deepEqual(await readSamples(metrics, 'gp_rows_total'), [
      'gp_rows_total{outcome="written"} 3',
      'gp_rows_total{outcome="present"} 1',
    ])
    assert.match(metrics.contentType, /^text\/plain; version=0\.0\.4/)
  })

  it('are omitted while they have no value, except for counters without labels, which start at 0', async () => {
    const metrics = createMetrics({ logger: new RecordingLogger() })
    assert.deepEqual(await readSamples(metrics, 'gp_equivocations_total'), ['gp_equivocations_total 0'])
    assert.deepEqual(await readSamples(metrics, 'gp_clock_offset_seconds'), [])
    assert.deepEqual(await readSamples(metrics, 'gp_last_quorum_timestamp_seconds'), [])
  })

  it('read gauges whenever they are collected', async () => {
    const metrics = createMetrics({ logger: new RecordingLogger() })
    metrics.gauges.watch('gp_peers', () => 3)
    assert.deepEqual(await readSamples(metrics, 'gp_peers'), ['gp_peers 3'])
    let topics = ['a', 'b']
    metrics.gauges.watch('gp_mesh_peers', () => topics.map((topic) => ({ value: 2, labels: { topic } })))
    assert.deepEqual(await readSamples(metrics, 'gp_mesh_peers'), [
      'gp_mesh_peers{topic="a"} 2',
      'gp_mesh_peers{topic="b"} 2',
    ])
    topics = ['b']
    assert.deepEqual(await readSamples(metrics, 'gp_mesh_peers'), ['gp_mesh_peers{topic="b"} 2'])
  })

  it('are omitted if their callback fails or returns undefined, without affecting other metrics', async () => {
    const logger = new RecordingLogger()
    const metrics = createMetrics({ logger })
    metrics.gauges.watch('gp_clock_offset_seconds', () => undefined)
    metrics.gauges.watch('gp_peers', () => {
      throw new Error('no')
    })
    metrics.gauges.watch('gp_signers', () => 4)
    assert.deepEqual(await readSamples(metrics, 'gp_clock_offset_seconds'), [])
    assert.deepEqual(await readSamples(metrics, 'gp_peers'), [])
    assert.deepEqual(await readSamples(metrics, 'gp_signers'), ['gp_signers 4'])
    assert.equal(logger.at('error').length, 3, 'one error per collection')
  })

  it('include histograms with the declared buckets', async () => {
    const metrics = createMetrics({ logger: new RecordingLogger() })
    metrics.histograms.observe('gp_quorum_seconds', 4, { pair: 'ETH-USD' })
    const lines = await readSamples(metrics, 'gp_quorum_seconds')
    assert.ok(lines.includes('gp_quorum_seconds_bucket{le="5",pair="ETH-USD"} 1'))
    assert.ok(lines.includes('gp_quorum_seconds_bucket{le="2",pair="ETH-USD"} 0'))
    assert.equal(lines.length, (METRICS.gp_quorum_seconds.buckets?.length ?? 0) + 3)
  })

  it('are limited to 1,000 label combinations, and further combinations are counted as "other"', async () => {
    const metrics = createMetrics({ logger: new RecordingLogger() })
    for (let number = 0; number < 1_500; number++) {
      metrics.counters.add('gp_late_signatures_total', { signer: `0x${number}` })
    }
    const lines = await readSamples(metrics, 'gp_late_signatures_total')
    assert.equal(lines.length, 1_001)
    assert.equal(lines.at(-1), 'gp_late_signatures_total{signer="other"} 500')
  })

  it('include process metrics', async () => {
    const metrics = createMetrics({ logger: new RecordingLogger() })
    measureProcess(metrics.registry)
    const text = await metrics.text()
    assert.match(text, /^nodejs_eventloop_lag_p99_seconds /m)
    assert.match(text, /^process_resident_memory_bytes /m)
  })
})

describe('metric declarations', () => {
  it('follow the Prometheus naming conventions', () => {
    for (const [name, { kind, help, labels, buckets = [] }] of Object.entries(METRICS)) {
      assert.match(name, /^gp_[a-z][a-z0-9_]*[a-z0-9]$/)
      assert.equal(name.endsWith('_total'), kind === 'counter', name)
      assert.match(help, /^[A-Z0-9].*[^.]$/, name)
      assert.equal(new Set(labels).size, labels.length)
      assert.equal(buckets.length > 0, kind === 'histogram', name)
      assert.deepEqual(
        buckets,
        buckets.toSorted((a, b) => a - b),
      )
    }
  })
})
