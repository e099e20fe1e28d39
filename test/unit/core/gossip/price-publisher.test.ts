import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  MAX_ANNOUNCED_SIGNATURES,
  MAX_POSTPONEMENT_MS,
  PricePublisher,
} from '../../../../src/core/gossip/price-publisher.ts'
import {
  MAX_ATTESTATIONS_PER_MESSAGE,
  MAX_PRICE_MESSAGE_BYTES,
  PriceMessage,
  type WireMessage,
  toWireAttestation,
} from '../../../../src/core/gossip/price-message.ts'
import type { Phase } from '../../../../src/core/consensus/statement-state.ts'
import { MAX_SIGNATURES } from '../../../../src/protocol/network.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { PRICE_LIMIT, type Price } from '../../../../src/protocol/price.ts'
import type { Attestation, StatementId } from '../../../../src/protocol/statement.ts'
import { attestFake as attest } from '../../../helpers/core/test-engine.ts'
import * as fc from '../../../helpers/fast-check.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { alice, bob, carol, digest, round, statement, testSigners } from '../../../helpers/protocol/statements.ts'

const PUBLISH_DELAY_MS = 30
const LONGEST_NAME = 'n'.repeat(64)

function createPublisher({ network = statement().network } = {}) {
  const clock = new ManualClock()
  const counters = new RecordingCounters()
  const logger = new RecordingLogger()
  const held = new Map<StatementId, Attestation>()
  const sent: Uint8Array[] = []
  /** How many messages had been sent each time that rows were stored. */
  const sentBeforeStored: number[] = []
  let refusal: Error | undefined
  const topic = {
    publish(data: Uint8Array): Promise<number> {
      if (refusal !== undefined) return Promise.reject(refusal)
      sent.push(data)
      return Promise.resolve(1)
    },
  }
  const state: { isBusy: boolean; phase: Phase } = { isBusy: false, phase: 'collecting' }
  const get = (id: StatementId) => {
    const attestation = held.get(id)
    return attestation && { toAttestation: () => attestation, phase: state.phase }
  }
  const publisher = new PricePublisher(
    {
      topic,
      pool: { get },
      isBusy: () => state.isBusy,
      pendingRows: { flush: () => void sentBeforeStored.push(sent.length) },
      clock,
      counters,
      logger,
    },
    { network },
  )
  return {
    publisher,
    clock,
    counters,
    logger,
    held,
    state,
    topic,
    sent,
    sentBeforeStored,
    refuse(reason: Error | undefined) {
      refusal = reason
    },
    publish(attestation: Attestation, attempt = 0) {
      held.set(attestation.id, attestation)
      publisher.resend(attestation.id, attempt)
    },
    announce(attestation: Attestation, signer: Address) {
      held.set(attestation.id, attestation)
      publisher.announce(attestation.id, signer)
    },
    messages: (): WireMessage[] => sent.map(PriceMessage.decode),
    pairsSent: (): string[][] => sent.map((data) => PriceMessage.decode(data).attestations.map(({ pair }) => pair)),
  }
}

const attestPair = (pair: string) => attest(statement({ pair }), alice)

/** An attestation with the given number of dummy signatures; with `long`, every field has its maximum length. */
function createSizedAttestation(
  number: number,
  size: { readonly signatures: number; readonly long: boolean },
): Attestation {
  const short = statement({ pair: `P${number}-USD` })
  const long = statement({
    network: LONGEST_NAME,
    pair: `P${number}-`.padStart(17, 'X') + 'Y'.repeat(16),
    price: (PRICE_LIMIT - 1n) as Price,
    observedAt: Number.MAX_SAFE_INTEGER,
    round: round(Number.MAX_SAFE_INTEGER),
    source: 's'.repeat(64),
  })
  const one = size.long ? long : short
  const signers = Array.from({ length: size.signatures }, (_, index) =>
    index === 0 ? one.proposer : (`0x${index.toString(16).padStart(40, '0')}` as Address),
  )
  const signature = new Uint8Array(65).fill(0xff)
  return { id: digest(one), statement: one, signatures: new Map(signers.map((signer) => [signer, signature])) }
}

describe('PricePublisher: statements', () => {
  it("publishes a statement immediately with all known signatures, starting with the proposer's", async () => {
    const node = createPublisher()
    const attestation = attest(statement({ proposer: carol.address }), alice, bob, carol)
    node.publish(attestation)
    await node.clock.advance(0)
    assert.deepEqual(node.messages(), [
      { version: 1, network: 'test-network', attempt: 0, attestations: [toWireAttestation(attestation)] },
    ])
    const first = node.messages()[0]?.attestations[0]?.signatures[0]
    assert.deepEqual(first, attestation.signatures.get(carol.address))
  })

  it('stores pending rows first, so that any quorum that others learn of is on disk', async () => {
    const node = createPublisher()
    node.publish(attestPair('ETH-USD'))
    await node.clock.advance(0)
    assert.deepEqual([node.sentBeforeStored, node.sent.length], [[0], 1])
  })

  it('publishes the current state of a statement once when it is queued several times', async () => {
    const node = createPublisher()
    node.publish(attestPair('ETH-USD'))
    node.publish(attest(statement(), alice, bob))
    await node.clock.advance(0)
    assert.deepEqual(
      node.messages().map(({ attestations }) => attestations),
      [[toWireAttestation(attest(statement(), alice, bob))]],
    )
  })

  it('publishes nothing if the queued statement has been removed', async () => {
    const node = createPublisher()
    node.publish(attestPair('ETH-USD'))
    node.held.clear()
    await node.clock.advance(0)
    assert.deepEqual(node.sent, [])
  })
})

describe('PricePublisher: new signatures', () => {
  const signers = testSigners(MAX_ANNOUNCED_SIGNATURES + 1)

  it('announces a signature together with all others while there are few', async () => {
    const node = createPublisher()
    const attestation = attest(statement(), ...signers.slice(0, MAX_ANNOUNCED_SIGNATURES))
    node.announce(attestation, carol.address)
    await node.clock.advance(0)
    assert.deepEqual(node.messages()[0]?.attestations, [toWireAttestation(attestation)])
  })

  it("announces a signature with only the proposer's when there are many", async () => {
    const node = createPublisher()
    node.announce(attest(statement(), ...signers), carol.address)
    await node.clock.advance(0)
    assert.deepEqual(node.messages()[0]?.attestations, [toWireAttestation(attest(statement(), alice, carol))])
  })

  it('sends all signatures once if the statement is also due to be resent', async () => {
    const node = createPublisher()
    const attestation = attest(statement(), ...signers)
    node.announce(attestation, carol.address)
    node.publish(attestation, 1)
    await node.clock.advance(0)
    assert.deepEqual(
      node.messages().map(({ attestations }) => attestations),
      [[toWireAttestation(attestation)]],
    )
  })
})

describe('PricePublisher: on a busy node', () => {
  it('announces new signatures immediately, and sends the repeats in one message once the load is gone', async () => {
    const node = createPublisher()
    node.state.isBusy = true
    node.publish(attestPair('BTC-USD'), 1)
    node.announce(attestPair('ETH-USD'), alice.address)
    await node.clock.advance(3_000)
    node.publish(attestPair('LTC-USD'), 1)
    await node.clock.advance(3_000)
    assert.deepEqual(node.pairsSent(), [['ETH-USD']])
    node.state.isBusy = false
    await node.clock.advance(1_000)
    assert.deepEqual(node.pairsSent(), [['ETH-USD'], ['BTC-USD', 'LTC-USD']])
    assert.equal(node.clock.pending, 0)
  })

  it('drops a postponed repeat when the statement reaches its quorum', async () => {
    const node = createPublisher()
    node.state.isBusy = true
    node.publish(attestPair('ETH-USD'), 1)
    await node.clock.advance(3_000)
    Object.assign(node.state, { isBusy: false, phase: 'quorum' })
    await node.clock.advance(MAX_POSTPONEMENT_MS)
    assert.deepEqual(node.sent, [])
  })

  it('resends eventually even if the load never ends, and before it stops', async () => {
    const node = createPublisher()
    node.state.isBusy = true
    node.publish(attestPair('ETH-USD'), 1)
    await node.clock.advance(MAX_POSTPONEMENT_MS - 1)
    assert.deepEqual(node.sent, [])
    await node.clock.advance(1)
    node.publish(attestPair('BTC-USD'), 1)
    await node.publisher.flush()
    assert.deepEqual(node.pairsSent(), [['ETH-USD'], ['BTC-USD']])
  })
})

describe('PricePublisher: batching', () => {
  it('batches statements queued at the same time into one message, in order', async () => {
    const node = createPublisher()
    for (const pair of ['ETH-USD', 'BTC-USD', 'LTC-USD']) node.publish(attestPair(pair))
    await node.clock.advance(0)
    assert.deepEqual(node.pairsSent(), [['ETH-USD', 'BTC-USD', 'LTC-USD']])
  })

  it(`batches statements queued within ${PUBLISH_DELAY_MS} ms of the last message into the next message`, async () => {
    const node = createPublisher()
    node.publish(attestPair('ETH-USD'))
    await node.clock.advance(0)
    node.publish(attestPair('BTC-USD'))
    await node.clock.advance(PUBLISH_DELAY_MS - 1)
    node.publish(attestPair('LTC-USD'))
    assert.equal(node.sent.length, 1)
    await node.clock.advance(1)
    assert.deepEqual(node.pairsSent(), [['ETH-USD'], ['BTC-USD', 'LTC-USD']])
    await node.clock.advance(PUBLISH_DELAY_MS)
    node.publish(attestPair('ETH-USD'))
    await node.clock.advance(0)
    assert.equal(node.sent.length, 3)
  })

  it('leaves no pending timer', async () => {
    const node = createPublisher()
    node.publish(attestPair('ETH-USD'))
    await node.clock.advance(PUBLISH_DELAY_MS)
    assert.equal(node.clock.pending, 0)
  })
})

describe('PricePublisher: messages', () => {
  it(`puts at most ${MAX_ATTESTATIONS_PER_MESSAGE} attestations into a message`, async () => {
    const node = createPublisher()
    for (let i = 0; i <= MAX_ATTESTATIONS_PER_MESSAGE; i++)
      node.publish(createSizedAttestation(i, { signatures: 1, long: false }))
    await node.clock.advance(0)
    assert.deepEqual(
      node.messages().map(({ attestations }) => attestations.length),
      [MAX_ATTESTATIONS_PER_MESSAGE, 1],
    )
  })

  it('does not exceed the message size limit with fields and signature sets of maximum size', async () => {
    const node = createPublisher({ network: LONGEST_NAME })
    const count = 50
    for (let i = 0; i < count; i++)
      node.publish(createSizedAttestation(i, { signatures: MAX_SIGNATURES, long: true }), 2 ** 32 - 1)
    await node.clock.advance(0)
    for (const data of node.sent) assert.ok(data.length <= MAX_PRICE_MESSAGE_BYTES, `${data.length} bytes`)
    assert.equal(node.messages().flatMap(({ attestations }) => attestations).length, count)
    const minimum = Math.ceil(Buffer.concat(node.sent).length / MAX_PRICE_MESSAGE_BYTES)
    assert.ok(node.sent.length <= minimum + 1, `${node.sent.length} messages, at least ${minimum} are necessary`)
  })

  it('does not exceed the message size limit for any batch, and sends every statement once, in order', async () => {
    const size = fc.record({ signatures: fc.integer({ min: 1, max: MAX_SIGNATURES }), long: fc.boolean() })
    await fc.assert(
      fc.property(fc.array(size, { maxLength: 80 }), async (sizes) => {
        const node = createPublisher({ network: LONGEST_NAME })
        const gathered = sizes.map((one, index) => createSizedAttestation(index, one))
        for (const attestation of gathered) node.publish(attestation)
        await node.clock.advance(0)
        for (const data of node.sent) assert.ok(data.length <= MAX_PRICE_MESSAGE_BYTES, `${data.length} bytes`)
        assert.deepEqual(
          node.pairsSent().flat(),
          gathered.map(({ statement: { pair } }) => pair),
        )
      }),
      { numRuns: 40 },
    )
  })

  it('sets the highest attempt number of its statements so that repeated messages have different bytes', async () => {
    const node = createPublisher()
    const [eth, btc] = [attestPair('ETH-USD'), attestPair('BTC-USD')]
    for (const attempt of [0, 1, 2, 3]) {
      node.publish(eth, attempt)
      node.publish(btc, 0)
      node.publish(eth, 0)
      await node.clock.advance(PUBLISH_DELAY_MS)
    }
    assert.deepEqual(
      node.messages().map(({ attempt }) => attempt),
      [0, 1, 2, 3],
    )
    assert.equal(new Set(node.sent.map((data) => Buffer.from(data).toString('hex'))).size, 4)
  })

  it('sets the attempt number for each message separately', async () => {
    const node = createPublisher()
    for (let i = 0; i < MAX_ATTESTATIONS_PER_MESSAGE; i++)
      node.publish(createSizedAttestation(i, { signatures: 1, long: false }), 2)
    node.publish(attestPair('ETH-USD'), 1)
    await node.clock.advance(0)
    assert.deepEqual(
      node.messages().map(({ attempt }) => attempt),
      [2, 1],
    )
  })

  it('counts published messages, attestations and bytes', async () => {
    const node = createPublisher()
    for (let i = 0; i <= MAX_ATTESTATIONS_PER_MESSAGE; i++)
      node.publish(createSizedAttestation(i, { signatures: 1, long: false }))
    await node.clock.advance(0)
    assert.equal(node.counters.count('gp_messages_published_total'), 2)
    assert.equal(node.counters.count('gp_attestations_published_total'), MAX_ATTESTATIONS_PER_MESSAGE + 1)
    assert.equal(node.counters.count('gp_published_bytes_total'), Buffer.concat(node.sent).length)
  })
})

describe('PricePublisher.flush', () => {
  it('publishes queued statements immediately, and only once', async () => {
    const node = createPublisher()
    node.publish(attestPair('ETH-USD'))
    await node.clock.advance(0)
    node.publish(attestPair('BTC-USD'))
    await node.publisher.flush()
    assert.deepEqual(node.pairsSent(), [['ETH-USD'], ['BTC-USD']])
    assert.equal(node.clock.pending, 0)
    await node.publisher.flush()
    assert.equal(node.sent.length, 2)
  })

  it('resolves after all messages are published, including earlier pending ones', async () => {
    const node = createPublisher()
    const handOver: (() => void)[] = []
    node.topic.publish = () => new Promise((resolve) => handOver.push(() => resolve(1)))
    node.publish(attestPair('ETH-USD'))
    await node.clock.advance(0)
    node.publish(attestPair('BTC-USD'))
    let flushed = false
    const flushing = node.publisher.flush().finally(() => {
      flushed = true
    })
    const [first, second] = handOver
    second?.()
    await node.clock.settle()
    assert.equal(flushed, false)
    first?.()
    await flushing
  })
})

describe('PricePublisher: failures', () => {
  it('logs a warning when publishing fails and publishes the next message', async () => {
    const node = createPublisher()
    node.refuse(new Error('no peers'))
    node.publish(attestPair('ETH-USD'))
    await node.publisher.flush()
    assert.equal(node.logger.at('warn').length, 1)
    node.refuse(undefined)
    node.publish(attestPair('BTC-USD'))
    await node.publisher.flush()
    assert.deepEqual(node.pairsSent(), [['BTC-USD']])
  })
})
