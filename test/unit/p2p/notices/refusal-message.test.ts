import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { RejectCode } from '../../../../src/core/gossip/validation-result.ts'
import { getTopicNames } from '../../../../src/core/gossip/topics.ts'
import { isErr } from '../../../../src/lib/result.ts'
import {
  MAX_REFUSALS_PER_MESSAGE,
  MAX_REFUSAL_MESSAGE_BYTES,
  RefusalMessage,
  type WireRefusal,
  encodeRefusalMessage,
  parseRefusal,
} from '../../../../src/p2p/notices/refusal-message.ts'
import { fromHex } from '../../../../src/protocol/hex.ts'
import { PRICE_LIMIT, type Price } from '../../../../src/protocol/price.ts'
import { REFUSAL_REASONS } from '../../../../src/protocol/refusal.ts'
import * as fc from '../../../helpers/fast-check.ts'
import { anyRefusal, createNoticeSigner, createRefusal } from '../../../helpers/p2p/signed-notices.ts'
import { alice, digest, price, statement } from '../../../helpers/protocol/statements.ts'

const signer = createNoticeSigner(alice)
const signed = signer.signRefusal(createRefusal())
const { network } = createRefusal()
const another = digest(statement({ price: price('3021.46') }))

const valid = createWireRefusal({})
const slotSigned = createWireRefusal({ reason: 'slot-signed', ownPrice: undefined, signedInstead: another })
const feedDown = createWireRefusal({ reason: 'feed-down', ownPrice: undefined })

/** The refusal in its wire format. */
function createWireRefusal(overrides: Parameters<typeof createRefusal>[0]): WireRefusal {
  const message = encodeRefusalMessage([{ ...signed, refusal: createRefusal(overrides) }], { network })
  return RefusalMessage.decode(message).refusals[0] ?? assert.fail('the message contains no refusal')
}

describe('parseRefusal: valid refusals', () => {
  it('decodes the encoded refusals and signatures in order', async () => {
    await fc.assert(
      fc.property(fc.array(anyRefusal, { maxLength: 4 }), (refusals) => {
        const message = encodeRefusalMessage(
          refusals.map((one) => ({ ...signed, refusal: { ...one, network } })),
          { network, attempt: 2 },
        )
        const decoded = RefusalMessage.decode(message)
        assert.deepEqual([decoded.version, decoded.network, decoded.attempt], [1, network, 2])
        assert.deepEqual(
          decoded.refusals.map((wire) => parseRefusal(wire, { network })),
          refusals.map((one) => ({ refusal: { ...one, network }, signature: signed.signature })),
        )
      }),
    )
  })

  it('keeps a message with the maximum number of refusals of maximum size within the size limit', () => {
    const longName = 'n'.repeat(64)
    const late = { network: longName, refusedAt: Number.MAX_SAFE_INTEGER }
    const longest = REFUSAL_REASONS.map((reason) =>
      createRefusal({
        ...late,
        reason,
        ownPrice: reason === 'deviation' ? ((PRICE_LIMIT - 1n) as Price) : undefined,
        signedInstead: reason === 'slot-signed' ? another : undefined,
      }),
    )
    for (const one of longest) {
      const refusals = Array.from({ length: MAX_REFUSALS_PER_MESSAGE }, () => ({ ...signed, refusal: one }))
      const message = encodeRefusalMessage(refusals, { network: longName, attempt: 2 ** 32 - 1 })
      assert.ok(message.length <= MAX_REFUSAL_MESSAGE_BYTES, `${message.length} bytes`)
      assert.equal(RefusalMessage.decode(message).refusals.length, MAX_REFUSALS_PER_MESSAGE)
    }
  })

  for (const reason of REFUSAL_REASONS) {
    it(`accepts the reason ${reason}`, () => {
      const wire = { deviation: valid, 'slot-signed': slotSigned }[reason as string] ?? { ...feedDown, reason }
      const shaped = parseRefusal(wire, { network })
      assert.ok('refusal' in shaped)
      assert.equal(shaped.refusal.reason, reason)
    })
  }
})

const tooLarge = fromHex(`0x${PRICE_LIMIT.toString(16)}`)
const highS = Uint8Array.from(valid.signature).fill(0x80, 32, 33)

const invalidCases: Readonly<Record<string, readonly [WireRefusal, RejectCode]>> = {
  'a statement of 31 bytes': [{ ...valid, statement: new Uint8Array(31) }, 'bad-statement'],
  'a statement of 33 bytes': [{ ...valid, statement: new Uint8Array(33) }, 'bad-statement'],
  'no reason': [{ ...feedDown, reason: '' }, 'bad-reason'],
  'a reason of 33 characters': [{ ...feedDown, reason: 'a'.repeat(33) }, 'bad-reason'],
  'a reason with a line break': [{ ...feedDown, reason: 'feed-down\n' }, 'bad-reason'],
  'a reason in capitals': [{ ...feedDown, reason: 'DISK' }, 'bad-reason'],
  'a time above 2^53 − 1': [{ ...valid, refusedAt: BigInt(Number.MAX_SAFE_INTEGER) + 1n }, 'bad-time'],
  'a signature of 66 bytes': [{ ...valid, signature: new Uint8Array(66) }, 'signature-length'],
  'a signature with s in the upper half': [{ ...valid, signature: highS }, 'high-s'],
  'a deviation without the price': [{ ...valid, ownPrice: new Uint8Array() }, 'bad-price'],
  'a price of zero': [{ ...valid, ownPrice: Uint8Array.of(0) }, 'bad-price'],
  'a price with a leading zero': [{ ...valid, ownPrice: Uint8Array.of(0, 1) }, 'bad-price'],
  'a price of 10^36': [{ ...valid, ownPrice: tooLarge }, 'bad-price'],
  'a price without deviation': [{ ...feedDown, ownPrice: Uint8Array.of(1) }, 'bad-price'],
  'a signed slot without the statement': [{ ...slotSigned, signedInstead: new Uint8Array() }, 'bad-reference'],
  'a signed statement of 31 bytes': [{ ...slotSigned, signedInstead: new Uint8Array(31) }, 'bad-reference'],
  'a signed statement that is the refused one': [
    { ...slotSigned, signedInstead: slotSigned.statement },
    'bad-reference',
  ],
  'a signed statement for another reason': [{ ...feedDown, signedInstead: fromHex(another) }, 'bad-reference'],
}

describe('parseRefusal: invalid refusals', () => {
  for (const [name, [wire, code]] of Object.entries(invalidCases)) {
    it(`returns ${code} for ${name}`, () => {
      assert.deepEqual(parseRefusal(wire, { network }), { error: code })
    })
  }

  it('returns the code of the first error', () => {
    const order = ['statement', 'reason', 'refusedAt', 'signature', 'ownPrice', 'signedInstead'] as const
    const allInvalid: WireRefusal = {
      statement: new Uint8Array(),
      reason: '',
      refusedAt: 2n ** 64n - 1n,
      signature: new Uint8Array(),
      ownPrice: Uint8Array.of(1),
      signedInstead: Uint8Array.of(1),
    }
    const codes = order.map((_, validCount) => {
      const rest = order.slice(validCount).map((key) => [key, allInvalid[key]])
      const shaped = parseRefusal({ ...feedDown, ...Object.fromEntries(rest) }, { network })
      return isErr(shaped) ? shaped.error : undefined
    })
    assert.deepEqual(codes, [
      'bad-statement',
      'bad-reason',
      'bad-time',
      'signature-length',
      'bad-price',
      'bad-reference',
    ])
  })
})

describe('parseRefusal: unknown reasons', () => {
  it('returns unknown instead of an error, without validating price and reference', () => {
    const later = { ...valid, reason: 'a-reason-of-later', ownPrice: Uint8Array.of(0), signedInstead: Uint8Array.of(1) }
    assert.deepEqual(parseRefusal(later, { network }), { unknown: 'reason' })
  })

  it('returns an error if the statement, time or signature is invalid', () => {
    const later = { ...valid, reason: 'later' }
    assert.deepEqual(parseRefusal({ ...later, statement: new Uint8Array() }, { network }), { error: 'bad-statement' })
    assert.deepEqual(parseRefusal({ ...later, refusedAt: 2n ** 53n }, { network }), { error: 'bad-time' })
    assert.deepEqual(parseRefusal({ ...later, signature: highS }, { network }), { error: 'high-s' })
  })
})

describe('the refusal topic', () => {
  it('is the price topic with the suffix /refusals', () => {
    assert.equal(getTopicNames('test-network').refusals, '/gossip-price/1/test-network/refusals')
  })
})
