import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChainReceiver, MISSING_PIN_MESSAGE } from '../../../../src/agreements/members/chain-receiver.ts'
import { NetworkAgreement } from '../../../../src/agreements/members/network-agreement.ts'
import { type HasSignedPrice, RepeatGuard } from '../../../../src/agreements/members/repeat-guard.ts'
import type { VersionChain } from '../../../../src/protocol/members/version-chain.ts'
import { createSavedNetwork } from '../../../helpers/agreements/members/half-signed.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const MEMBERS = [alice, bob, carol, dave]
const FIRST = firstVersion(MEMBERS.map((member) => [member, '']))
const ORIGINAL = nextVersion(FIRST, { deviation: 1, firstRound: 200, number: 2 }, MEMBERS)
const REPEAT = nextVersion(FIRST, { deviation: 1, firstRound: 300, number: 3 }, MEMBERS)

/** Returns a function that offers the repeat to a node which follows the original. */
function createNode(hasSignedPrice: HasSignedPrice, pinned = FIRST) {
  const saved = { ...createSavedNetwork(pinned), chain: [FIRST, ORIGINAL] }
  const agreement = new NetworkAgreement({ ...saved, localSigner: alice.address })
  const clock = new ManualClock({ wallMs: 400 * FIRST.version.interval })
  const logger = new RecordingLogger()
  const receiver = new ChainReceiver({ clock, logger }, agreement, saved.root)
  const repeatGuard = new RepeatGuard(saved.root, hasSignedPrice)
  const pending = { changes: [], approvals: [], proposed: [] }
  const message = { network: saved.network, sender: null, newest: REPEAT.id, versions: [REPEAT], pending, requests: [] }

  return async () => {
    await receiver.receive(message, { peerId: 'peer', saved, repeatGuard })
    return { follows: agreement.next.parentId, warnings: logger.at('warn').length }
  }
}

test('a repeat that stored prices contradict is refused, and is neither looked up nor logged again', async (t) => {
  const hasSignedPrice = t.mock.fn(async () => true)
  const offerRepeat = createNode(hasSignedPrice)
  assert.deepEqual(await offerRepeat(), { follows: ORIGINAL.id, warnings: 1 })

  hasSignedPrice.mock.resetCalls()
  assert.deepEqual(await offerRepeat(), { follows: ORIGINAL.id, warnings: 1 })
  assert.equal(hasSignedPrice.mock.callCount(), 0)
})

test('a repeat is adopted only once the database responds', async (t) => {
  const hasSignedPrice = t.mock.fn(async () => false)
  hasSignedPrice.mock.mockImplementationOnce(() => Promise.reject(new Error('connection refused')))
  const offerRepeat = createNode(hasSignedPrice)
  assert.deepEqual(await offerRepeat(), { follows: ORIGINAL.id, warnings: 1 })
  assert.deepEqual(await offerRepeat(), { follows: REPEAT.id, warnings: 1 })
})

test('a repeat of the pinned version is refused without a query', async (t) => {
  const hasSignedPrice = t.mock.fn(async () => false)
  const offerRepeat = createNode(hasSignedPrice, ORIGINAL)
  assert.deepEqual(await offerRepeat(), { follows: ORIGINAL.id, warnings: 1 })
  assert.equal(hasSignedPrice.mock.callCount(), 0)
})

const LATEST = nextVersion(REPEAT, { deviation: 2, firstRound: 350 }, MEMBERS)

/** Returns the warnings of a node that was invited with the latest version. */
async function offerToInvitedNode(chain: VersionChain, versions: VersionChain) {
  const saved = { ...createSavedNetwork(LATEST), chain }
  const logger = new RecordingLogger()
  const agreement = new NetworkAgreement({ ...saved, localSigner: alice.address })
  const receiver = new ChainReceiver({ clock: new ManualClock(), logger }, agreement, saved.root)
  const pending = { changes: [], approvals: [], proposed: [] }
  const message = { network: saved.network, sender: null, newest: null, versions, pending, requests: [] }
  await receiver.receive(message, { peerId: 'peer', saved, repeatGuard: undefined })
  assert.deepEqual(agreement.chain, chain)
  return logger.at('warn')
}

test('a peer that has missed the pinned version is not accused, also if it has missed a repeat', async () => {
  for (const versions of [[FIRST], [FIRST, REPEAT], [FIRST, ORIGINAL]]) {
    assert.deepEqual(await offerToInvitedNode([FIRST, REPEAT, LATEST], versions), [])
    assert.deepEqual(await offerToInvitedNode([], versions), [MISSING_PIN_MESSAGE])
  }
})

test('forged versions are reported, even if they end before the pinned version', async () => {
  const forgeries = [
    [
      firstVersion(
        MEMBERS.map((member) => [member, '']),
        { number: 9 },
      ),
    ],
    [FIRST, nextVersion(FIRST, { deviation: 1, firstRound: 250 }, [alice])],
    [FIRST, nextVersion(FIRST, { deviation: 7, firstRound: 250 }, MEMBERS)],
  ]
  for (const versions of forgeries) {
    const warnings = await offerToInvitedNode([FIRST, REPEAT, LATEST], versions)
    assert.equal(warnings.length, 1)
    assert.notEqual(warnings[0], MISSING_PIN_MESSAGE)
  }
})

test('a further change is adopted while the database is down, even if it builds on a repeat', async () => {
  const saved = { ...createSavedNetwork(FIRST), chain: [FIRST, ORIGINAL] }
  const agreement = new NetworkAgreement({ ...saved, localSigner: alice.address })
  const clock = new ManualClock({ wallMs: 400 * FIRST.version.interval })
  const receiver = new ChainReceiver({ clock, logger: new RecordingLogger() }, agreement, saved.root)
  const repeatGuard = new RepeatGuard(saved.root, () => Promise.reject(new Error('connection refused')))
  const pending = { changes: [], approvals: [], proposed: [] }
  const message = { network: saved.network, newest: LATEST.id, versions: [REPEAT, LATEST], pending, requests: [] }
  await receiver.receive(message, { peerId: 'peer', saved, repeatGuard })
  assert.equal(agreement.next.parentId, LATEST.id)
})
