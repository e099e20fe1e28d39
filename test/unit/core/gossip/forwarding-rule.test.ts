// A node forwards a message only if every honest node, whatever it already knows, would accept or ignore it without a penalty.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { toWireAttestation } from '../../../../src/core/gossip/price-message.ts'
import type { ValidateMessage } from '../../../../src/core/gossip/topics.ts'
import { encodeRefusalMessage } from '../../../../src/p2p/notices/refusal-message.ts'
import type { SignedRefusal } from '../../../../src/protocol/refusal.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { silentTopic } from '../../../helpers/core/silent-topic.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { SIGNER_PEER, createTestInbox, encodeMessage, pad } from '../../../helpers/core/test-inbox.ts'
import { REFUSED, createTestNotices, signRefusal } from '../../../helpers/p2p/test-notices.ts'
import { type TestSigner, alice, bob, carol, dave, price, statement } from '../../../helpers/protocol/statements.ts'

const PADDED = { kind: 'ignore', code: 'padded' }

function encodeRefusals(...refusals: SignedRefusal[]): Uint8Array {
  return encodeRefusalMessage(refusals, { network: statement().network })
}

describe('a message with a new item and altered copies of known ones', () => {
  it('is rejected if known price signatures are in the wrong order, whatever the node knows', async () => {
    const known = attestFake(statement(), alice, dave)
    const wire = toWireAttestation(known)
    const reordered = { ...wire, signatures: wire.signatures.toReversed() }
    const news = attestFake(statement({ proposer: dave.address }), dave)

    const forwarder = createTestInbox()
    await forwarder.receive(known)
    const newcomer = createTestInbox()

    for (const node of [forwarder, newcomer]) {
      const result = await node.receive(reordered, news)
      assert.deepEqual(result, { kind: 'reject', code: 'proposer-signature', severity: 'grave' })
    }
  })

  const deviation = { reason: 'deviation', ownPrice: price('3000') } as const
  const slotSigned = { reason: 'slot-signed', signedInstead: `0x${'11'.repeat(32)}` as StatementId } as const
  const alterations = [
    { original: {}, change: { refusedAt: 1 } },
    { original: {}, change: { reason: 'slot-contested' } },
    { original: deviation, change: { ownPrice: price('3001') } },
    { original: slotSigned, change: { signedInstead: `0x${'22'.repeat(32)}` as StatementId } },
  ] as const
  for (const { original, change } of alterations) {
    it(`is not forwarded if a refusal has a known signature but another ${Object.keys(change).join()}`, async () => {
      const forwarder = createTestNotices()
      await forwarder.receive(REFUSED)
      const known = signRefusal(dave, original)
      assert.equal((await forwarder.receiveRefusals(encodeRefusals(known))).kind, 'accept')

      const altered = { ...known, refusal: { ...known.refusal, ...change } }
      const result = await forwarder.receiveRefusals(encodeRefusals(signRefusal(bob), altered))
      assert.notEqual(result.kind, 'accept')
    })
  }

  it('is forwarded if the copies are exact', async () => {
    const forwarder = createTestNotices()
    await forwarder.receive(REFUSED)
    const known = signRefusal(dave)
    await forwarder.receiveRefusals(encodeRefusals(known))

    const prices = await forwarder.receive(REFUSED, attestFake(statement({ proposer: dave.address }), dave))
    const refusals = await forwarder.receiveRefusals(encodeRefusals(signRefusal(bob), known))
    assert.deepEqual([prices.kind, refusals.kind], ['accept', 'accept'])
  })
})

describe('a message that costs more tokens than it has new signatures', () => {
  it('is not forwarded on the prices topic, but its signatures are used and republished', async () => {
    const { inbox, deliveries } = createTestInbox()
    const proposal = attestFake(statement(), alice)

    assert.deepEqual(await inbox.receive(pad(encodeMessage([proposal]), 60_000)), PADDED)
    assert.deepEqual(deliveries, [{ attestations: [proposal], reemit: true }])
  })

  it('is not forwarded on the refusals topic, but its refusal is used', async () => {
    const node = createTestNotices()
    await node.receive(REFUSED)

    assert.deepEqual(await node.receiveRefusals(pad(encodeRefusals(signRefusal(dave)), 16_000)), PADDED)
    assert.equal(node.refused.length, 1)
  })

  it('does not count known signatures as new', async () => {
    const node = createTestInbox()
    await node.receive(attestFake(statement(), alice, bob))

    const grown = attestFake(statement(), alice, bob, carol)
    assert.deepEqual(await node.inbox.receive(pad(encodeMessage([grown]), 10_000)), PADDED)
  })

  it('leaves room for the unknown fields of later releases', async () => {
    const { inbox } = createTestInbox()
    const results = [
      await inbox.receive(pad(encodeMessage([attestFake(statement(), alice)]), 7_000)),
      await inbox.receive(pad(encodeMessage([attestFake(statement(), alice, bob, carol)]), 15_000)),
    ]
    assert.deepEqual(results, [{ kind: 'accept' }, { kind: 'accept' }])
  })
})

describe('the forwarding limit', () => {
  it("reserves half of the peers' rate limit for the node's own messages, and still uses every message", async () => {
    const node = createTestInbox({}, { limits: { messages: { capacity: 4, refillPerSecond: 1 } } })
    const started = Promise.withResolvers<ValidateMessage>()
    node.openInbox({ ...silentTopic, start: started.resolve }).start()
    const validate = await started.promise
    const sendProposal = async (signer: TestSigner) => {
      const proposal = attestFake(statement({ proposer: signer.address }), signer)
      const { kind } = await validate(encodeMessage([proposal]), SIGNER_PEER)
      return kind
    }

    const results = [await sendProposal(alice), await sendProposal(bob), await sendProposal(carol)]
    assert.deepEqual(results, ['accept', 'accept', 'ignore'])
    assert.equal(node.deliveries.length, 3)
    assert.equal(node.logger.at('warn').length, 1)

    await node.clock.advance(2_000)
    assert.equal(await sendProposal(dave), 'accept')
  })
})
