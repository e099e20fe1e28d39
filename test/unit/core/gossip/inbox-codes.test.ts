import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAX_QUEUED_MESSAGES } from '../../../../src/core/gossip/inbox.ts'
import {
  IGNORE_CODES,
  type IgnoreCode,
  REJECT_SEVERITIES,
  type RejectCode,
  type ValidationResult,
  ignore,
  wasDroppedUnvalidated,
  reject,
} from '../../../../src/core/gossip/validation-result.ts'
import {
  MAX_ATTESTATIONS_PER_MESSAGE,
  MAX_PRICE_MESSAGE_BYTES,
  type WireAttestation,
  toWireAttestation,
} from '../../../../src/core/gossip/price-message.ts'
import { MAX_SIGNATURES } from '../../../../src/protocol/network.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import type { Attestation, PriceStatement } from '../../../../src/protocol/statement.ts'
import { attestFake as attest } from '../../../helpers/core/test-engine.ts'
import {
  ALLOWED,
  type TestInbox,
  type InboxOptions,
  UNLISTED_SIGNER,
  createTestInbox,
  encodeMessage,
  pad,
} from '../../../helpers/core/test-inbox.ts'
import { UNRECOVERABLE } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { NOTICE_CASES, VALID_REFUSALS, VALID_STATUS } from '../../../helpers/p2p/notice-cases.ts'
import { REFUSED, createTestNotices } from '../../../helpers/p2p/test-notices.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  digest,
  price,
  statement,
} from '../../../helpers/protocol/statements.ts'

interface Case {
  readonly name: string
  readonly bytes: Uint8Array | ((node: TestInbox) => Uint8Array)
  readonly options?: InboxOptions
  /** The sender; a known peer of a signer if undefined. */
  readonly from?: string
  /** Runs before the message is received. */
  readonly before?: (node: TestInbox) => Promise<unknown> | void
  /** How many signatures may be recovered for the message: 0 when a cheaper check rejects it. */
  readonly recoveries?: number
  /** Whether valid parts of the message are delivered. */
  readonly delivers?: boolean
}

const valid = attest(statement(), alice, bob)

/** Encodes one attestation with changed wire fields. */
function encodeAltered(changes: Partial<WireAttestation>): Uint8Array {
  return encodeMessage([{ ...toWireAttestation(valid), ...changes }])
}

/** Encodes the valid attestation with an additional signature, in which the given bytes are changed. */
function withSignature(changes: Readonly<Record<number, number>>): Uint8Array {
  const { signatures } = toWireAttestation(attest(statement(), carol))
  const signature = Uint8Array.from(signatures[0] ?? [])
  for (const [index, byte] of Object.entries(changes)) signature[Number(index)] = byte
  return encodeAltered({ signatures: [...toWireAttestation(valid).signatures, signature] })
}

function encodeWithSignaturePart(part: 'r' | 's', hex: `0x${string}`): Uint8Array {
  const bytes = fromHex(hex)
  return withSignature(Object.fromEntries([...bytes].map((byte, index) => [index + (part === 'r' ? 0 : 32), byte])))
}

function signAgain({ curve }: TestInbox, signed: PriceStatement, { privateKey }: typeof alice): Uint8Array {
  return curve.signAgain(fromHex(digest(signed)), privateKey.reveal())
}

const quorum = attest(statement(), alice, bob, carol)
const withDave = encodeMessage([attest(statement(), alice, dave)])

const ZERO = `0x${'00'.repeat(32)}` as const
const ORDER = '0xfffffffffffffffffffffffffffffffebaaedce6af48a03bbfd25e8cd0364141'
const HALF_ORDER_AND_ONE = '0x7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a1'

/** Cases for the prices topic. */
const CASES: Readonly<Partial<Record<IgnoreCode | RejectCode, readonly Case[]>>> = {
  known: [
    { name: 'the same message again', before: (node) => node.receive(valid), bytes: encodeMessage([valid]) },
    {
      name: 'a known attestation with another attempt number',
      before: (node) => node.receive(valid),
      bytes: encodeMessage([valid], { attempt: 1 }),
    },
    {
      name: 'a subset of the known signatures',
      before: (node) => node.receive(quorum),
      bytes: encodeMessage([valid]),
    },
    {
      name: 'known signatures in another order, with the proposer first',
      before: (node) => node.receive(quorum),
      bytes: encodeMessage([{ ...toWireAttestation(quorum), signatures: shuffleSignatures(quorum) }]),
    },
    {
      name: 'a statement that is already written',
      async before(node) {
        await node.receive(quorum)
        node.engine.handle({ kind: 'outcome', id: quorum.id, outcome: { kind: 'written' } }, node.clock.now())
      },
      bytes: encodeMessage([quorum]),
    },
  ],
  version: [
    { name: 'a newer version', bytes: encodeMessage([valid], { version: 2 }) },
    { name: 'version 0', bytes: encodeMessage([valid], { version: 0 }) },
    {
      name: 'a newer version with more attestations than version 1 allows',
      bytes: encodeMessage(
        Array.from({ length: MAX_ATTESTATIONS_PER_MESSAGE + 1 }, () => valid),
        { version: 2 },
      ),
    },
    { name: 'a newer version and another network', bytes: encodeMessage([valid], { version: 2, network: 'another' }) },
  ],
  encoding: [
    {
      name: 'a protobuf group as unknown field',
      bytes: Uint8Array.from([...encodeMessage([valid]), 0x7b, 0x7c]),
      recoveries: 2,
      delivers: true,
    },
    {
      name: 'a varint of 6 bytes where 5 are sufficient',
      bytes: Uint8Array.from([...encodeMessage([valid]), 0x18, 0x80, 0x80, 0x80, 0x80, 0x80, 0x00]),
      recoveries: 2,
      delivers: true,
    },
    {
      name: 'a protobuf group and no new signature',
      before: (node) => node.receive(valid),
      bytes: Uint8Array.from([...encodeMessage([valid]), 0x7b, 0x7c]),
    },
  ],
  padded: [
    {
      name: 'more than 8 KiB for each new signature',
      bytes: pad(encodeMessage([valid]), 16_384),
      recoveries: 2,
      delivers: true,
    },
  ],
  'unknown-pair': [
    { name: 'a pair that is not configured', bytes: encodeMessage([attest(statement({ pair: 'LTC-USD' }), alice)]) },
  ],
  'unknown-source': [
    { name: 'a source that is not configured', bytes: encodeMessage([attest(statement({ source: 'kraken' }), alice)]) },
  ],
  stale: [
    {
      name: 'a round whose collect window has ended',
      before: ({ clock }) => clock.advance(2 * INTERVAL_MS),
      bytes: encodeMessage([valid]),
    },
    { name: 'an observation time in 1970', bytes: encodeMessage([attest(statement({ observedAt: 0 }), alice)]) },
  ],
  early: [
    {
      name: 'an observation time 10.001 s in the future',
      bytes: encodeMessage([attest(statement({ observedAt: OBSERVED_AT + 10_001 }), alice)]),
    },
    {
      name: 'the largest possible observation time',
      bytes: encodeMessage([attest(statement({ observedAt: Number.MAX_SAFE_INTEGER }), alice)]),
    },
  ],
  settled: [
    {
      name: 'an additional signature for a statement that is already written',
      async before(node) {
        await node.receive(quorum)
        node.engine.handle({ kind: 'outcome', id: quorum.id, outcome: { kind: 'written' } }, node.clock.now())
      },
      bytes: withDave,
    },
  ],
  late: [
    {
      name: 'an additional signature for a closed statement',
      async before(node) {
        await node.receive(quorum)
        await node.clock.advance(30_000)
        node.engine.handle({ kind: 'tick' }, node.clock.now())
      },
      bytes: withDave,
    },
  ],
  'slot-full': [
    {
      name: 'the third statement of a slot',
      async before(node) {
        await node.receive(valid, attest(statement({ price: price('1') }), alice))
      },
      bytes: encodeMessage([attest(statement({ price: price('2') }), alice)]),
    },
  ],
  'round-full': [
    {
      name: 'more signers than an open network accepts in a round',
      options: { open: true, settings: { signersPerRound: 2 } },
      before: (node) => node.receive(valid),
      bytes: encodeMessage([attest(statement(), alice, carol)]),
      recoveries: 1,
    },
  ],
  flood: [
    {
      name: 'more messages from one peer than the limit allows',
      options: { limits: { messages: { capacity: 1, refillPerSecond: 0.001 } } },
      before: (node) => node.receive(attest(statement({ pair: 'BTC-USD' }), alice)),
      bytes: encodeMessage([valid]),
    },
  ],
  budget: [
    {
      name: 'a peer on probation that has used up its time budget',
      from: 'unknown peer',
      before({ scores, protectedRoles, clock }) {
        protectedRoles.set('unknown peer', ['bootstrap address'])
        for (let count = 0; count < 5; count++) scores.penalize('unknown peer', { code: 'high-s', severity: 'grave' })
        scores.findProbationBudget('unknown peer')?.spend(() => clock.compute(60_000))
      },
      bytes: encodeMessage([valid]),
    },
  ],
  'signer-not-allowed': [
    {
      name: 'a proposer that is not allowed',
      bytes: encodeMessage([attest(statement({ proposer: UNLISTED_SIGNER.address }), UNLISTED_SIGNER, alice)]),
    },
    {
      name: 'a signer that is not allowed',
      bytes: encodeMessage([attest(statement(), alice, UNLISTED_SIGNER)]),
      recoveries: 2,
      delivers: true,
    },
    {
      name: 'a forged signature, from which an unknown address is recovered',
      bytes: withSignature({ 40: 0 }),
      recoveries: 3,
      delivers: true,
    },
  ],
  'second-signature': [
    {
      name: 'a different signature by the proposer',
      before: (node) => node.receive(valid),
      bytes: (node) => encodeAltered({ signatures: [signAgain(node, statement(), alice)] }),
      recoveries: 1,
    },
    {
      name: 'a different signature by a co-signer',
      before: (node) => node.receive(valid),
      bytes: (node) => {
        const [first = new Uint8Array()] = toWireAttestation(valid).signatures
        return encodeAltered({ signatures: [first, signAgain(node, statement(), bob)] })
      },
      recoveries: 1,
    },
  ],
  overload: [
    {
      name: 'more messages than the queue can hold',
      before({ inbox }) {
        for (let i = 0; i <= MAX_QUEUED_MESSAGES; i++) void inbox.receive(encodeMessage([], { attempt: i }))
      },
      bytes: encodeMessage([valid]),
    },
  ],
  'internal-error': [
    {
      name: 'an exception in this node',
      before({ engine }) {
        engine.pool.get = () => {
          throw new TypeError('x is not a function')
        }
      },
      bytes: encodeMessage([valid]),
    },
  ],

  oversize: [{ name: 'one byte more than the limit', bytes: new Uint8Array(MAX_PRICE_MESSAGE_BYTES + 1) }],
  malformed: [
    { name: 'random bytes', bytes: fromHex('0x8f3b02c7ffffffffffffffffff01') },
    { name: 'a truncated message', bytes: encodeMessage([valid]).slice(0, -1) },
    { name: 'a varint of 6 bytes where 5 are sufficient', bytes: fromHex('0x0801188080808080000801') },
    { name: 'a length of 6 bytes', bytes: fromHex('0x08011286808080800061626364656565656565') },
    {
      name: 'a length of 6 bytes in an unknown field',
      bytes: fromHex('0x0801fa0186808080800061626364656565656565'),
    },
    {
      name: 'more signatures than the wire format allows',
      bytes: encodeAltered({ signatures: createSignatures(MAX_SIGNATURES + 1) }),
    },
  ],
  'wrong-network': [{ name: 'the name of another network', bytes: encodeMessage([valid], { network: 'another' }) }],
  empty: [{ name: 'no attestations', bytes: encodeMessage([]) }],
  'bad-pair': [
    { name: 'an empty pair', bytes: encodeAltered({ pair: '' }) },
    { name: 'a pair in lower case', bytes: encodeAltered({ pair: 'eth-usd' }) },
    { name: 'a pair with a trailing line break', bytes: encodeAltered({ pair: 'ETH-USD\n' }) },
  ],
  'bad-price': [
    { name: 'an empty price', bytes: encodeAltered({ price: new Uint8Array() }) },
    { name: 'a price of 0', bytes: encodeAltered({ price: Uint8Array.of(0) }) },
    { name: 'a price with a leading zero byte', bytes: encodeAltered({ price: Uint8Array.of(0, 1) }) },
    { name: 'a price of 10^18', bytes: encodeAltered({ price: fromHex(`0x${(10n ** 36n).toString(16)}`) }) },
    { name: 'a price of 32 bytes', bytes: encodeAltered({ price: new Uint8Array(32).fill(0xff) }) },
  ],
  'bad-round': [
    {
      name: 'the round after that of the observation time',
      bytes: encodeAltered({ round: BigInt(statement().round) + 1n }),
    },
    { name: 'the largest possible round', bytes: encodeAltered({ round: 2n ** 64n - 1n }) },
  ],
  'bad-time': [{ name: 'an observation time of 2^53 ms', bytes: encodeAltered({ observedAt: 2n ** 53n }) }],
  'bad-source': [
    { name: 'an empty source', bytes: encodeAltered({ source: '' }) },
    { name: 'a source of 65 characters', bytes: encodeAltered({ source: 'x'.repeat(65) }) },
  ],
  'bad-proposer': [
    { name: 'an empty proposer', bytes: encodeAltered({ proposer: new Uint8Array() }) },
    { name: 'a proposer of 21 bytes', bytes: encodeAltered({ proposer: new Uint8Array(21) }) },
  ],
  'too-many-signatures': [
    { name: '17 signatures where 16 are allowed', bytes: encodeAltered({ signatures: createSignatures(17) }) },
  ],
  'signature-length': [
    { name: 'a signature of 64 bytes', bytes: encodeAltered({ signatures: [new Uint8Array(64).fill(1)] }) },
    { name: 'a signature of 66 bytes', bytes: encodeAltered({ signatures: [new Uint8Array(66).fill(1)] }) },
    { name: 'an empty signature', bytes: encodeAltered({ signatures: [new Uint8Array()] }) },
  ],
  'signature-v': [0, 1, 26, 29].map((v) => ({ name: `v ${v}`, bytes: withSignature({ 64: v }) })),
  'signature-range': [
    { name: 'r = 0', bytes: encodeWithSignaturePart('r', ZERO) },
    { name: 'r = n', bytes: encodeWithSignaturePart('r', ORDER) },
    { name: 's = 0', bytes: encodeWithSignaturePart('s', ZERO) },
    { name: 's = n', bytes: encodeWithSignaturePart('s', ORDER) },
  ],
  'high-s': [{ name: 's = floor(n / 2) + 1', bytes: encodeWithSignaturePart('s', HALF_ORDER_AND_ONE) }],
  unrecoverable: [
    {
      name: 'an r that is not on the curve',
      bytes: encodeAltered({ signatures: [...toWireAttestation(valid).signatures, UNRECOVERABLE] }),
      recoveries: 3,
    },
  ],
  'proposer-signature': [
    { name: 'no signatures', bytes: encodeAltered({ signatures: [] }) },
    { name: 'no signature of the proposer', bytes: encodeMessage([attest(statement(), bob, carol)]), recoveries: 1 },
    {
      name: 'the signature of the proposer is not the first',
      bytes: encodeAltered({ signatures: toWireAttestation(valid).signatures.toReversed() }),
      recoveries: 1,
    },
    {
      name: 'no signature of the proposer, which is already known',
      before: (node) => node.receive(valid),
      bytes: encodeMessage([attest(statement(), carol)]),
      recoveries: 1,
    },
    {
      name: 'another known signature instead of that of the proposer',
      before: (node) => node.receive(quorum),
      bytes: encodeMessage([attest(statement(), bob, dave)]),
    },
    {
      name: 'a proposer that differs from the signer',
      bytes: encodeAltered({ proposer: fromHex(carol.address) }),
      recoveries: 1,
    },
    {
      name: 'a price that differs from the signed one',
      bytes: encodeAltered({ price: Uint8Array.of(1) }),
      recoveries: 1,
    },
  ],
  'duplicate-statement': [
    {
      name: 'the same statement in two attestations',
      bytes: encodeMessage([valid, attest(statement(), alice, carol)]),
      recoveries: 2,
    },
  ],
  'duplicate-signer': [
    {
      name: 'the same signature twice',
      bytes: encodeAltered({ signatures: duplicate(toWireAttestation(valid).signatures) }),
    },
    {
      name: 'two different signatures by one signer',
      bytes: (node) => {
        const again = signAgain(node, statement(), bob)
        return encodeAltered({ signatures: [...toWireAttestation(valid).signatures, again] })
      },
      recoveries: 3,
    },
    {
      name: 'two different signatures by one signer, one of them known, and a new signature',
      before: (node) => node.receive(valid),
      bytes: (node) => {
        const { signatures } = toWireAttestation(attest(statement(), alice, bob, carol))
        return encodeAltered({ signatures: [...signatures, signAgain(node, statement(), bob)] })
      },
      recoveries: 2,
    },
  ],
}

/** Creates the given number of distinct, well-formed signatures that belong to no known signer. */
function createSignatures(count: number): Uint8Array[] {
  return Array.from({ length: count }, (_, index) => {
    const signature = new Uint8Array(65).fill(1)
    signature[5] = index
    signature[64] = 27
    return signature
  })
}

function duplicate<T>(items: readonly T[]): T[] {
  return [...items, ...items]
}

function shuffleSignatures(attestation: Attestation): Uint8Array[] {
  const [first, ...others] = toWireAttestation(attestation).signatures
  return first === undefined ? [] : [first, ...others.toReversed()]
}

const REJECT_CODES = Object.keys(REJECT_SEVERITIES) as readonly RejectCode[]
const CODES = [...IGNORE_CODES, ...REJECT_CODES]

const classifyCode = (code: IgnoreCode | RejectCode): 'ignore' | 'reject' =>
  REJECT_CODES.some((rejectCode) => rejectCode === code) ? 'reject' : 'ignore'

/** Returns a validation result without its severity. */
function omitSeverity(result: ValidationResult): unknown {
  return result.kind === 'accept' ? result : { kind: result.kind, code: result.code }
}

describe('validation result codes', () => {
  it('are all covered by the cases in this file', () => {
    const tested = new Set<string>(NOTICE_CASES.map(({ code }) => code))
    for (const [code, cases] of Object.entries(CASES)) if (cases.length > 0) tested.add(code)
    assert.deepEqual([...tested].toSorted(), CODES.toSorted())
  })

  for (const code of CODES) {
    describe(code, () => {
      const kind = classifyCode(code)

      for (const { name, bytes, before, options, from, recoveries = 0, delivers = false } of CASES[code] ?? []) {
        it(`returns ${kind} on the prices topic: ${name}`, async () => {
          const node = createTestInbox({}, options)
          await before?.(node)
          const recoveriesBefore = node.curve.recoveries
          const deliveriesBefore = node.deliveries.length
          const data = typeof bytes === 'function' ? bytes(node) : bytes
          assert.deepEqual(omitSeverity(await node.inbox.receive(data, from)), { kind, code })
          assert.equal(node.curve.recoveries - recoveriesBefore, recoveries, 'recoveries')
          assert.equal(node.deliveries.length > deliveriesBefore, delivers, 'whether valid parts were delivered')
          const labels = { topic: 'prices', verdict: kind, code }
          assert.ok(node.counters.count('gp_messages_received_total', labels) >= 1)
        })
      }

      for (const { topic, name, bytes, from, before, recoveries = 0 } of NOTICE_CASES.filter(
        (testCase) => testCase.code === code,
      )) {
        it(`returns ${kind} on the ${topic} topic: ${name}`, async () => {
          const node = createTestNotices()
          await before?.(node)
          const recoveriesBefore = node.curve.recoveries
          const refusedBefore = node.refused.length
          const result = topic === 'status' ? node.receiveStatus(bytes, from) : node.receiveRefusals(bytes, from)
          assert.deepEqual(omitSeverity(await result), { kind, code })
          assert.equal(node.curve.recoveries - recoveriesBefore, recoveries, 'recoveries')
          assert.equal(node.refused.length, refusedBefore)
          assert.ok(node.counters.count('gp_messages_received_total', { topic, verdict: kind, code }) >= 1)
        })
      }
    })
  }
})

describe('wasDroppedUnvalidated', () => {
  it('returns true only for messages that were dropped before validation and should be validated when another peer sends them', () => {
    const notValidated = [...IGNORE_CODES.map(ignore), ...REJECT_CODES.map(reject)].filter(wasDroppedUnvalidated)
    assert.deepEqual(notValidated.map(omitSeverity), [ignore('flood'), ignore('overload'), ignore('budget')])
    assert.equal(wasDroppedUnvalidated({ kind: 'accept' }), false)
  })
})

describe('the valid message used in these cases', () => {
  it('is accepted on the prices topic', async () => {
    const node = createTestInbox()
    assert.deepEqual(await node.receive(valid), { kind: 'accept' })
    assert.equal(ALLOWED.includes(UNLISTED_SIGNER), false)
  })

  it('is accepted on the status and refusals topics', async () => {
    const node = createTestNotices()
    await node.receive(REFUSED)
    assert.deepEqual(await node.receiveStatus(VALID_STATUS), { kind: 'accept' })
    assert.deepEqual(await node.receiveRefusals(VALID_REFUSALS), { kind: 'accept' })
  })
})
