import { getBeatDelayMs } from '../lib/beat.ts'
import { ScheduledTask } from '../lib/scheduled-task.ts'
import { HEARTBEAT_INTERVAL_MS } from './gossipsub.ts'
import type { HostComponents } from './host-types.ts'

/** Heartbeats keep their normal pace for this long after a change, which is enough for `repairTopicStreams` to finish. */
const SETTLE_MS = 30_000
/** Gossipsub advertises a message for this many heartbeats. */
const GOSSIP_WINDOWS = 3

/**
 * Runs gossipsub's heartbeats until the host stops, and runs fewer of them while they have nothing to do.
 *
 * A heartbeat repairs the mesh, and advertises recent messages to the peers outside it. While every subscriber is in the mesh, it only
 * expires caches, which can wait for the shared beat. Any change to the peers restores the normal pace.
 *
 * @param onDuration - called with the seconds that each heartbeat took
 */
export function runHeartbeats(
  { host, clock, logger }: HostComponents<'clock' | 'logger'>,
  onDuration?: (seconds: number) => void,
): void {
  const { pubsub } = host.services
  const heartbeat = pubsub.heartbeat.bind(pubsub)
  // This ends gossipsub's own loop, which sets its next timer only when a heartbeat has finished.
  pubsub.heartbeat = () => new Promise(() => undefined)

  const task = new ScheduledTask({ clock }, () => void runAndReschedule())
  let lastChangeMs = 0
  let isStopped = false

  function scheduleWithin(delayMs: number): void {
    if (!isStopped) task.runWithin(delayMs)
  }

  function onChange(): void {
    lastChangeMs = clock.now().monoMs
    scheduleWithin(HEARTBEAT_INTERVAL_MS)
  }

  function isSettled(): boolean {
    if (clock.now().monoMs - lastChangeMs < SETTLE_MS) return false
    return pubsub.getTopics().every(isMeshComplete)
  }

  /** Comparing the sizes isn't enough, because a peer can join the mesh without subscribing. */
  function isMeshComplete(topic: string): boolean {
    const meshPeers = pubsub.getMeshPeers(topic)
    return pubsub.getSubscribers(topic).every((peerId) => meshPeers.includes(String(peerId)))
  }

  async function runHeartbeat(): Promise<void> {
    const startedAtMs = clock.now().monoMs
    await heartbeat().catch((error: unknown) => logger.warn('a gossipsub heartbeat failed', { error }))
    onDuration?.((clock.now().monoMs - startedAtMs) / 1_000)
  }

  async function runAndReschedule(): Promise<void> {
    await runHeartbeat()
    // Before a long pause, empty the remaining windows. Otherwise the next peer to connect would be offered outdated messages.
    for (let window = 1; window < GOSSIP_WINDOWS && isSettled(); window++) await runHeartbeat()
    scheduleWithin(isSettled() ? getBeatDelayMs(clock) : HEARTBEAT_INTERVAL_MS)
  }

  host.addEventListener('peer:connect', onChange)
  pubsub.addEventListener('subscription-change', onChange)
  pubsub.addEventListener('gossipsub:prune', onChange)
  // Gossipsub emits no event when it drops a peer or loses the stream to it, but in both cases it deletes the stream from this map.
  const deleteStream = pubsub.streamsOutbound.delete.bind(pubsub.streamsOutbound)
  pubsub.streamsOutbound.delete = (peerId) => {
    onChange()
    return deleteStream(peerId)
  }
  host.addEventListener('stop', () => {
    isStopped = true
    task.cancel()
  })

  onChange()
}
