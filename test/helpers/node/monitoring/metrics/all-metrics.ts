import { generateKeyPair } from '@libp2p/crypto/keys'
import { systemClock } from '../../../../../src/lib/clock.ts'
import type { GossipHost } from '../../../../../src/p2p/host-types.ts'
import { createHost } from '../../../../../src/p2p/host.ts'
import { getTopicNames } from '../../../../../src/core/gossip/topics.ts'
import {
  createGossipsubMetrics,
  createLibp2pMetrics,
} from '../../../../../src/node/monitoring/metrics/libp2p-metrics.ts'
import { type Metrics, createMetrics } from '../../../../../src/node/monitoring/metrics/metrics.ts'
import { measureProcess } from '../../../../../src/node/monitoring/metrics/process-metrics.ts'
import { RecordingLogger } from '../../../recorders.ts'

export const MEASURED_TOPICS = getTopicNames('test-network')

/** Starts a host on the loopback address, with a registry that contains all metrics of a node. */
export async function startMeasuredHost(): Promise<{ readonly metrics: Metrics; readonly host: GossipHost }> {
  const logger = new RecordingLogger()
  const metrics = createMetrics({ logger })
  measureProcess(metrics.registry)
  const host = await createHost(
    { clock: systemClock, logger },
    {
      privateKey: await generateKeyPair('Ed25519'),
      listen: ['/ip4/127.0.0.1/tcp/0'],
      agentVersion: 'gossip-price/0.0.0',
      metrics: createLibp2pMetrics(metrics.registry),
      gossipsub: {
        topics: Object.values(MEASURED_TOPICS),
        metrics: createGossipsubMetrics(metrics.registry),
      },
    },
  )
  return { metrics, host }
}
