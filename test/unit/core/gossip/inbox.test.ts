import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAX_QUEUED_MESSAGES } from '../../../../src/core/gossip/inbox.ts'
import { wasDroppedUnvalidated, reject } from '../../../../src/core/gossip/validation-result.ts'
import { MAX_PRICE_MESSAGE_BYTES, toWireAttestation } from '../../../../src/core/gossip/price-message.ts'
import { attestFake as attest } from '../../../helpers/core/test-engine.ts'
import {
  ALLOWED,
  type TestInbox,
  SIGNER_PEER,
  UNLISTED_SIGNER,
  createTestInbox,
  encodeMessage,
} from '../../../helpers/core/test-inbox.ts'
import { UNRECOVERABLE } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  price,
  statement,
} from '../../../helpers/protocol/statements.ts'

const eth = statement()
const btc = statement({ pair: 'BTC-USD', price: price('97000.01') })
const unknownPair = attest(statement({ pair: 'LTC-USD' }), alice)
const forged = { ...toWireAttestation(attest(btc, alice)), price: Uint8Array.of(1) }

describe('an accepted message', () => {
  it('is delivered without being re-emitted when it is new', async () => {
    const node = createTestInbox()
    assert.deepEqual(await node.receive(attest(eth, alice, bob)), { kind: 'accept' })
    assert.deepEqual(node.deliveries, [{ attestations: [attest(eth, alice, bob)], reemit: false }])
    assert.equal(
      node.counters.count('gp_messages_received_total', { topic: 'prices', verdict: 'accept', code: 'new' }),
      1,
    )
  })

  it('may contain known parts, and only its new parts are delivered', async () => {
    const node = createTestInbox()
    await node.receive(attest(eth, alice, bob))
    assert.deepEqual(await node.receive(attest(eth, alice, bob), attest(btc, alice)), { kind: 'accept' })
    assert.deepEqual(await node.receive(attest(eth, alice, bob, carol), attest(btc, alice)), { kind: 'accept' })
    assert.deepEqual(
      node.deliveries.map(({ attestations }) => attestations),
      [[attest(eth, alice, bob)], [attest(btc, alice)], [attest(eth, carol)]],
    )
  })

  it("may list the signatures that follow the proposer's in any order", async () => {
    const node = createTestInbox()
    const wire = toWireAttestation(attest(eth, alice, bob, carol, dave))
    const [first, ...others] = wire.signatures
    assert.ok(first)
    assert.deepEqual(await node.receive({ ...wire, signatures: [first, ...others.toReversed()] }), { kind: 'accept' })
    assert.equal(node.engine.pool.get(attest(eth).id)?.phase, 'quorum')
  })

  it('may have the maximum size', async () => {
    const node = createTestInbox()
    // Only a message with at least one new signature for every 8 KiB is forwarded.
    const shorter = encodeMessage([attest(eth, ...ALLOWED)])
    // Pad the message with an unknown field, whose key and length take 4 bytes.
    const paddingBytes = MAX_PRICE_MESSAGE_BYTES - shorter.length - 4
    const padding = Buffer.concat([
      Uint8Array.of(
        (15 << 3) | 2,
        (paddingBytes & 0x7f) | 0x80,
        ((paddingBytes >> 7) & 0x7f) | 0x80,
        paddingBytes >> 14,
      ),
      Buffer.alloc(paddingBytes),
    ])
    const longest = Buffer.concat([shorter, padding])
    assert.equal(longest.length, MAX_PRICE_MESSAGE_BYTES)
    assert.deepEqual(await node.inbox.receive(longest), { kind: 'accept' })
  })
})

describe('an ignored message', () => {
  it('has its valid and allowed parts delivered and re-emitted', async () => {
    const node = createTestInbox()
    const result = await node.receive(unknownPair, attest(eth, alice, UNLISTED_SIGNER, bob), attest(btc, alice))
    assert.deepEqual(result, { kind: 'ignore', code: 'unknown-pair' })
    assert.deepEqual(node.deliveries, [{ attestations: [attest(eth, alice, bob), attest(btc, alice)], reemit: true }])
  })

  it('is re-emitted unless its author has sent it to all peers of this node', async () => {
    for (const [sender, reachesAll, reemit] of [
      [alice, true, false],
      [alice, false, true],
      [bob, true, true],
    ] as const) {
      const node = createTestInbox({ getPeerSigners: () => [sender.address], reachesAllPeers: () => reachesAll })
      await node.receive(unknownPair, attest(eth, alice))
      assert.deepEqual(node.deliveries, [{ attestations: [attest(eth, alice)], reemit }])
    }
  })

  it('still has its other statements delivered if one statement is stale', async () => {
    const node = createTestInbox()
    const old = attest(statement({ observedAt: OBSERVED_AT - 2 * INTERVAL_MS }), alice)
    assert.deepEqual(await node.receive(attest(eth, alice), old), { kind: 'ignore', code: 'stale' })
    assert.deepEqual(node.deliveries, [{ attestations: [attest(eth, alice)], reemit: true }])
  })

  it('is not delivered if it has no new valid parts', async () => {
    const node = createTestInbox()
    await node.receive(attest(eth, alice))
    await node.receive(attest(eth, alice))
    assert.deepEqual(await node.receive(attest(eth, alice), unknownPair), { kind: 'ignore', code: 'unknown-pair' })
    assert.equal(node.deliveries.length, 1)
  })
})

describe('a rejected message', () => {
  it('is not delivered, regardless of the position of the invalid part', async () => {
    const node = createTestInbox()
    for (const parts of [
      [forged, attest(eth, alice)],
      [attest(eth, alice), forged],
    ]) {
      assert.deepEqual(await node.receive(...parts), reject('proposer-signature'))
    }
    assert.deepEqual(node.deliveries, [])
    assert.equal(node.engine.pool.countByPhase().collecting, 0)
  })

  it('causes no signature recovery if any part is malformed', async () => {
    const node = createTestInbox()
    const malformed = { ...toWireAttestation(attest(btc, alice)), round: 0n }
    const result = await node.receive(attest(eth, alice, bob, carol), unknownPair, malformed)
    assert.deepEqual(result, reject('bad-round'))
    assert.equal(node.curve.recoveries, 0)
  })

  it('causes no signature recovery after its first invalid signature', async () => {
    const node = createTestInbox()
    const wire = toWireAttestation(attest(eth, alice, bob, carol))
    const [first, ...others] = wire.signatures
    assert.ok(first)
    const result = await node.receive({ ...wire, signatures: [first, UNRECOVERABLE, ...others] })
    assert.deepEqual(result, reject('unrecoverable'))
    assert.equal(node.curve.recoveries, 2)
  })
})

describe('a signature', () => {
  it('is not recovered again when it is known', async () => {
    const node = createTestInbox()
    await node.receive(attest(eth, alice, bob, carol))
    assert.equal(node.curve.recoveries, 3)
    await node.receive(attest(eth, alice, bob, carol))
    assert.equal(node.curve.recoveries, 3)
    assert.deepEqual(await node.receive(attest(eth, alice, bob, carol, dave)), { kind: 'accept' })
    assert.equal(node.curve.recoveries, 4)
  })

  it('is invalid for another statement, even when it is known', async () => {
    const node = createTestInbox()
    await node.receive(attest(eth, alice))
    const { signatures } = toWireAttestation(attest(eth, alice))
    const result = await node.receive({ ...toWireAttestation(attest(btc, alice)), signatures })
    assert.deepEqual(result, reject('proposer-signature'))
  })

  it("from another signer is delivered when the proposer's signature differs from the known one", async () => {
    const node = createTestInbox()
    await node.receive(attest(eth, alice))
    const again = node.curve.signAgain(Buffer.from(attest(eth).id.slice(2), 'hex'), alice.privateKey.reveal())
    const [bobs = new Uint8Array()] = toWireAttestation(attest(eth, bob)).signatures
    const result = await node.receive({ ...toWireAttestation(attest(eth, alice)), signatures: [again, bobs] })
    assert.deepEqual(result, { kind: 'ignore', code: 'second-signature' })
    assert.deepEqual(node.deliveries.at(-1), { attestations: [attest(eth, bob)], reemit: true })
  })
})

describe('inbox queue', () => {
  it('validates messages one at a time, in order', async () => {
    const node = createTestInbox({ yieldToEventLoop: () => new Promise((resolve) => setImmediate(resolve)) })
    const results = await Promise.all([node.receive(attest(eth, alice)), node.receive(attest(eth, alice))])
    assert.deepEqual(results, [{ kind: 'accept' }, { kind: 'ignore', code: 'known' }])
    assert.equal(node.curve.recoveries, 1)
  })

  it('drops messages when it is full, and accepts messages again afterwards', async () => {
    let resume: (() => void) | undefined
    const held = new Promise<void>((resolve) => {
      resume = resolve
    })
    const node = createTestInbox({ yieldToEventLoop: () => held })
    const waiting = Array.from({ length: MAX_QUEUED_MESSAGES + 1 }, (_, attempt) =>
      node.inbox.receive(encodeMessage([attest(eth, alice)], { attempt })),
    )
    assert.deepEqual(await node.receive(attest(btc, alice)), { kind: 'ignore', code: 'overload' })
    resume?.()
    const results = await Promise.all(waiting)
    assert.equal(results.filter(({ kind }) => kind === 'accept').length, 1)
    assert.deepEqual(await node.receive(attest(btc, alice)), { kind: 'accept' })
  })
})

function throwTypeError(): never {
  throw new TypeError('x is not a function')
}

const brokenPool = {
  get: throwTypeError,
  findNotAddedReason: throwTypeError,
  countInSlot: throwTypeError,
  isContested: throwTypeError,
  acceptsSigner: throwTypeError,
}

describe('an internal error', () => {
  const failures = [
    { where: 'deliver', components: { deliver: throwTypeError } },
    { where: 'pool', components: { pool: brokenPool } },
    {
      where: 'yieldToEventLoop',
      components: { yieldToEventLoop: () => Promise.reject(new TypeError('x is not a function')) },
    },
  ]

  for (const { where, components } of failures) {
    it(`in ${where} is logged without penalizing the peer, and the next message is validated`, async () => {
      const node = createTestInbox(components)
      assert.deepEqual(await node.receive(attest(eth, alice)), { kind: 'ignore', code: 'internal-error' })
      const [line, ...more] = node.logger.lines
      assert.deepEqual(more, [])
      assert.equal(line?.level, 'error')
      assert.ok(line.facts['error'] instanceof TypeError)
      assert.equal(
        node.counters.count('gp_messages_received_total', {
          topic: 'prices',
          verdict: 'ignore',
          code: 'internal-error',
        }),
        1,
      )
      assert.deepEqual(await node.receive(), reject('empty'))
    })
  }
})

describe('a message from a signer', () => {
  it('counts as authored by that signer if it has signed every statement in it', async () => {
    const node = createTestInbox({ getPeerSigners: (peerId) => (peerId === SIGNER_PEER ? [alice.address] : []) })
    const fromAuthor = { kind: 'accept', fromAuthor: true }
    assert.deepEqual(await node.receive(attest(eth, alice)), fromAuthor)
    assert.deepEqual(await node.inbox.receive(encodeMessage([attest(eth, alice, bob)]), 'another'), { kind: 'accept' })
    const others = [
      statement({ pair: 'BTC-USD', proposer: bob.address }),
      statement({ proposer: bob.address }),
    ] as const
    assert.deepEqual(await node.receive(attest(others[0], bob, alice), attest(others[1], bob)), { kind: 'accept' })
  })
})

/** Creates a node that has already written the statement with three signatures. */
async function createSettledNode(components: Parameters<typeof createTestInbox>[0] = {}): Promise<TestInbox> {
  const node = createTestInbox(components)
  await node.receive(attest(eth, alice, bob, carol))
  node.engine.handle({ kind: 'outcome', id: attest(eth).id, outcome: { kind: 'written' } }, node.clock.now())
  return node
}

describe('a signature for a statement that was already written', () => {
  const rival = statement({ price: price('1') })

  it('is ignored without recovery when its slot has one statement', async () => {
    const node = await createSettledNode()
    assert.deepEqual(await node.receive(attest(eth, alice, dave)), { kind: 'ignore', code: 'settled' })
    assert.equal(node.curve.recoveries, 3)
  })

  it('is reported with the peer that sent it, unless the signature is known', async () => {
    const late: string[][] = []
    const node = await createSettledNode({ onLate: (id, peerId) => void late.push([id, peerId]) })
    await node.receive(attest(eth, alice, bob))
    assert.deepEqual(late, [])
    await node.receive(attest(eth, alice, dave))
    await node.clock.advance(2 * INTERVAL_MS)
    await node.receive(attest(eth, alice, dave))
    assert.deepEqual(late, [[attest(eth).id, SIGNER_PEER]])
  })

  it('is accepted once when its slot has two statements, as it may prove equivocation', async () => {
    const node = await createSettledNode()
    assert.deepEqual(await node.receive(attest(rival, alice, dave)), { kind: 'accept' })
    assert.deepEqual(await node.receive(attest(eth, alice, dave)), { kind: 'accept' })
    assert.equal(node.engine.pool.get(attest(eth).id)?.signatures.size, 3)
    assert.equal(node.engine.pool.get(attest(eth).id)?.setAside.size, 1)
    assert.deepEqual(await node.receive(attest(eth, alice, dave)), { kind: 'ignore', code: 'known' })
    assert.equal(node.curve.recoveries, 6)
  })
})

/** Creates a node that holds the statement with three signatures in phase closed, before its row is written. */
async function createClosedNode(): Promise<TestInbox> {
  const node = createTestInbox()
  await node.receive(attest(eth, alice, bob, carol))
  await node.clock.advance(30_000)
  node.engine.handle({ kind: 'tick' }, node.clock.now())
  return node
}

describe('a late signature in a contested slot', () => {
  const rival = statement({ price: price('1') })

  it('is accepted while the row is not yet written', async () => {
    const node = await createClosedNode()
    assert.deepEqual(await node.receive(attest(rival, alice)), { kind: 'accept' })
    assert.deepEqual(await node.receive(attest(eth, alice, dave)), { kind: 'accept' })
    assert.deepEqual([...(node.engine.pool.get(attest(eth).id)?.setAside.keys() ?? [])], [dave.address])
  })

  it('is ignored after the collect window', async () => {
    const node = await createClosedNode()
    await node.receive(attest(rival, alice))
    await node.clock.advance(2 * INTERVAL_MS)
    const { recoveries } = node.curve
    assert.deepEqual(await node.receive(attest(eth, alice, dave)), { kind: 'ignore', code: 'stale' })
    assert.equal(node.curve.recoveries, recoveries)
  })

  it('is stored once: another signature by the same signer is ignored as second-signature', async () => {
    const node = await createClosedNode()
    await node.receive(attest(rival, alice))
    await node.receive(attest(eth, alice, dave))
    const again = node.curve.signAgain(Buffer.from(attest(eth).id.slice(2), 'hex'), dave.privateKey.reveal())
    const [first = new Uint8Array()] = toWireAttestation(attest(eth, alice)).signatures
    const result = await node.receive({ ...toWireAttestation(attest(eth, alice)), signatures: [first, again] })
    assert.deepEqual(result, { kind: 'ignore', code: 'second-signature' })
  })
})

describe('statements of one slot', () => {
  it('are limited to two, also within one message', async () => {
    const node = createTestInbox()
    const rivals = ['1', '2', '3'].map((text) => attest(statement({ price: price(text) }), alice))
    assert.deepEqual(await node.receive(...rivals), { kind: 'ignore', code: 'slot-full' })
    assert.equal(node.curve.recoveries, 2)
    assert.equal(node.engine.pool.countInSlot(eth), 2)
  })
})

describe('statements of different slots', () => {
  it('are counted separately within a message', async () => {
    const node = createTestInbox()
    const others = ['1', '2'].map((text) => attest(statement({ price: price(text), proposer: bob.address }), bob))
    assert.deepEqual(await node.receive(attest(eth, alice), ...others, attest(btc, alice)), { kind: 'accept' })
    assert.equal(node.engine.pool.countByPhase().collecting, 4)
  })
})

describe('a signature from a signer that is not allowed', () => {
  it('is recovered only once', async () => {
    const node = createTestInbox()
    await node.receive(attest(eth, alice, UNLISTED_SIGNER))
    assert.equal(node.curve.recoveries, 2)
    await node.receive(attest(eth, alice, UNLISTED_SIGNER))
    assert.equal(node.curve.recoveries, 2)
  })

  it("counts only once towards its sender's limit of wasted signatures", async () => {
    const node = createTestInbox({}, { limits: { wastedSignatures: { capacity: 2, refillPerSecond: 0.001 } } })
    const wire = toWireAttestation(attest(eth, alice))
    const [first = new Uint8Array()] = wire.signatures
    const createUnknownSignature = (byte: number): Uint8Array =>
      Uint8Array.from(first, (original, index) => (index === 40 ? byte : original))
    for (const byte of [1, 2, 2, 2]) await node.receive({ ...wire, signatures: [first, createUnknownSignature(byte)] })
    assert.deepEqual(node.hungUp, [])
    await node.receive({ ...wire, signatures: [first, createUnknownSignature(3)] })
    assert.deepEqual(node.hungUp, [SIGNER_PEER])
    assert.deepEqual(await node.receive(attest(btc, alice)), { kind: 'ignore', code: 'flood' })
  })
})

/** Creates an inbox whose time budget lasts for this many signatures. */
function createInboxWithBudget(recoveries: number) {
  const budget = {
    recoveries,
    hasTime: () => budget.recoveries > 0,
    spend<T>(work: () => T): T {
      budget.recoveries -= 1
      return work()
    },
  }
  return { node: createTestInbox({ budget }), budget }
}

describe('a message that exceeds the validation time budget', () => {
  it('is delivered as far as it was validated, and validated again when another peer sends it', async () => {
    const { node, budget } = createInboxWithBudget(2)
    const both = encodeMessage([attest(eth, alice, bob, carol), attest(btc, alice)])
    const result = await node.inbox.receive(both, 'unknown peer')
    assert.deepEqual(result, { kind: 'ignore', code: 'budget' })
    assert.equal(wasDroppedUnvalidated(result), true)
    assert.equal(node.engine.pool.get(attest(eth).id)?.signatures.size, 2)
    budget.recoveries = Infinity
    assert.deepEqual(await node.inbox.receive(both), { kind: 'accept' })
    assert.equal(node.engine.pool.get(attest(eth).id)?.signatures.size, 3)
  })
})

describe('the result code when the validation time budget is exceeded', () => {
  it('is "budget" regardless of other problems, so that the message is validated again', async () => {
    const { node } = createInboxWithBudget(2)
    const [alices, unlisted, bobs] = [alice, UNLISTED_SIGNER, bob].map((signer) => {
      return toWireAttestation(attest(eth, signer)).signatures[0] ?? new Uint8Array()
    })
    assert.ok(alices && unlisted && bobs)
    const parts = { ...toWireAttestation(attest(eth, alice)), signatures: [alices, unlisted, bobs] }
    assert.deepEqual(await node.inbox.receive(encodeMessage([parts]), 'unknown peer'), {
      kind: 'ignore',
      code: 'budget',
    })
    const late = encodeMessage([unknownPair, attest(btc, alice)])
    assert.deepEqual(await node.inbox.receive(late, 'unknown peer'), { kind: 'ignore', code: 'budget' })
  })
})

describe('a queue of messages', () => {
  it('lets other tasks run, even if no signature is verified', async (t) => {
    const yieldToEventLoop = t.mock.fn(() => Promise.resolve())
    const node = createTestInbox({ yieldToEventLoop })
    await Promise.all([node.receive(unknownPair), node.receive(unknownPair), node.receive(unknownPair)])
    assert.equal(yieldToEventLoop.mock.callCount(), 2)
  })
})
