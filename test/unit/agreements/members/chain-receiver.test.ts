import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChainReceiver } from '../../../../src/agreements/members/chain-receiver.ts'
import { NetworkAgreement } from '../../../../src/agreements/members/network-agreement.ts'
import { type HasSignedPrice, RepeatGuard } from '../../../../src/agreements/members/repeat-guard.ts'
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
