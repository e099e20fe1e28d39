import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readMessageVersion } from '../../../../src/core/gossip/header.ts'
import {
  MAX_ATTESTATIONS_PER_MESSAGE,
  MAX_PRICE_MESSAGE_BYTES,
  PriceMessage,
  type WireAttestation,
  type WireMessage,
} from '../../../../src/core/gossip/price-message.ts'
import { MAX_SIGNATURES } from '../../../../src/protocol/network.ts'
import { MalformedMessageError } from '../../../../src/lib/protobuf.ts'
import {
  MAX_REFUSALS_PER_MESSAGE,
  MAX_REFUSAL_MESSAGE_BYTES,
  RefusalMessage,
  type WireRefusal,
  type WireRefusalMessage,
} from '../../../../src/p2p/notices/refusal-message.ts'
import {
  MAX_STATUS_BYTES,
  StatusMessage,
  type WireConstants,
  type WireReport,
  type WireStatus,
} from '../../../../src/p2p/notices/status-message.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import { MAX_PAIRS } from '../../../../src/protocol/network.ts'
import { MAX_REPORTED_PEERS, MAX_REPORTED_SIGNERS } from '../../../../src/protocol/status.ts'
import { loadReferenceType, readSchema } from '../../../helpers/p2p/message-schemas.ts'
import { getCpuTimeMs } from '../../../helpers/cpu-time.ts'
import * as fc from '../../../helpers/fast-check.ts'

const uint32 = fc.integer({ min: 0, max: 2 ** 32 - 1 })
const uint64 = fc.oneof(
  fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
  fc.bigInt({ min: 2n ** 53n - 3n, max: 2n ** 53n + 3n }),
  fc.constantFrom(0n, 2n ** 31n, 2n ** 32n - 1n, 2n ** 32n, 2n ** 63n, 2n ** 64n - 1n),
)
const text = fc.oneof(
  fc.string({ maxLength: 64 }),
  fc.string({ unit: 'binary', maxLength: 64 }),
  fc.constant('\uFEFFETH-USD'),
)
const arbitraryBytes = (maxLength: number) => fc.uint8Array({ maxLength })
const arbitraryHex = (maxLength: number) => arbitraryBytes(maxLength).map(toHex)
/** Numbers of a status; status-message.test.ts has larger ones. */
const whole = fc.oneof(
  fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }),
  fc.constantFrom(0, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 53),
)
const signedWhole = fc.oneof(
  whole,
  whole.map((number) => 0 - number),
)
const plain = { noNullPrototype: true } as const

const anyAttestation: fc.Arbitrary<WireAttestation> = fc.record(
  {
    pair: text,
    price: arbitraryBytes(16),
    round: uint64,
    observedAt: uint64,
    source: text,
    proposer: arbitraryBytes(20),
    signatures: fc.array(arbitraryBytes(65), { maxLength: 4 }),
  },
  plain,
)
const anyPrices: fc.Arbitrary<WireMessage> = fc.record(
  { version: uint32, network: text, attempt: uint32, attestations: fc.array(anyAttestation, { maxLength: 4 }) },
  plain,
)
const anyWireConstants: fc.Arbitrary<WireConstants> = fc.record(
  {
    pairs: fc.array(text, { maxLength: 6 }),
    source: text,
    intervalMs: whole,
    quietPeriodMs: whole,
    minimumSigners: uint32,
    maximumSigners: uint32,
    maxDeviation: uint64,
    signerCount: uint32,
    signersHash: arbitraryHex(40),
  },
  plain,
)
const anyWireReport: fc.Arbitrary<WireReport> = fc.record(
  {
    uptimeMs: whole,
    peers: fc.array(text, { maxLength: 6 }),
    clockKnown: fc.boolean(),
    clockOffsetMs: signedWhole,
    received: fc.array(
      fc.record({ signer: arbitraryHex(24) as fc.Arbitrary<Address>, statements: whole, signatures: whole }, plain),
      {
        maxLength: 4,
      },
    ),
    outbox: whole,
    lastCommittedAtMs: whole,
    historyRoot: arbitraryHex(40),
  },
  plain,
)
const anyWireStatus: fc.Arbitrary<WireStatus> = fc.record(
  {
    version: uint32,
    network: text,
    peerId: text,
    instance: arbitraryHex(20),
    sequence: whole,
    sentAt: whole,
    agent: text,
    constants: anyWireConstants,
    signature: arbitraryBytes(70),
    report: anyWireReport,
  },
  plain,
)
const anyWireRefusal: fc.Arbitrary<WireRefusal> = fc.record(
  {
    statement: arbitraryBytes(40),
    reason: text,
    ownPrice: arbitraryBytes(20),
    signedInstead: arbitraryBytes(40),
    refusedAt: uint64,
    signature: arbitraryBytes(70),
  },
  plain,
)
const anyWireRefusals: fc.Arbitrary<WireRefusalMessage> = fc.record(
  { version: uint32, network: text, attempt: uint32, refusals: fc.array(anyWireRefusal, { maxLength: 4 }) },
  plain,
)

const fullPrices: WireMessage = {
  version: 1,
  network: 'gossip-price',
  attempt: 3,
  attestations: [1, 2].map((number) => ({
    pair: 'ETH-USD',
    price: Uint8Array.of(163, 202, number),
    round: 2_990_000n,
    observedAt: 1_794_000_000_123n,
    source: 'coinbase',
    proposer: new Uint8Array(20).fill(number),
    signatures: [new Uint8Array(65).fill(4), new Uint8Array(65).fill(5)],
  })),
}
const fullStatus: WireStatus = {
  version: 1,
  network: 'gossip-price',
  peerId: '12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp',
  instance: toHex(new Uint8Array(16).fill(1)),
  sequence: 3,
  sentAt: 1_794_000_000_123,
  agent: 'gossip-price/0.1.0',
  constants: {
    pairs: ['BTC-USD', 'ETH-USD'],
    source: 'coinbase',
    intervalMs: 600_000,
    quietPeriodMs: 30_000,
    minimumSigners: 3,
    maximumSigners: 16,
    maxDeviation: 10_000_000n,
    signerCount: 4,
    signersHash: toHex(new Uint8Array(32).fill(2)),
  },
  signature: new Uint8Array(65).fill(3),
  report: {
    uptimeMs: 86_400_000,
    peers: ['12D3KooWone', '12D3KooWtwo'],
    clockKnown: true,
    clockOffsetMs: -12,
    received: [
      { signer: toHex(new Uint8Array(20).fill(6)) as Address, statements: 144, signatures: 432 },
      { signer: toHex(new Uint8Array(20).fill(7)) as Address, statements: 0, signatures: 7 },
    ],
    outbox: 1,
    lastCommittedAtMs: 1_793_999_400_000,
    historyRoot: toHex(new Uint8Array(32).fill(8)),
  },
}
const fullRefusals: WireRefusalMessage = {
  version: 1,
  network: 'gossip-price',
  attempt: 2,
  refusals: [1, 2].map((number) => ({
    statement: new Uint8Array(32).fill(number),
    reason: 'deviation',
    ownPrice: Uint8Array.of(163, 202, number),
    signedInstead: new Uint8Array(32).fill(4),
    refusedAt: 1_794_000_000_123n,
    signature: new Uint8Array(65).fill(5),
  })),
}

interface Codec<T> {
  readonly any: fc.Arbitrary<T>
  readonly full: T
  readonly encode: (message: T) => Uint8Array
  readonly decode: (data: Uint8Array) => T
  readonly limit: number
  /** The number of fields of the full message, without those of nested messages. */
  readonly fields: number
  /** The field number of a nested message, and those of a 64-bit integer and a text in it. */
  readonly inner: { readonly message: number; readonly uint64: number; readonly text: number }
  /** The byte fields of the message. */
  readonly kept: (message: T) => readonly Uint8Array[]
  /** The message with the names and types of the schema. @default as it is */
  readonly asInSchema?: (message: T) => unknown
  /** Its name in the schema. */
  readonly type: string
}

const prices: Codec<WireMessage> = {
  any: anyPrices,
  full: fullPrices,
  encode: PriceMessage.encode,
  decode: PriceMessage.decode,
  limit: MAX_PRICE_MESSAGE_BYTES,
  fields: 5,
  inner: { message: 4, uint64: 3, text: 1 },
  kept: ({ attestations }) =>
    attestations.flatMap(({ price, proposer, signatures }) => [price, proposer, ...signatures]),
  type: 'PriceMessage',
}
function statusAsInSchema({ instance, sequence, sentAt, constants, report, ...rest }: WireStatus): unknown {
  return {
    ...rest,
    instance: fromHex(instance),
    sequence: BigInt(sequence),
    sentAt: BigInt(sentAt),
    constants: {
      pairs: constants.pairs,
      source: constants.source,
      interval: BigInt(constants.intervalMs),
      quietPeriod: BigInt(constants.quietPeriodMs),
      minimum: constants.minimumSigners,
      maximum: constants.maximumSigners,
      deviation: constants.maxDeviation,
      signerCount: constants.signerCount,
      signers: fromHex(constants.signersHash),
    },
    report: {
      uptime: BigInt(report.uptimeMs),
      peers: report.peers,
      clockKnown: report.clockKnown,
      clockOffset: BigInt(report.clockOffsetMs),
      received: report.received.map(({ signer, statements, signatures }) => ({
        signer: fromHex(signer),
        statements: BigInt(statements),
        signatures: BigInt(signatures),
      })),
      outbox: BigInt(report.outbox),
      lastCommitted: BigInt(report.lastCommittedAtMs),
      historyRoot: fromHex(report.historyRoot),
    },
  }
}

const status: Codec<WireStatus> = {
  any: anyWireStatus,
  full: fullStatus,
  encode: StatusMessage.encode,
  decode: StatusMessage.decode,
  limit: MAX_STATUS_BYTES,
  fields: 10,
  inner: { message: 8, uint64: 3, text: 2 },
  kept: ({ signature }) => [signature],
  asInSchema: statusAsInSchema,
  type: 'StatusMessage',
}
const refusals: Codec<WireRefusalMessage> = {
  any: anyWireRefusals,
  full: fullRefusals,
  encode: RefusalMessage.encode,
  decode: RefusalMessage.decode,
  limit: MAX_REFUSAL_MESSAGE_BYTES,
  fields: 5,
  inner: { message: 4, uint64: 5, text: 2 },
  kept: (message) =>
    message.refusals.flatMap(({ statement, ownPrice, signedInstead, signature }) => [
      statement,
      ownPrice,
      signedInstead,
      signature,
    ]),
  type: 'RefusalMessage',
}

const group = (field: number): number => (field << 3) | 3
/** Decoding the longest message takes a few milliseconds; this limit detects quadratic or worse behaviour. */
const TIME_LIMIT_MS = 2_000

function testCodec<T>(name: string, codec: Codec<T>): void {
  const { any, full, encode, decode, limit, fields, inner, kept, type, asInSchema = (message) => message } = codec

  /** The message, or undefined when the bytes are malformed; any other exception fails the test. */
  function decodeIfValid(data: Uint8Array): T | undefined {
    try {
      return decode(data)
    } catch (error) {
      assert.ok(error instanceof MalformedMessageError, `threw ${String(error)}`)
      return undefined
    }
  }

  describe(`encoding of ${name}`, () => {
    it('is reversible, and starts with the version', async () => {
      await fc.assert(
        fc.property(any, (message) => {
          const data = encode(message)
          assert.deepEqual(decode(data), message)
          assert.equal(readMessageVersion(data), (message as { version?: number }).version)
        }),
        { numRuns: 100 },
      )
    })

    for (const [kind, copy] of [
      ['Uint8Array', (data: Uint8Array) => Uint8Array.from(data)],
      ['Buffer', (data: Uint8Array) => Buffer.from(data)],
    ] as const) {
      it(`creates a copy that shares no memory with the ${kind} it was decoded from`, () => {
        const data = copy(encode(full))
        const message = decode(data)
        data.fill(0)
        assert.deepEqual(message, full)
        for (const part of kept(message)) assert.equal(part.buffer.byteLength, part.byteLength)
      })
    }
  })

  describe(`decoding untrusted bytes as ${name}`, () => {
    it('returns a message or a malformed-message error for random bytes', async () => {
      await fc.assert(
        fc.property(arbitraryBytes(2_048), (data) => void decodeIfValid(data)),
        { numRuns: 200 },
      )
    })

    it('returns a message or a malformed-message error for modified messages', async () => {
      const data = encode(full)
      const edit = fc.record({
        at: fc.nat({ max: data.length }),
        deleteCount: fc.nat({ max: 3 }),
        inserted: arbitraryBytes(3),
      })
      await fc.assert(
        fc.property(fc.array(edit, { minLength: 1, maxLength: 6 }), (edits) => {
          const mutated = [...data]
          for (const { at, deleteCount, inserted } of edits) mutated.splice(at, deleteCount, ...inserted)
          decodeIfValid(Uint8Array.from(mutated))
        }),
        { numRuns: 500 },
      )
    })

    it('rejects a truncated message unless it ends after a complete field', () => {
      const data = encode(full)
      const cutBetweenFields = [...data.keys()].filter((end) => {
        const message = decodeIfValid(data.subarray(0, end))
        if (message !== undefined) assert.notDeepEqual(message, full)
        return message !== undefined
      })
      assert.equal(cutBetweenFields.length, fields)
    })

    const wrapInInnerMessage = (...data: readonly number[]) =>
      Uint8Array.of((inner.message << 3) | 2, data.length, ...data)
    const malformed: Readonly<Record<string, Uint8Array>> = {
      'nested groups': new Uint8Array(limit).fill(group(15)),
      'a group inside': wrapInInnerMessage(group(12), group(12) + 1),
      'an end-group tag without a start': Uint8Array.of(group(15) + 1),
      'field number 0': Uint8Array.of(0, 0),
      'field number 0 inside': wrapInInnerMessage(0, 0),
      'wire type 6': Uint8Array.of((15 << 3) | 6, 0),
      'wire type 7': Uint8Array.of((15 << 3) | 7, 0),
      'a length beyond the end': Uint8Array.of((15 << 3) | 2, 0xff, 0xff, 0xff, 0xff, 0x0f),
      'a string of 4 GB': Uint8Array.of((2 << 3) | 2, 0xff, 0xff, 0xff, 0xff, 0x0f, 65),
      'an unterminated varint': new Uint8Array(limit).fill(0xff),
      'an unterminated varint in an unknown field': new Uint8Array(limit).fill(0xff).fill(15 << 3, 0, 1),
      'a 64-bit number cut off after one byte': wrapInInnerMessage(inner.uint64 << 3, 0xff),
      'a 64-bit number cut off after four bytes': wrapInInnerMessage(inner.uint64 << 3, 0xff, 0xff, 0xff, 0xff),
      'a 64-bit number cut off after nine bytes': wrapInInnerMessage(
        inner.uint64 << 3,
        ...new Uint8Array(9).fill(0xff),
      ),
      'an overlong UTF-8 encoding': Uint8Array.of((2 << 3) | 2, 2, 0xc1, 0x85),
      'an unpaired surrogate': wrapInInnerMessage((inner.text << 3) | 2, 3, 0xed, 0xa0, 0x80),
    }

    for (const [what, data] of Object.entries(malformed)) {
      it(`rejects ${what}`, () => {
        const startedMs = getCpuTimeMs()
        assert.ok(decodeIfValid(data) === undefined, 'was decoded')
        assert.ok(getCpuTimeMs() - startedMs < TIME_LIMIT_MS)
      })
    }

    it('is fast for any number of small fields', () => {
      for (const field of [
        [15 << 3, 0],
        [(2 << 3) | 2, 0],
        [(15 << 3) | 2, 0],
      ].map((fieldBytes) => Uint8Array.from(fieldBytes))) {
        const startedMs = getCpuTimeMs()
        assert.ok(decodeIfValid(Buffer.alloc(limit, field)))
        assert.ok(getCpuTimeMs() - startedMs < TIME_LIMIT_MS)
      }
    })
  })

  describe(`another protobuf library with the schema of ${type}`, () => {
    const otherType = loadReferenceType(type)

    it('decodes our messages', async () => {
      await fc.assert(
        fc.property(any, (message) => {
          const read = otherType.toObject(otherType.decode(Buffer.from(encode(message))), {
            longs: String,
            defaults: true,
          })
          assert.deepEqual(
            read,
            toOtherLibrary(asInSchema(message), (value) => Buffer.from(value)),
          )
        }),
        { numRuns: 60 },
      )
    })

    it('encodes messages that we decode', async () => {
      await fc.assert(
        fc.property(any, (message) => {
          const data = otherType
            .encode(otherType.fromObject(toOtherLibrary(asInSchema(message), (value) => value) as object))
            .finish()
          assert.deepEqual(decode(data), message)
        }),
        { numRuns: 60 },
      )
    })

    it('may use additional fields of every wire type, which are skipped', () => {
      const later = readSchema(type).replaceAll(
        /^}$/gm,
        'uint64 a = 31; fixed64 b = 32; string c = 2047; fixed32 d = 33;\n}',
      )
      const laterType = loadReferenceType(type, later)
      const more = { a: '18446744073709551615', b: 1, c: 'text', d: 4_294_967_295 }
      const data = laterType
        .encode(
          laterType.fromObject(
            withMore(
              toOtherLibrary(asInSchema(full), (value) => value),
              more,
            ) as object,
          ),
        )
        .finish()
      assert.ok(data.length > encode(full).length + 60)
      assert.deepEqual(decode(data), full)
    })
  })
}

/** A message in the representation of the other library: 64-bit integers as text, and its own class for bytes. */
function toOtherLibrary(value: unknown, convertBytes: (value: Uint8Array) => Uint8Array): unknown {
  if (typeof value === 'bigint') return value.toString()
  if (value instanceof Uint8Array) return convertBytes(value)
  if (Array.isArray(value)) return value.map((one) => toOtherLibrary(one, convertBytes))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, one]) => [key, toOtherLibrary(one, convertBytes)]))
}

/** The message and every nested message with additional fields. */
function withMore(value: unknown, more: object): unknown {
  if (Array.isArray(value)) return value.map((one) => withMore(one, more))
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value
  const fields = Object.entries(value).map(([key, one]) => [key, withMore(one, more)])
  return { ...(Object.fromEntries(fields) as object), ...more }
}

testCodec('prices', prices)
testCodec('status', status)
testCodec('refusals', refusals)

function withPairs(count: number): WireStatus {
  const pairs = Array.from({ length: count }, () => 'A-B')
  return { ...fullStatus, constants: { ...fullStatus.constants, pairs } }
}

describe('message limits', () => {
  it('restrict the number of attestations, and of signatures in each', () => {
    const none = new Uint8Array()
    const empty = { pair: '', price: none, round: 0n, observedAt: 0n, source: '', proposer: none, signatures: [] }
    const withAttestations = (count: number) => Array.from({ length: count }, () => empty)
    const withSignatures = (count: number) => [
      { ...empty, signatures: Array.from({ length: count }, () => new Uint8Array(65)) },
    ]
    for (const [limit, create] of [
      [MAX_ATTESTATIONS_PER_MESSAGE, withAttestations],
      [MAX_SIGNATURES, withSignatures],
    ] as const) {
      const most = { ...fullPrices, attestations: create(limit) }
      assert.deepEqual(PriceMessage.decode(PriceMessage.encode(most)), most)
      const more = PriceMessage.encode({ ...fullPrices, attestations: create(limit + 1) })
      assert.throws(() => PriceMessage.decode(more), MalformedMessageError)
    }
    const many = new Uint8Array(MAX_PRICE_MESSAGE_BYTES).fill((4 << 3) | 2).map((byte, index) => (index % 2 ? 0 : byte))
    assert.throws(() => PriceMessage.decode(many), MalformedMessageError)
  })

  it('restrict the number of pairs in a status', () => {
    assert.deepEqual(StatusMessage.decode(StatusMessage.encode(withPairs(MAX_PAIRS))), withPairs(MAX_PAIRS))
    assert.throws(() => StatusMessage.decode(StatusMessage.encode(withPairs(MAX_PAIRS + 1))), MalformedMessageError)
  })

  it('restrict the number of peers and counted signers in a status', () => {
    const withReport = (report: Partial<WireReport>) => ({ ...fullStatus, report: { ...fullStatus.report, ...report } })
    const [counted] = fullStatus.report.received
    assert.ok(counted)
    for (const [key, limit, one] of [
      ['peers', MAX_REPORTED_PEERS, 'Qm'],
      ['received', MAX_REPORTED_SIGNERS, counted],
    ] as const) {
      const withSo = (count: number) => withReport({ [key]: Array.from({ length: count }, () => one) })
      assert.deepEqual(StatusMessage.decode(StatusMessage.encode(withSo(limit))), withSo(limit))
      assert.throws(() => StatusMessage.decode(StatusMessage.encode(withSo(limit + 1))), MalformedMessageError)
    }
  })

  it('reject a bool that is neither 0 nor 1', () => {
    const data = StatusMessage.encode(fullStatus)
    // clock_known, followed by clock_offset.
    const at = Buffer.from(data).indexOf(Uint8Array.of(3 << 3, 1, 4 << 3, 23))
    assert.ok(at > 0)
    assert.throws(() => StatusMessage.decode(Uint8Array.from(data).fill(2, at + 1, at + 2)), MalformedMessageError)
  })

  it('restrict the number of refusals', () => {
    const [one] = fullRefusals.refusals
    assert.ok(one)
    const withRefusals = (count: number) => ({ ...fullRefusals, refusals: Array.from({ length: count }, () => one) })
    const most = withRefusals(MAX_REFUSALS_PER_MESSAGE)
    assert.deepEqual(RefusalMessage.decode(RefusalMessage.encode(most)), most)
    const more = RefusalMessage.encode(withRefusals(MAX_REFUSALS_PER_MESSAGE + 1))
    assert.throws(() => RefusalMessage.decode(more), MalformedMessageError)
  })
})
