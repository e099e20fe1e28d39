import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ValidationResult } from '../../../../src/core/gossip/validation-result.ts'
import { MAX_PRICE_MESSAGE_BYTES, PriceMessage } from '../../../../src/core/gossip/price-message.ts'
import type { MessageType } from '../../../../src/lib/protobuf.ts'
import { RefusalMessage, encodeRefusalMessage } from '../../../../src/p2p/notices/refusal-message.ts'
import { StatusMessage, encodeStatusMessage } from '../../../../src/p2p/notices/status-message.ts'
import { loadReferenceType } from '../../../helpers/p2p/message-schemas.ts'
import { getCpuTimeMs } from '../../../helpers/cpu-time.ts'
import { attestFake as attest } from '../../../helpers/core/test-engine.ts'
import * as fc from '../../../helpers/fast-check.ts'
import { SIGNER_PEER, encodeMessage } from '../../../helpers/core/test-inbox.ts'
import {
  type TestNotices,
  REFUSED,
  createTestNotices,
  signRefusal,
  signStatus,
} from '../../../helpers/p2p/test-notices.ts'
import { encodeUnusually } from '../../../helpers/core/unusual-encodings.ts'
import { seededRandom } from '../../../helpers/seeded-random.ts'
import { alice, bob, carol, price, statement } from '../../../helpers/protocol/statements.ts'

interface Case {
  readonly type: string
  readonly encoding: Pick<MessageType<unknown>, 'decodeLeniently' | 'encode'>
  readonly valid: Uint8Array
  readonly receive: (node: TestNotices, data: Uint8Array) => Promise<ValidationResult>
  /** The state of a node that results from the message. */
  readonly getState: (node: TestNotices) => unknown
}

const CASES: Readonly<Record<string, Case>> = {
  prices: {
    type: 'PriceMessage',
    encoding: PriceMessage,
    valid: encodeMessage([attest(statement(), alice, bob), attest(statement({ pair: 'BTC-USD' }), carol)].slice(0, 1), {
      attempt: 3,
    }),
    receive: ({ inbox }, data) => inbox.receive(data),
    getState: ({ deliveries }) => deliveries,
  },
  statuses: {
    type: 'StatusMessage',
    encoding: StatusMessage,
    valid: encodeStatusMessage(signStatus(alice)),
    receive: (node, data) => node.receiveStatus(data),
    getState: ({ directory }) => directory.getNodes().filter(({ listed }) => listed),
  },
  refusals: {
    type: 'RefusalMessage',
    encoding: RefusalMessage,
    valid: encodeRefusalMessage(
      [signRefusal(bob), signRefusal(carol, { reason: 'deviation', ownPrice: price('2900.5') })],
      { network: statement().network },
    ),
    receive: (node, data) => node.receiveRefusals(data),
    getState: ({ refused }) => refused,
  },
}

for (const [what, testCase] of Object.entries(CASES)) {
  const { encoding, valid, receive, getState } = testCase
  const type = loadReferenceType(testCase.type)
  const toFields = (data: Uint8Array): object => type.toObject(type.decode(Buffer.from(data)), { longs: String })

  describe(`${what} in a valid protobuf encoding that our nodes never produce`, () => {
    it('are decoded the same way as by another library, and processed like any other message', async () => {
      const plain = createTestNotices()
      await plain.receive(REFUSED)
      assert.deepEqual(await receive(plain, valid), { kind: 'accept' })
      let unusual = 0
      await fc.assert(
        fc.property(fc.nat({ max: 2 ** 31 }), async (seed) => {
          const random = seededRandom(seed)
          const data = encodeUnusually(type, toFields(valid) as Record<string, unknown>, (limit) => random.below(limit))
          assert.deepEqual(toFields(data), toFields(valid))
          assert.deepEqual(Buffer.from(encoding.encode(encoding.decodeLeniently(data).message)), Buffer.from(valid))

          const node = createTestNotices()
          await node.receive(REFUSED)
          const result = await receive(node, data)
          assert.deepEqual(getState(node), getState(plain))
          assert.equal(node.scores.isBanned(SIGNER_PEER), false)
          if (result.kind === 'accept') return
          unusual += 1
          assert.ok(result.kind === 'ignore' && result.code === 'encoding', `the result was ${JSON.stringify(result)}`)
          assert.deepEqual(Buffer.from(result.encoding?.copy ?? []), Buffer.from(valid))
        }),
        { numRuns: 100, seed: 1 },
      )
      assert.ok(unusual > 50, `only ${unusual} were unusual`)
    })

    it('are malformed when truncated inside a field', async () => {
      const withUnknownField = Buffer.concat([Buffer.from('db3e1801dc3e', 'hex'), valid])
      assert.equal((await receive(createTestNotices(), withUnknownField)).kind, 'ignore')
      const node = createTestNotices()
      for (const cut of [
        withUnknownField.subarray(0, 4),
        withUnknownField.subarray(0, -1),
        withUnknownField.subarray(1),
      ]) {
        assert.deepEqual(await receive(node, cut), { kind: 'reject', code: 'malformed', severity: 'grave' })
      }
    })
  })
}

const VALID = encodeMessage([attest(statement(), alice)])

function group(field: number): readonly number[] {
  return [(field << 3) | 3, (field << 3) | 4]
}

function createNestedGroups(depth: number): readonly number[] {
  return [...new Uint8Array(depth).fill((15 << 3) | 3), ...new Uint8Array(depth).fill((15 << 3) | 4)]
}

/** The validation code of a message with these bytes appended. */
async function validateWithSuffix(wire: Uint8Array, groups: readonly number[] | Uint8Array): Promise<string> {
  const result = await createTestNotices().inbox.receive(Uint8Array.from([...wire, ...groups]))
  return result.kind === 'accept' ? 'new' : result.code
}

describe('a price message with a protobuf group', () => {
  it('has the same validation code as without the group if it is invalid anyway', async () => {
    assert.equal(await validateWithSuffix(VALID, group(15)), 'encoding')
    assert.equal(await validateWithSuffix(encodeMessage([]), group(15)), 'malformed')
    assert.equal(await validateWithSuffix(VALID, group(15).slice(0, 1)), 'malformed')
    assert.equal(await validateWithSuffix(VALID, group(15).slice(1)), 'malformed')
    assert.equal(await validateWithSuffix(VALID, [(15 << 3) | 3, (14 << 3) | 4]), 'malformed')
    assert.equal(
      await validateWithSuffix(encodeMessage([attest(statement(), alice)], { version: 2 }), group(15)),
      'version',
    )
  })

  it('is validated quickly for any depth and number of groups', async () => {
    const room = MAX_PRICE_MESSAGE_BYTES - VALID.length
    const startedMs = getCpuTimeMs()
    assert.equal(await validateWithSuffix(VALID, createNestedGroups(100)), 'encoding')
    assert.equal(await validateWithSuffix(VALID, createNestedGroups(101)), 'malformed')
    const many = Array.from({ length: Math.floor(room / 2) }, () => group(15)).flat()
    assert.equal(await validateWithSuffix(VALID, many), 'encoding')
    assert.equal(await validateWithSuffix(VALID, new Uint8Array(room).fill((15 << 3) | 3)), 'malformed')
    assert.ok(getCpuTimeMs() - startedMs < 2_000)
  })
})
