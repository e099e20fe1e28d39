import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FairQueue } from '../../../../src/core/gossip/fair-queue.ts'
import { Inbox, MAX_QUEUED_MESSAGES } from '../../../../src/core/gossip/inbox.ts'
import type { TopicLabel } from '../../../../src/core/gossip/incompatible-peers.ts'
import type { TrafficLimits } from '../../../../src/core/gossip/traffic-limits.ts'
import { type ValidationResult, accept, ignore, reject } from '../../../../src/core/gossip/validation-result.ts'
import type { Instant } from '../../../../src/lib/clock.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { createTestInbox, encodeMessage } from '../../../helpers/core/test-inbox.ts'
import { createTestScores } from '../../../helpers/core/test-scores.ts'
import { silentTopic } from '../../../helpers/core/silent-topic.ts'
import { alice, statement } from '../../../helpers/protocol/statements.ts'
import { WIRE_VERSION } from '../../../../src/core/gossip/header.ts'
import { PriceMessage } from '../../../../src/core/gossip/price-message.ts'

function drain(queue: FairQueue<string>): string[] {
  const items: string[] = []
  for (let item = queue.shift(); item !== undefined; item = queue.shift()) items.push(item)
  return items
}

describe('fair queue', () => {
  it('returns items from its senders in round-robin order', () => {
    const queue = new FairQueue<string>(10)
    for (const item of ['a1', 'a2', 'a3']) queue.push('a', item)
    for (const item of ['b1', 'b2']) queue.push('b', item)
    assert.equal(queue.shift(), 'a1')
    queue.push('a', 'a4')
    assert.deepEqual(drain(queue), ['b1', 'a2', 'b2', 'a3', 'a4'])
  })

  it('drops the newest item of the sender with the most items when it is full', () => {
    const queue = new FairQueue<string>(4)
    for (const item of ['a1', 'a2', 'a3', 'a4']) assert.equal(queue.push('a', item), undefined)
    assert.equal(queue.push('a', 'a5'), 'a5')
    assert.equal(queue.push('b', 'b1'), 'a4')
    assert.equal(queue.push('b', 'b2'), 'a3')
    assert.equal(queue.push('b', 'b3'), 'b3')
    assert.deepEqual(drain(queue), ['a1', 'b1', 'a2', 'b2'])
  })

  it('drops the item of a new sender when every other sender has only one item', () => {
    const queue = new FairQueue<string>(2)
    assert.deepEqual(
      ['a', 'b', 'c'].map((sender) => queue.push(sender, `${sender}1`)),
      [undefined, undefined, 'c1'],
    )
    assert.deepEqual(drain(queue), ['a1', 'b1'])
  })
})

/** Creates an inbox whose validator waits until `release` is called. It rejects messages whose last byte is not 0. */
function createBlocked(label: TopicLabel = 'prices', limits: Partial<TrafficLimits> = {}) {
  const work = createTestScores({}, limits)
  const gate = Promise.withResolvers<void>()
  const validated: string[] = []
  const arrivalTimesMs: number[] = []
  const results: string[] = []
  const validator = {
    maxBytes: 10,
    encoding: PriceMessage,
    async validate(
      data: Uint8Array,
      { peerId }: { readonly peerId: string },
      receivedAt: Instant,
    ): Promise<ValidationResult> {
      validated.push(peerId)
      arrivalTimesMs.push(receivedAt.monoMs)
      await gate.promise
      return data.at(-1) === 0 ? accept : reject('high-s')
    },
  }
  const inbox = new Inbox(
    { ...work, incompatiblePeers: { recordValidation: () => undefined } },
    { topic: silentTopic, label, validator },
  )
  return {
    ...work,
    inbox,
    validated,
    arrivalTimesMs,
    results,
    release: () => gate.resolve(),
    async send(from: string, byte = 0) {
      // These bytes are the version and an unknown field.
      const result = await inbox.receive(Uint8Array.of(1 << 3, WIRE_VERSION, 15 << 3, byte), from)
      results.push(`${from}: ${'code' in result ? result.code : 'new'}`)
    },
  }
}

describe('messages waiting for validation', () => {
  it("are validated in round-robin order, with one turn for each signer's peer and one for all unknown peers together", async () => {
    const node = createBlocked()
    node.signerPeers.add('known')
    const sent = ['one', 'two', 'three', 'known', 'known'].map((from) => node.send(from))
    node.release()
    await Promise.all(sent)
    assert.deepEqual(node.validated, ['one', 'two', 'known', 'three', 'known'])
  })

  it('are dropped when the queue is full, starting with the peers that sent most', async () => {
    const node = createBlocked()
    node.signerPeers.add('known')
    const sent = Array.from({ length: MAX_QUEUED_MESSAGES + 1 }, (_, index) => node.send(`peer ${index}`))
    sent.push(node.send('known'))
    await node.clock.settle()
    assert.deepEqual(node.results, [`peer ${MAX_QUEUED_MESSAGES}: overload`])
    node.release()
    await Promise.all(sent)
    assert.ok(node.results.includes('known: new'))
  })

  it('are queued per peer on the status topic, also for unknown peers', async () => {
    const node = createBlocked('status', { messages: { capacity: 10, refillPerSecond: 0.001 } })
    const sent = ['busy', 'busy', 'busy', 'newcomer', ...Array.from({ length: 20 }, (_, index) => `${index}`)].map(
      (from) => node.send(from),
    )
    node.release()
    await Promise.all(sent)
    assert.deepEqual(node.validated.slice(0, 3), ['busy', 'busy', 'newcomer'])
    assert.equal(node.validated.length, sent.length, 'unknown peers have no common limit')
  })

  it('are dropped when their sender is banned in the meantime', async () => {
    const node = createBlocked()
    const sent = [node.send('liar', 1), node.send('liar'), node.send('other')]
    for (let i = 0; i < 5; i++) node.scores.penalize('liar', { code: 'high-s', severity: 'grave' })
    node.release()
    await Promise.all(sent)
    assert.deepEqual(node.results, ['liar: high-s', 'liar: flood', 'other: new'])
  })
})

describe('a topic with an inbox', () => {
  it('receives the validation result, and republishes a message with a non-canonical encoding in canonical form', async () => {
    const work = createTestInbox()
    const published: Uint8Array[] = []
    let receive: ((data: Uint8Array, from: string) => Promise<ValidationResult>) | undefined
    const inbox = work.openInbox({
      ...silentTopic,
      start: (validate) => (receive = validate),
      publish: (data) => Promise.resolve(published.push(data)),
    })
    inbox.start()
    const usual = encodeMessage([attestFake(statement(), alice)])
    const group = Uint8Array.of(0x7b, 0x7c)
    assert.equal((await receive?.(Uint8Array.of(...usual, ...group), 'peer'))?.kind, 'ignore')
    assert.deepEqual(
      published.map((data) => Buffer.from(data)),
      [Buffer.from(usual)],
    )
    assert.equal((await receive?.(usual, 'peer'))?.kind, 'ignore')
    const next = encodeMessage([attestFake(statement({ pair: 'BTC-USD' }), alice)])
    assert.equal((await receive?.(next, 'peer'))?.kind, 'accept')
    assert.equal((await receive?.(usual.slice(1), 'peer'))?.kind, 'reject')
    for (let i = 0; i < 6; i++) work.scores.penalize('peer', { code: 'high-s', severity: 'grave' })
    assert.deepEqual(await receive?.(next, 'peer'), ignore('flood'))
  })
})

describe('the arrival time of a message', () => {
  it('does not include the time that it waits in the queue', async () => {
    const node = createBlocked('status')
    const arrivedAtMs = node.clock.now().monoMs
    const sending = [node.send('first'), node.send('second')]
    await node.clock.advance(13_000)
    node.release()
    await Promise.all(sending)
    assert.deepEqual(node.arrivalTimesMs, [arrivedAtMs, arrivedAtMs])
  })
})
