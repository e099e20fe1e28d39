import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runHeartbeats } from '../../../src/p2p/gossipsub-heartbeat.ts'
import { HEARTBEAT_INTERVAL_MS } from '../../../src/p2p/gossipsub.ts'
import type { GossipHost } from '../../../src/p2p/host-types.ts'
import { ManualClock } from '../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'

const MINUTE_MS = 60_000

/** Returns a mock host with one subscriber, a minute after its start. */
async function startHost({ meshPeers }: { readonly meshPeers: readonly string[] }) {
  const clock = new ManualClock()
  const heartbeatTimes = new Set<number>()
  const pubsub = Object.assign(new EventTarget(), {
    streamsOutbound: new Map([['peer', {}]]),
    getTopics: () => ['prices'],
    getSubscribers: () => ['peer'],
    getMeshPeers: () => meshPeers,
    heartbeat: async () => void heartbeatTimes.add(clock.now().monoMs),
  })
  const host = Object.assign(new EventTarget(), { services: { pubsub } })
  runHeartbeats({ host: host as unknown as GossipHost, clock, logger: new RecordingLogger() })
  await clock.advance(MINUTE_MS)

  async function countWakeups(durationMs: number): Promise<number> {
    heartbeatTimes.clear()
    await clock.advance(durationMs)
    return heartbeatTimes.size
  }
  return { clock, host, pubsub, countWakeups }
}

describe('runHeartbeats', () => {
  it('keeps the normal pace while a subscriber is outside the mesh', async () => {
    const { countWakeups } = await startHost({ meshPeers: [] })
    assert.equal(await countWakeups(MINUTE_MS), 30)
  })

  it('keeps the normal pace while a peer that has not subscribed takes the place of a subscriber', async () => {
    const { countWakeups } = await startHost({ meshPeers: ['intruder'] })
    assert.equal(await countWakeups(MINUTE_MS), 30)
  })

  it('slows down to the beat while the mesh is complete, and speeds up after every change', async () => {
    const { clock, host, pubsub, countWakeups } = await startHost({ meshPeers: ['peer'] })
    const changes = [
      () => host.dispatchEvent(new Event('peer:connect')),
      () => pubsub.dispatchEvent(new Event('subscription-change')),
      () => pubsub.dispatchEvent(new Event('gossipsub:prune')),
      () => pubsub.streamsOutbound.delete('peer'),
    ]
    for (const change of changes) {
      assert.equal(await countWakeups(MINUTE_MS), 4)
      change()
      assert.equal(await countWakeups(10 * HEARTBEAT_INTERVAL_MS), 10)
      await clock.advance(40_000)
    }
    assert.equal(pubsub.streamsOutbound.size, 0)
  })

  it('leaves no timer after the host has stopped', async () => {
    const { clock, host, pubsub } = await startHost({ meshPeers: [] })
    host.dispatchEvent(new Event('stop'))
    pubsub.streamsOutbound.delete('peer')
    assert.equal(clock.pending, 0)
  })
})
