import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NodeDirectory } from '../../../../src/p2p/notices/node-directory.ts'
import { SignatureVerifier } from '../../../../src/core/gossip/signature-verifier.ts'
import { StatusReceiver } from '../../../../src/p2p/notices/status-receiver.ts'
import { encodeStatusMessage } from '../../../../src/p2p/notices/status-message.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { type Round, getRoundAt } from '../../../../src/protocol/statement.ts'
import type { NodeStatus } from '../../../../src/protocol/status.ts'
import { SIGNER_PEER, UNLISTED_SIGNER, createTestInbox } from '../../../helpers/core/test-inbox.ts'
import { UNRECOVERABLE } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import {
  SETTINGS,
  LOCAL_SETTINGS,
  SELF_INSTANCE,
  createTestNotices,
  signStatus,
} from '../../../helpers/p2p/test-notices.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'
import { NO_CLOCK_REQUESTS } from '../../../helpers/no-guards.ts'

function withQuietPeriod(quietPeriodMs: number, signer: typeof alice, status: Partial<NodeStatus> = {}): Uint8Array {
  return encodeStatusMessage(signStatus(signer, { ...status, constants: { ...SETTINGS, quietPeriodMs } }))
}

describe('StatusReceiver', () => {
  it('registers the sending peer as the peer of an allowed signer', async () => {
    const node = createTestNotices()
    const data = encodeStatusMessage(signStatus(alice, { peerId: 'newcomer' }))
    assert.deepEqual(await node.receiveStatus(data, 'newcomer'), { kind: 'accept', fromAuthor: true })
    assert.equal(node.directory.findSigner('newcomer'), alice.address)
  })

  it('compares the settings of a status even if it is not stored, but only for allowed signers and connected peers', async () => {
    const node = createTestNotices()
    await node.receiveStatus(withQuietPeriod(1, alice))
    await node.receiveStatus(withQuietPeriod(2, alice, { sequence: OBSERVED_AT + 1 }))
    await node.receiveStatus(withQuietPeriod(3, UNLISTED_SIGNER))
    await node.receiveStatus(withQuietPeriod(4, UNLISTED_SIGNER, { peerId: 'unknown' }), 'unknown')
    assert.deepEqual(
      node.logger.at('warn').map((line) => line.slice(0, 42).toLowerCase()),
      [alice.address, alice.address, UNLISTED_SIGNER.address],
    )
    assert.deepEqual(
      node.acceptedStatuses.map(({ signer }) => signer),
      [alice.address, UNLISTED_SIGNER.address],
    )
  })

  it('accepts a status that is at most ten minutes old or ten minutes ahead', async () => {
    const node = createTestNotices()
    const receiveStatusFrom = async (signer: typeof alice, sentAt: number): Promise<unknown> => {
      const result = await node.receiveStatus(
        encodeStatusMessage(signStatus(signer, { sentAt, peerId: signer.address })),
      )
      return 'code' in result ? result.code : result.kind
    }
    assert.equal(await receiveStatusFrom(alice, OBSERVED_AT - 600_001), 'stale')
    assert.equal(await receiveStatusFrom(alice, OBSERVED_AT - 600_000), 'accept')
    assert.equal(await receiveStatusFrom(bob, OBSERVED_AT + 600_001), 'early')
    assert.equal(await receiveStatusFrom(bob, OBSERVED_AT + 600_000), 'accept')
  })

  it('verifies the status of a signer that is not allowed only once', async () => {
    const node = createTestNotices()
    const data = encodeStatusMessage(signStatus(UNLISTED_SIGNER))
    await node.receiveStatus(data)
    await node.receiveStatus(data, 'another')
    assert.equal(node.curve.recoveries, 1)
  })

  it('accepts signers of the previous, current and next round because clocks differ', async () => {
    const { curve, clock, scores, counters, logger } = createTestInbox()
    const now = getRoundAt(OBSERVED_AT, INTERVAL_MS)
    const rounds = new Map([alice, bob, carol, dave].map(({ address }, index) => [address, now + index - 1]))
    const validator = new StatusReceiver({
      ...NO_CLOCK_REQUESTS,
      directory: new NodeDirectory({ clock }, { open: false }),
      verifier: new SignatureVerifier({ curve, yieldToEventLoop: () => Promise.resolve() }),
      clock,
      counters,
      logger,
      settings: {
        ...LOCAL_SETTINGS,
        signers: { ...LOCAL_SETTINGS.signers, allows: (signer: Address, round: Round) => rounds.get(signer) === round },
      },
    })
    const kinds: string[] = []
    for (const signer of [alice, bob, carol, dave]) {
      const data = encodeStatusMessage(signStatus(signer, { peerId: signer.address }))
      kinds.push((await validator.validate(data, scores.createSender(SIGNER_PEER), clock.now())).kind)
    }
    assert.deepEqual(kinds, ['accept', 'accept', 'accept', 'ignore'])
  })

  it('does not ban a peer that forwards many statuses of a signer that is not allowed', async () => {
    const node = createTestNotices()
    for (let sequence = 0; sequence < 300; sequence++) {
      const data = encodeStatusMessage(signStatus(UNLISTED_SIGNER, { sequence: OBSERVED_AT + sequence }))
      await node.receiveStatus(data)
    }
    assert.deepEqual(node.hungUp, [])
  })
})

describe('StatusReceiver: clock samples', () => {
  const DAY_MS = 86_400_000
  const encodeOldStatus = (sequence: number): Uint8Array =>
    encodeStatusMessage(signStatus(alice, { sentAt: OBSERVED_AT - DAY_MS, sequence }))

  it('takes a clock sample from the statuses of allowed signers and from no others', async () => {
    const node = createTestNotices()
    await node.receiveStatus(encodeStatusMessage(signStatus(alice, { peerId: 'alice' })), 'alice')
    await node.receiveStatus(
      encodeStatusMessage(signStatus(alice, { peerId: 'alice', sequence: OBSERVED_AT + 1 })),
      'alice',
    )
    await node.receiveStatus(encodeStatusMessage(signStatus(UNLISTED_SIGNER, { peerId: 'unknown' })), 'unknown')
    assert.deepEqual(
      node.clocks.map(({ signer, status: { sequence } }) => [signer, sequence - OBSERVED_AT]),
      [
        [alice.address, 0],
        [alice.address, 1],
      ],
    )
  })

  it('takes a clock sample from stale and early statuses but ignores them otherwise', async () => {
    const node = createTestNotices()
    for (const [signer, sentAt, code] of [
      [alice, OBSERVED_AT - DAY_MS, 'stale'],
      [bob, OBSERVED_AT + DAY_MS, 'early'],
      [UNLISTED_SIGNER, OBSERVED_AT + DAY_MS, 'early'],
    ] as const) {
      const data = withQuietPeriod(1, signer, { sentAt, peerId: 'sender' })
      assert.deepEqual(await node.receiveStatus(data, 'sender'), { kind: 'ignore', code })
    }
    assert.deepEqual(
      node.clocks.map(({ signer }) => signer),
      [alice.address, bob.address],
    )
    assert.deepEqual([node.logger.at('warn'), node.directory.getNodes()], [[], []])
  })

  it("takes a clock sample from a forwarded status only if it is recent and comes from a signer's peer", async () => {
    const node = createTestNotices()
    await node.receiveStatus(encodeStatusMessage(signStatus(carol, { peerId: 'carol' })), 'carol')
    const forward = (ageMs: number, from: string) => {
      const sentAt = OBSERVED_AT - ageMs
      return node.receiveStatus(encodeStatusMessage(signStatus(alice, { sentAt, sequence: sentAt })), from)
    }

    await forward(22 * 60_000, 'stranger')
    await forward(21 * 60_000, 'carol')
    await forward(9 * 60_000, 'stranger')
    await forward(1_000, 'carol')
    assert.deepEqual(
      node.clocks.map(({ signer, status }) => [signer, OBSERVED_AT - status.sentAt]),
      [
        [carol.address, 0],
        [alice.address, 1_000],
      ],
    )
  })

  it('verifies each stale status once', async () => {
    const node = createTestNotices()
    for (const peerId of ['one', 'two', 'three']) await node.receiveStatus(encodeOldStatus(1), peerId)
    assert.equal(node.curve.recoveries, 1)
  })

  it('takes no clock sample from statuses of this process or with an invalid signature', async () => {
    const node = createTestNotices()
    const sentAt = OBSERVED_AT - DAY_MS
    await node.receiveStatus(encodeStatusMessage(signStatus(alice, { sentAt, instance: SELF_INSTANCE })))
    const { status } = signStatus(alice, { sentAt })
    const forged = encodeStatusMessage({ status, signer: alice.address, signature: UNRECOVERABLE })
    assert.deepEqual(await node.receiveStatus(forged), { kind: 'ignore', code: 'stale' })
    assert.deepEqual(node.clocks, [])
    assert.deepEqual(node.hungUp, [])
  })
})

describe('StatusReceiver: a signer that claims the peer ID and instance of another signer', () => {
  it('does not block later statuses of the other signer', async () => {
    const node = createTestNotices()
    const claimed = { peerId: 'ofBob', instance: `0x${'b0'.repeat(16)}` } as const
    await node.receiveStatus(encodeStatusMessage(signStatus(bob, claimed)))
    await node.receiveStatus(encodeStatusMessage(signStatus(alice, { ...claimed, sequence: OBSERVED_AT + 10_000_000 })))
    await node.clock.advance(15_000)
    const later = encodeStatusMessage(
      signStatus(bob, { ...claimed, sequence: OBSERVED_AT + 15_000, sentAt: OBSERVED_AT + 15_000 }),
    )
    assert.deepEqual(await node.receiveStatus(later), { kind: 'accept' })
  })
})
