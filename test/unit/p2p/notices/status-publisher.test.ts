import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { StatusPublisher } from '../../../../src/p2p/notices/status-publisher.ts'
import { StatusMessage, type WireStatus } from '../../../../src/p2p/notices/status-message.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { LOCAL_SETTINGS, signStatus, createStatus } from '../../../helpers/p2p/test-notices.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { report } from '../../../helpers/p2p/signed-notices.ts'
import { OBSERVED_AT, alice } from '../../../helpers/protocol/statements.ts'

interface TestPublisher {
  readonly publisher: StatusPublisher
  readonly clock: ManualClock
  readonly logger: RecordingLogger
  readonly counters: RecordingCounters
  readonly sent: { readonly atMs: number; readonly status: WireStatus }[]
  peers: number
  /** The number of status reports created. */
  callCount: number
  /** Resolves when a message has been published. */
  gate: Promise<void>
  join(): void
}

/** By default, the node has too many peers to publish on the shared beat. */
function createPublisher({ random = 0.5, intervalMs = 15_000, wallMs = OBSERVED_AT, peers = 9 } = {}): TestPublisher {
  const clock = new ManualClock({ wallMs })
  const counters = new RecordingCounters()
  const startMs = clock.now().monoMs
  const logger = new RecordingLogger()
  const sent: { atMs: number; status: WireStatus }[] = []
  const listeners = new Set<() => void>()
  const work: TestPublisher = {
    clock,
    logger,
    counters,
    sent,
    peers,
    callCount: 0,
    gate: Promise.resolve(),
    join: () => listeners.forEach((listener) => listener()),
    publisher: new StatusPublisher(
      {
        topic: {
          publish: (data) => {
            sent.push({ atMs: clock.now().monoMs - startMs, status: StatusMessage.decode(data) })
            return work.peers < 0 ? Promise.reject(new Error('no')) : work.gate.then(() => work.peers)
          },
          countPeers: () => Math.abs(work.peers),
          onPeer(listener) {
            listeners.add(listener)
            return () => listeners.delete(listener)
          },
        },
        noticeSigner: { signStatus: async (unsigned) => signStatus(alice, unsigned) },
        clock,
        random: () => random,
        counters,
        logger,
        intervalMs: () => intervalMs,
        report: () => report({ outbox: (work.callCount += 1) }),
      },
      { ...createStatus(), settings: LOCAL_SETTINGS },
    ),
  }
  return work
}

const getSendTimes = ({ sent }: TestPublisher): number[] => sent.map(({ atMs }) => atMs)

describe('StatusPublisher', () => {
  it('publishes a status on start and after every interval', async () => {
    const node = createPublisher()
    node.publisher.start()
    await node.clock.advance(45_000)
    assert.deepEqual(getSendTimes(node), [0, 15_000, 30_000, 45_000])
    assert.equal(node.counters.count('gp_statuses_published_total'), 4)
  })

  it('creates a new report for each status', async () => {
    const node = createPublisher()
    node.publisher.start()
    await node.clock.advance(30_000)
    assert.deepEqual(
      node.sent.map(({ status: { report: reported } }) => reported.outbox),
      [1, 2, 3],
    )
  })

  it('randomizes the interval by up to 10%', async () => {
    const early = createPublisher({ random: 0 })
    early.publisher.start()
    await early.clock.advance(14_000)
    assert.deepEqual(getSendTimes(early), [0, 13_500])
    const late = createPublisher({ random: 0.999_999 })
    late.publisher.start()
    await late.clock.advance(16_499)
    assert.deepEqual(getSendTimes(late).length, 1)
  })

  it('moves to the shared beat in a small network, in steps of at most 10%', async () => {
    const [early, late] = [createPublisher({ wallMs: 0, peers: 4 }), createPublisher({ wallMs: 11_000, peers: 4 })]
    for (const node of [early, late]) {
      node.publisher.start()
      await node.clock.advance(100_000)
    }
    assert.deepEqual(getSendTimes(early), [0, 16_500, 33_000, 49_500, 66_000, 82_000, 97_000])
    assert.deepEqual(getSendTimes(late), [0, 13_500, 27_000, 41_000, 56_000, 71_000, 86_000])
  })

  it('signs nothing while the topic has no peers, and looks for one every second', async () => {
    const node = createPublisher()
    node.peers = 0
    node.publisher.start()
    await node.clock.advance(2_000)
    node.peers = 1
    await node.clock.advance(10_000)
    assert.deepEqual(getSendTimes(node), [3_000])
    assert.equal(node.callCount, 1)
  })

  it('publishes earlier when a new peer subscribes, but at most once per half interval', async () => {
    const node = createPublisher()
    node.publisher.start()
    await node.clock.advance(2_000)
    node.join()
    await node.clock.advance(10_000)
    assert.deepEqual(getSendTimes(node), [0, 9_000])
    node.join()
    node.join()
    await node.clock.advance(6_000)
    assert.deepEqual(getSendTimes(node), [0, 9_000, 18_000])
  })

  it('publishes immediately when the first peer subscribes', async () => {
    const node = createPublisher()
    node.peers = 0
    node.publisher.start()
    await node.clock.advance(500)
    node.peers = 1
    node.join()
    await node.clock.advance(400)
    assert.deepEqual(getSendTimes(node), [500])
  })

  it('uses the time in whole milliseconds as sequence number so that it increases across restarts', async () => {
    const node = createPublisher({ wallMs: OBSERVED_AT + 0.75 })
    node.publisher.start()
    await node.clock.advance(0)
    assert.deepEqual(
      node.sent.map(({ status: { sequence, sentAt } }) => [sequence, sentAt]),
      [[OBSERVED_AT, OBSERVED_AT]],
    )
  })

  it('publishes only once when a peer subscribes during publishing', async () => {
    const node = createPublisher()
    node.publisher.start()
    const advanced = node.clock.advance(0)
    node.join()
    await advanced
    node.join()
    await node.clock.advance(100)
    assert.deepEqual(getSendTimes(node), [0])
  })

  it('increases the sequence number even if the clock is set back', async () => {
    const node = createPublisher()
    node.publisher.start()
    await node.clock.advance(15_000)
    node.clock.jumpWall(-3_600_000)
    await node.clock.advance(30_000)
    const sequences = node.sent.map(({ status: { sequence } }) => sequence)
    assert.deepEqual(
      sequences,
      sequences.toSorted((a, b) => (a < b ? -1 : 1)),
    )
    assert.equal(new Set(sequences).size, 4)
    const [first, , third] = node.sent.map(({ status: { sentAt } }) => sentAt)
    assert.ok((third ?? 0) < (first ?? 0), 'the sending time follows the clock')
  })

  it('logs a warning when publishing fails and retries', async () => {
    const node = createPublisher()
    node.peers = -1
    node.publisher.start()
    await node.clock.advance(500)
    node.peers = 1
    await node.clock.advance(500)
    assert.deepEqual(getSendTimes(node), [0, 1_000])
    assert.equal(node.logger.at('warn').length, 1)
  })

  it('uses no negative delay if publishing takes longer than the interval', async (t) => {
    const node = createPublisher()
    const after = t.mock.method(node.clock, 'after')
    // Publishing takes longer than the interval.
    Object.defineProperty(node, 'peers', {
      get() {
        node.clock.compute(20_000)
        return 1
      },
    })
    node.publisher.start()
    const advanced = node.clock.advance(1)
    await node.clock.settle()
    node.publisher.stop()
    await advanced
    const delays = after.mock.calls.map(({ arguments: [delayMs] }) => delayMs)
    assert.ok(delays.length >= 2 && delays.every((delayMs) => delayMs >= 0), delays.join())
  })

  it('publishes nothing after stop and leaves no timer', async () => {
    const node = createPublisher()
    node.publisher.start()
    await node.clock.advance(1_000)
    node.publisher.stop()
    node.join()
    await node.clock.advance(60_000)
    assert.deepEqual(getSendTimes(node), [0])
    assert.equal(node.clock.pending, 0)
  })

  it('publishes nothing more if it is stopped during publishing', async () => {
    const node = createPublisher()
    const sent = Promise.withResolvers<void>()
    node.gate = sent.promise
    node.publisher.start()
    await node.clock.advance(0)
    node.publisher.stop()
    sent.resolve()
    await node.clock.advance(60_000)
    assert.deepEqual(getSendTimes(node), [0])
    assert.equal(node.clock.pending, 0)
  })

  it('ignores a second start and can be restarted after stop', async () => {
    const node = createPublisher()
    node.publisher.start()
    node.publisher.start()
    await node.clock.advance(1_000)
    node.publisher.stop()
    node.publisher.stop()
    node.join()
    await node.clock.advance(59_000)
    assert.deepEqual(getSendTimes(node), [0])
    node.publisher.start()
    await node.clock.advance(1_000)
    node.join()
    await node.clock.advance(9_000)
    assert.deepEqual(getSendTimes(node), [0, 60_000, 69_000])
  })
})
