import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readMessageVersion } from '../../../../src/core/gossip/header.ts'
import { MAX_SIGNATURES } from '../../../../src/protocol/network.ts'
import {
  MAX_DAYS_PER_PAGE,
  MAX_IDS_PER_REQUEST,
  MAX_LEAVES_PER_PAGE,
  MAX_PENDING_PER_PAGE,
  SYNC_PROTOCOL,
  type SyncResponse,
  type SyncRequest,
  decodeSyncResponse,
  decodeSyncRequest,
  encodeSyncResponse,
  encodeSyncRequest,
} from '../../../../src/p2p/sync/sync-messages.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import type { UtcDay, HistoryRange } from '../../../../src/protocol/history.ts'
import type { Round, StatementId } from '../../../../src/protocol/statement.ts'
import { loadReferenceType } from '../../../helpers/p2p/message-schemas.ts'
import * as fc from '../../../helpers/fast-check.ts'
import { encodeUnusually } from '../../../helpers/core/unusual-encodings.ts'
import { seededRandom } from '../../../helpers/seeded-random.ts'

const plain = { noNullPrototype: true } as const
const arbitraryHex = (length: number) => fc.uint8Array({ minLength: length, maxLength: length }).map(toHex)
const id = arbitraryHex(32) as fc.Arbitrary<StatementId>
const address = arbitraryHex(20) as fc.Arbitrary<Address>
const day = fc.integer({ min: 0, max: 2 ** 32 - 1 }).map((number) => number as UtcDay)
const untilMs = fc.oneof(
  fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER }),
  fc.constantFrom(0, 2 ** 31, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER),
)
const round = untilMs as fc.Arbitrary<Round>
const range: fc.Arbitrary<HistoryRange> = fc.record({ fromDay: day, untilMs }, plain)
const optional = <T>(arbitrary: fc.Arbitrary<T>) => fc.option(arbitrary, { nil: undefined })
const kind = <const Kind extends string>(name: Kind) => fc.constant(name)

const anyRequest: fc.Arbitrary<SyncRequest> = fc.oneof(
  fc.record({ kind: kind('summary'), range: optional(range), mark: optional(arbitraryHex(16)) }, plain),
  fc.record({ kind: kind('pending'), after: optional(id), ownProposals: fc.boolean() }, plain),
  fc.record({ kind: kind('content'), ids: fc.array(id, { maxLength: MAX_IDS_PER_REQUEST }) }, plain),
  fc.record({ kind: kind('days'), range }, plain),
  fc.record({ kind: kind('leaves'), range, day, after: optional(id) }, plain),
  fc.record({ kind: kind('attestations'), ids: fc.array(id, { maxLength: MAX_IDS_PER_REQUEST }) }, plain),
  fc.record({ kind: kind('close'), round }, plain),
)
const anyResponse: fc.Arbitrary<SyncResponse> = fc.oneof(
  fc.record({ kind: kind('closed'), ids: fc.array(id, { maxLength: 5 }), signer: address, round }, plain),
  fc.record({ kind: kind('refused'), code: fc.string({ maxLength: 20 }) }, plain),
  fc
    .tuple(
      fc.record(
        {
          kind: kind('summary'),
          pending: arbitraryHex(32),
          shared: fc.boolean(),
          mark: optional(arbitraryHex(16)),
          time: optional(untilMs),
        },
        plain,
      ),
      optional(fc.record({ range, root: arbitraryHex(32) }, plain)),
    )
    .map(([summary, history]) => Object.assign(summary, { range: history?.range, root: history?.root })),
  fc.record(
    {
      kind: kind('pending'),
      entries: fc.array(fc.record({ id, signers: optional(fc.array(address, { maxLength: 5 })) }, plain), {
        maxLength: 5,
      }),
      more: fc.boolean(),
    },
    plain,
  ),
  fc.record(
    { kind: kind('statements'), messages: fc.array(fc.uint8Array({ maxLength: 300 }), { maxLength: 5 }) },
    plain,
  ),
  fc.record(
    {
      kind: kind('days'),
      days: fc.array(fc.record({ day, hash: arbitraryHex(32), leaves: day.map(Number) }, plain), { maxLength: 5 }),
      more: fc.boolean(),
    },
    plain,
  ),
  fc.record(
    {
      kind: kind('leaves'),
      leaves: fc.array(fc.record({ id, disputed: fc.boolean() }, plain), { maxLength: 5 }),
      more: fc.boolean(),
    },
    plain,
  ),
)

const NETWORK = { network: 'test-network' }
const decodeRequest = (bytes: Uint8Array): unknown => decodeSyncRequest(bytes, NETWORK)
const decodeResponse = (bytes: Uint8Array): unknown => decodeSyncResponse(bytes, NETWORK)
const codecs = [
  {
    name: 'a question',
    type: 'SyncQuestion',
    bytes: anyRequest.map((request) => encodeSyncRequest(request, NETWORK)),
    decode: decodeRequest,
  },
  {
    name: 'an answer',
    type: 'SyncAnswer',
    bytes: anyResponse.map((response) => encodeSyncResponse(response, NETWORK)),
    decode: decodeResponse,
  },
]

const createIds = (count: number) =>
  Array.from({ length: count }, (_, index) => `0x${index.toString(16).padStart(64, '0')}` as StatementId)

const encodeRequestFor = (count: number) => encodeSyncRequest({ kind: 'attestations', ids: createIds(count) }, NETWORK)

describe('sync messages', () => {
  it('round-trip requests through encoding and decoding', async () => {
    await fc.assert(
      fc.property(anyRequest, (request) => {
        assert.deepEqual(decodeRequest(encodeSyncRequest(request, NETWORK)), request)
      }),
    )
  })

  it('round-trip responses through encoding and decoding', async () => {
    await fc.assert(
      fc.property(anyResponse, (response) => {
        assert.deepEqual(decodeResponse(encodeSyncResponse(response, NETWORK)), response)
      }),
    )
  })

  for (const { name, type, bytes, decode } of codecs) {
    it(`are compatible with another implementation of the schema: ${name}`, async () => {
      const message = loadReferenceType(type)
      await fc.assert(
        fc.property(bytes, (written) => {
          const reencoded = message.encode(message.decode(written)).finish()
          assert.deepEqual(decode(new Uint8Array(reencoded)), decode(written))
        }),
      )
    })

    it(`can be decoded from any valid protobuf encoding: ${name}`, async () => {
      const message = loadReferenceType(type)
      await fc.assert(
        fc.property(bytes, fc.nat(), (written, seed) => {
          const random = seededRandom(seed)
          const value = message.toObject(message.decode(written), { longs: String })
          const unusual = encodeUnusually(message, value, (limit) => random.below(limit))
          assert.deepEqual(decode(unusual), decode(written))
          assert.equal(readMessageVersion(unusual), 1)
        }),
      )
    })

    it(`are decoded or rejected as malformed when truncated at any position: ${name}`, async () => {
      await fc.assert(
        fc.property(bytes, fc.nat(), (written, cut) => {
          assert.doesNotThrow(() => decode(written.subarray(0, cut % written.length)))
        }),
      )
    })

    it(`are decoded or rejected as malformed for arbitrary bytes: ${name}`, async () => {
      await fc.assert(fc.property(fc.uint8Array({ maxLength: 200 }), (any) => assert.doesNotThrow(() => decode(any))))
      await fc.assert(
        fc.property(bytes, fc.nat(), fc.nat({ max: 255 }), (written, position, byte) => {
          const modified = new Uint8Array(written)
          modified[position % modified.length] = byte
          assert.doesNotThrow(() => decode(modified))
        }),
      )
    })

    it(`start with the version: ${name}`, async () => {
      await fc.assert(fc.property(bytes, (written) => assert.equal(readMessageVersion(written), 1)))
    })
  }

  it('are decoded without a request or response when their type is unknown', () => {
    const unknown = Buffer.concat([Uint8Array.of(8, 1, 0x12, 12), Buffer.from(NETWORK.network), Uint8Array.of(0x7a, 0)])
    assert.equal(decodeRequest(unknown), 'unknown-kind')
    assert.equal(decodeResponse(unknown), 'unknown-kind')
  })

  const signers = Array.from({ length: MAX_SIGNATURES }, (_, index) => {
    return `0x${index.toString(16).padStart(40, '0')}` as Address
  })
  const whole: Readonly<Record<string, (count: number) => SyncResponse>> = {
    [`pending ${MAX_PENDING_PER_PAGE}`]: (count) => ({
      kind: 'pending',
      entries: createIds(count).map((one) => ({ id: one, signers })),
      more: true,
    }),
    [`days ${MAX_DAYS_PER_PAGE}`]: (count) => ({
      kind: 'days',
      days: createIds(count).map((hash, index) => ({ day: (2 ** 31 + index) as UtcDay, hash, leaves: 2 ** 31 })),
      more: true,
    }),
    [`leaves ${MAX_LEAVES_PER_PAGE}`]: (count) => ({
      kind: 'leaves',
      leaves: createIds(count).map((one) => ({ id: one, disputed: true })),
      more: true,
    }),
    [`statements ${MAX_IDS_PER_REQUEST}`]: (count) => ({
      kind: 'statements',
      messages: createIds(count).map(() => new Uint8Array(4_608)),
    }),
  }
  for (const [name, response] of Object.entries(whole)) {
    const limit = Number(name.split(' ')[1])

    it(`fit into a response at the maximum number of items, and are rejected above it: ${name}`, () => {
      const bytes = encodeSyncResponse(response(limit), NETWORK)
      assert.ok(bytes.length <= SYNC_PROTOCOL.responseLimit, `${bytes.length} bytes`)
      assert.deepEqual(decodeResponse(bytes), response(limit))
      assert.equal(decodeResponse(encodeSyncResponse(response(limit + 1), NETWORK)), 'malformed')
    })
  }

  it('fit into a request at the maximum number of ids, and are rejected above it', () => {
    assert.ok(encodeRequestFor(MAX_IDS_PER_REQUEST).length <= SYNC_PROTOCOL.requestLimit)
    assert.deepEqual(decodeRequest(encodeRequestFor(MAX_IDS_PER_REQUEST)), {
      kind: 'attestations',
      ids: createIds(MAX_IDS_PER_REQUEST),
    })
    assert.equal(decodeRequest(encodeRequestFor(MAX_IDS_PER_REQUEST + 1)), 'malformed')
  })
})
