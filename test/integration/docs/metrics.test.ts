import assert from 'node:assert/strict'
import { once } from 'node:events'
import process from 'node:process'
import { type TestContext, describe, it } from 'node:test'
import { listMetrics, renderMetricsPage } from '../../../scripts/metrics-page.ts'
import { MEASURED_TOPICS, startMeasuredHost } from '../../helpers/node/monitoring/metrics/all-metrics.ts'
import { defer } from '../../helpers/defer.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'
import { startRawPeer } from '../../helpers/p2p/raw-peer.ts'
import { until } from '../../helpers/until.ts'

describe('docs/metrics.md', () => {
  it('lists every metric of the project (update it with npm run docs:metrics)', () => {
    assert.equal(readRepositoryFile('docs/metrics.md'), renderMetricsPage())
  })
})

async function start(t: TestContext): ReturnType<typeof startMeasuredHost> {
  const started = await startMeasuredHost()
  defer(t, () => started.host.stop())
  for (const topic of Object.values(MEASURED_TOPICS)) started.host.services.pubsub.subscribe(topic)
  return started
}

/** Returns every libp2p and gossipsub series without its value. */
async function listSeries({ metrics }: Awaited<ReturnType<typeof start>>): Promise<readonly string[]> {
  const lines = (await metrics.text()).split('\n')
  return lines.filter((line) => /^(?:libp2p|goss?ip)/.test(line)).map((line) => line.slice(0, line.lastIndexOf(' ')))
}

describe('metrics of libraries', () => {
  const skip = process.platform !== 'linux' && 'the process metrics differ between platforms'

  it('keep the names, types and labels that have been released', { skip }, async (t) => {
    const { metrics } = await start(t)
    // Some metrics are not registered until the first scrape.
    await metrics.text()
    const current = new Set(
      listMetrics(metrics.registry).map(({ name, kind, labels }) => `${name} ${kind} ${labels.join()}`.trim()),
    )
    const released = readRepositoryFile('test/integration/docs/library-metrics.txt').trim().split('\n')
    const missing = released.filter((metric) => !current.has(metric))
    assert.deepEqual(missing, [])
  })

  it('are kept separately for each host in a process', async (t) => {
    const [a, b] = [await start(t), await start(t)]
    const topic = MEASURED_TOPICS.prices
    const subscribed = once(a.host.services.pubsub as unknown as EventTarget, 'subscription-change')
    await a.host.dial(b.host.getMultiaddrs())
    await subscribed
    await a.host.services.pubsub.publish(topic, new Uint8Array(100))
    const [textOfA, textOfB] = [await a.metrics.text(), await b.metrics.text()]
    assert.match(textOfA, new RegExp(`^gossipsub_topic_peer_count\\{topicStr="${topic}"\\} 1$`, 'm'))
    assert.match(textOfA, new RegExp(`^gossipsub_msg_publish_count_total\\{topic="${topic}"\\} 1$`, 'm'))
    assert.doesNotMatch(textOfB, new RegExp(`^gossipsub_msg_publish_count_total\\{topic="${topic}"\\} 1$`, 'm'))
    for (const text of [textOfA, textOfB]) {
      assert.match(text, /^libp2p_data_transfer_bytes_total\{protocol="global sent"\} [1-9]/m)
    }
  })

  it('do not grow with the number of past peers or unknown topics', async (t) => {
    const measured = await start(t)
    const { host } = measured
    const visit = async (number: number, { beats = 0 } = {}): Promise<void> => {
      const topic = `made-up-${number}`
      const addresses = host.getMultiaddrs().map(String)
      const peer = await startRawPeer(t, { topics: [MEASURED_TOPICS.prices], moreTopics: [topic], addresses })
      await peer.publish(new Uint8Array(50).fill(number))
      await until(() => host.services.pubsub.getSubscribers(MEASURED_TOPICS.prices).length === 1, 'it is received')
      for (let beat = 0; beat < beats; beat++) await once(host.services.pubsub, 'gossipsub:heartbeat')
      // Some metrics are only updated when they are collected.
      await measured.metrics.text()
      await peer.leave()
      await until(() => host.getPeers().length === 0, 'the peer is disconnected')
    }
    // A peer that stays for some heartbeats joins the mesh, which has its own series.
    for (let number = 0; number < 3; number++) await visit(number, { beats: 3 })
    const before = new Set(await listSeries(measured))
    for (let number = 3; number < 13; number++) await visit(number)
    const after = await listSeries(measured)
    const peerIds = /12D3Koo|made-up/
    assert.deepEqual(
      after.filter((series) => peerIds.test(series)),
      [],
    )
    // Later peers may cause events that the first ones did not, but ten peers must not add ten series.
    assert.ok(after.length < before.size + 10, after.filter((series) => !before.has(series)).join('\n'))
  })
})
