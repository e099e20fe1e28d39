import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RefusalPublisher } from '../../../../src/p2p/notices/refusal-publisher.ts'
import {
  MAX_REFUSALS_PER_MESSAGE,
  RefusalMessage,
  type WireRefusalMessage,
} from '../../../../src/p2p/notices/refusal-message.ts'
import type { SignedRefusal } from '../../../../src/protocol/refusal.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { createTestInbox } from '../../../helpers/core/test-inbox.ts'
import { REFUSED, signRefusal } from '../../../helpers/p2p/test-notices.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { bob } from '../../../helpers/protocol/statements.ts'

const REFUSAL_DELAY_MS = 1_000
const REFUSAL_RESEND_MS = 20_000

interface TestPublisher {
  readonly publisher: RefusalPublisher
  readonly clock: ManualClock
  readonly sent: WireRefusalMessage[]
  readonly counters: RecordingCounters
  readonly logger: RecordingLogger
  fails: boolean
}

function createPublisher(intervalMs = 600_000): TestPublisher {
  const clock = new ManualClock()
  const sent: WireRefusalMessage[] = []
  const { engine } = createTestInbox()
  engine.handle({ kind: 'received', attestation: REFUSED, reemit: false }, clock.now())
  const counters = new RecordingCounters()
  const logger = new RecordingLogger()
  const publisher = new RefusalPublisher(
    {
      topic: {
        publish(data) {
          sent.push(RefusalMessage.decode(data))
          return work.fails ? Promise.reject(new Error('no')) : Promise.resolve(1)
        },
      },
      pool: engine.pool,
      noticeSigner: { signRefusal: () => assert.fail('nothing is signed') },
      handle: () => assert.fail('nothing is signed'),
      clock,
      counters,
      logger,
    },
    { network: 'test-network', intervalMs },
  )
  const work: TestPublisher = { publisher, clock, sent, counters, logger, fails: false }
  return work
}

const createRefusals = (count: number): SignedRefusal[] =>
  Array.from({ length: count }, (_, index) =>
    signRefusal(bob, { statement: `0x${index.toString(16).padStart(64, '0')}` as StatementId }),
  )

const summarizeSent = ({ sent }: TestPublisher): { attempt: number; refusals: number }[] =>
  sent.map(({ attempt, refusals }) => ({ attempt, refusals: refusals.length }))

describe('RefusalPublisher', () => {
  it('waits only a quarter of a short round, so that refusals arrive while they still count', async () => {
    const node = createPublisher(1_000)
    for (const refusal of createRefusals(1)) node.publisher.publish(refusal)
    await node.clock.advance(250)
    assert.deepEqual(summarizeSent(node), [{ attempt: 0, refusals: 1 }])
  })

  it('publishes refusals in batches after a delay of one second', async () => {
    const node = createPublisher()
    const refusals = createRefusals(MAX_REFUSALS_PER_MESSAGE + 1)
    for (const refusal of refusals) node.publisher.publish(refusal)
    assert.equal(node.clock.pending, 1)
    await node.clock.advance(REFUSAL_DELAY_MS - 1)
    assert.deepEqual(summarizeSent(node), [])
    await node.clock.advance(1)
    assert.deepEqual(summarizeSent(node), [
      { attempt: 0, refusals: MAX_REFUSALS_PER_MESSAGE },
      { attempt: 0, refusals: 1 },
    ])
    assert.equal(node.counters.count('gp_refusals_published_total'), MAX_REFUSALS_PER_MESSAGE + 1)
  })

  it('logs a warning when publishing fails and publishes the next refusals', async () => {
    const node = createPublisher()
    node.fails = true
    node.publisher.publish(signRefusal(bob))
    await node.clock.advance(REFUSAL_DELAY_MS)
    assert.match(node.logger.at('warn').join('\n'), /^failed to publish refusals$/)
    node.fails = false
    node.publisher.publish(signRefusal(bob))
    await node.clock.advance(REFUSAL_DELAY_MS)
    assert.equal(node.sent.length, 2)
    assert.equal(node.logger.lines.length, 1)
  })

  it('ignores refusals after stop', () => {
    const node = createPublisher()
    node.publisher.stop()
    node.publisher.publish(signRefusal(bob))
    assert.equal(node.clock.pending, 0)
  })

  it('publishes a refusal again once, with a new attempt number, while its statement has no quorum', async () => {
    const node = createPublisher()
    node.publisher.publish(signRefusal(bob))
    node.publisher.publish(signRefusal(bob, { statement: `0x${'12'.repeat(32)}` as StatementId }))
    await node.clock.advance(REFUSAL_DELAY_MS + REFUSAL_RESEND_MS)
    assert.deepEqual(summarizeSent(node), [
      { attempt: 0, refusals: 2 },
      { attempt: 1, refusals: 1 },
    ])
    await node.clock.advance(3_600_000)
    assert.equal(node.sent.length, 2)
  })

  it('publishes nothing after stop and leaves no timer', async () => {
    const node = createPublisher()
    node.publisher.publish(signRefusal(bob))
    await node.clock.advance(REFUSAL_DELAY_MS)
    node.publisher.publish(signRefusal(bob))
    node.publisher.stop()
    node.publisher.publish(signRefusal(bob))
    await node.clock.advance(60_000)
    assert.equal(node.sent.length, 1)
    assert.equal(node.clock.pending, 0)
  })
})
