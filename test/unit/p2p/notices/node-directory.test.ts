import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NodeDirectory } from '../../../../src/p2p/notices/node-directory.ts'
import { type NodeStatus, STATUS_INTERVAL_MS } from '../../../../src/protocol/status.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { signStatus } from '../../../helpers/p2p/test-notices.ts'
import { OBSERVED_AT, alice, bob, testSigner, testSigners } from '../../../helpers/protocol/statements.ts'

function createDirectory({ open = false } = {}): { directory: NodeDirectory; clock: ManualClock } {
  const clock = new ManualClock()
  return { directory: new NodeDirectory({ clock }, { open }), clock }
}

const listed = { listed: true }

/** The content of a status of peer `one`. */
function createStatusContent(peers: readonly string[], agent = 'gossip-price/1.0.0'): Partial<NodeStatus> {
  return { peerId: 'one', agent, report: { ...signStatus(alice).status.report, peers } }
}

function isSignerPeer(directory: NodeDirectory, peerId: string): boolean {
  return directory.findSigner(peerId) !== undefined
}

describe('node directory', () => {
  it('stores the newest status of a signer, and only its current peer is a known peer of a signer', async () => {
    const { directory, clock } = createDirectory()
    assert.equal(directory.add(signStatus(alice, { peerId: 'one' }), listed), undefined)
    assert.equal(isSignerPeer(directory, 'one'), true)
    await clock.advance(STATUS_INTERVAL_MS)
    assert.equal(directory.add(signStatus(alice, { peerId: 'two', sequence: OBSERVED_AT + 1 }), listed), undefined)
    assert.deepEqual([isSignerPeer(directory, 'one'), isSignerPeer(directory, 'two')], [false, true])
    assert.deepEqual(
      directory.getNodes().map(({ status: { peerId } }) => peerId),
      ['two'],
    )
  })

  it('knows that a peer receives the messages of an author that lists it, if all signers on the author agree', () => {
    const { directory } = createDirectory()
    const listRecipients = () => ['two', 'three', 'four'].filter((peerId) => directory.receivesFrom(peerId, 'one'))
    assert.deepEqual(listRecipients(), [])
    directory.add(signStatus(alice, createStatusContent(['three', 'two'])), listed)
    assert.deepEqual(listRecipients(), ['two', 'three'])
    directory.add(signStatus(bob, createStatusContent(['four', 'two'])), listed)
    assert.deepEqual(listRecipients(), ['two'])
    directory.add(signStatus(testSigner(9), createStatusContent(['two'], 'another/1.0.0')), listed)
    assert.deepEqual(listRecipients(), [])
  })

  it('knows that a peer receives the messages of an author that it lists itself', () => {
    const { directory } = createDirectory()
    directory.add(signStatus(bob, { ...createStatusContent(['one']), peerId: 'two' }), listed)
    assert.equal(directory.receivesFrom('two', 'one'), false, 'the author may not publish to all of its peers')
    directory.add(signStatus(alice, createStatusContent([])), listed)
    assert.equal(directory.receivesFrom('two', 'one'), true)
  })

  it("doesn't let a signer stop the forwarding to another signer by claiming its peer id", () => {
    const { directory } = createDirectory()
    directory.add(signStatus(alice, createStatusContent([])), listed)
    directory.add(signStatus(bob, { ...createStatusContent([]), peerId: 'two' }), listed)
    directory.add(signStatus(testSigner(9), { ...createStatusContent(['one']), peerId: 'two' }), listed)
    assert.equal(directory.receivesFrom('two', 'one'), false)
    assert.deepEqual(directory.getSignerPeers(), ['one', 'two'])
  })

  it('accepts one status per signer and half interval', async () => {
    const { directory, clock } = createDirectory()
    directory.add(signStatus(alice), listed)
    assert.equal(directory.add(signStatus(alice), listed), 'known')
    const next = signStatus(alice, { sequence: OBSERVED_AT + 1 })
    await clock.advance(STATUS_INTERVAL_MS / 2 - 1)
    assert.equal(directory.add(next, listed), 'too-soon')
    await clock.advance(1)
    assert.equal(directory.add(next, listed), undefined)
  })

  it('removes a node after three intervals without a status', async () => {
    const { directory, clock } = createDirectory()
    directory.add(signStatus(alice, { peerId: 'one' }), listed)
    await clock.advance(3 * STATUS_INTERVAL_MS)
    assert.equal(isSignerPeer(directory, 'one'), true)
    await clock.advance(1)
    assert.equal(isSignerPeer(directory, 'one'), false)
    assert.deepEqual(directory.getNodes(), [])
    assert.equal(directory.add(signStatus(alice, { peerId: 'one' }), listed), undefined, 'the node is accepted again')
  })

  it('accepts an older sequence number from a signer that was removed', async () => {
    const { directory, clock } = createDirectory()
    directory.add(signStatus(alice), listed)
    await clock.advance(3 * STATUS_INTERVAL_MS + 1)
    assert.equal(directory.add(signStatus(alice, { sequence: OBSERVED_AT - 1 }), listed), undefined)
  })

  it('does not list nodes that have timed out', async () => {
    const { directory, clock } = createDirectory()
    directory.add(signStatus(alice), listed)
    await clock.advance(3 * STATUS_INTERVAL_MS + 1)
    assert.deepEqual(directory.getNodes(), [])
  })

  it('does not treat the peer of a signer that is not allowed as a known peer of a signer', () => {
    const { directory } = createDirectory()
    assert.equal(directory.add(signStatus(bob, { peerId: 'one' }), { listed: false }), undefined)
    assert.equal(isSignerPeer(directory, 'one'), false)
    assert.equal(directory.getNodes().length, 1)
  })

  it('keeps a peer named by two signers when one of them changes its peer', async () => {
    const { directory, clock } = createDirectory()
    directory.add(signStatus(alice, { peerId: 'one' }), listed)
    directory.add(signStatus(bob, { peerId: 'one' }), listed)
    await clock.advance(STATUS_INTERVAL_MS)
    directory.add(signStatus(alice, { peerId: 'two', sequence: OBSERVED_AT + 1 }), listed)
    assert.equal(isSignerPeer(directory, 'one'), true)
  })

  it('is limited to 64 nodes in an open network', () => {
    const { directory } = createDirectory({ open: true })
    for (const signer of testSigners(64)) assert.equal(directory.add(signStatus(signer), listed), undefined)
    assert.equal(directory.add(signStatus(testSigner(65)), listed), 'overload')
    assert.equal(directory.getNodes().length, 64)
  })

  it('is limited in a closed network to all allowed signers and 64 other nodes', () => {
    const { directory } = createDirectory()
    const taken = testSigners(135).map((signer, index) => {
      return directory.add(signStatus(signer, { peerId: signer.address }), { listed: index < 70 })
    })
    assert.deepEqual([...new Set(taken.slice(0, 134)), taken[134]], [undefined, 'overload'])
    assert.equal(directory.getNodes().length, 134)
  })

  it('keeps the entry of an allowed signer when its peer also sends a status of another signer', async () => {
    const { directory, clock } = createDirectory()
    directory.add(signStatus(alice, { peerId: 'one' }), listed)
    await clock.advance(STATUS_INTERVAL_MS)
    assert.equal(directory.add(signStatus(bob, { peerId: 'one' }), { listed: false }), undefined)
    assert.equal(isSignerPeer(directory, 'one'), true)
    assert.equal(directory.getNodes().length, 2)
  })

  it('accepts an allowed signer immediately after its peer sent a status of another signer', () => {
    const { directory } = createDirectory()
    directory.add(signStatus(bob, { peerId: 'one' }), { listed: false })
    assert.equal(directory.add(signStatus(alice, { peerId: 'one' }), listed), undefined)
    assert.equal(isSignerPeer(directory, 'one'), true)
  })

  it('increases the status interval with the number of nodes', () => {
    const { directory } = createDirectory()
    for (const signer of testSigners(50)) directory.add(signStatus(signer), listed)
    assert.equal(directory.getStatusIntervalMs(), 15_000)
    for (const signer of testSigners(60)) directory.add(signStatus(signer), listed)
    assert.equal(directory.getStatusIntervalMs(), 18_000)
  })

  it('decreases the status interval when nodes time out, and does not count repeated statuses of the same nodes', async () => {
    const { directory, clock } = createDirectory()
    const signers = testSigners(60)
    for (const signer of signers) directory.add(signStatus(signer), listed)
    await clock.advance(18_000)
    for (const signer of signers.slice(0, 55)) {
      assert.equal(directory.add(signStatus(signer, { sequence: OBSERVED_AT + 1 }), listed), undefined)
    }
    assert.equal(directory.getStatusIntervalMs(), 18_000)
    await clock.advance(2 * 18_000 + 1)
    assert.equal(directory.getNodes().length, 55)
    assert.equal(directory.getStatusIntervalMs(), 16_500)
  })

  it('stores one entry per connected peer whose signer is not allowed, regardless of the signing key', async () => {
    const { directory, clock } = createDirectory()
    const unlisted = { listed: false }
    directory.add(signStatus(alice, { peerId: 'unknown' }), unlisted)
    assert.equal(directory.add(signStatus(bob, { peerId: 'unknown' }), unlisted), 'too-soon')
    await clock.advance(STATUS_INTERVAL_MS / 2)
    assert.equal(directory.add(signStatus(bob, { peerId: 'unknown' }), unlisted), undefined)
    assert.deepEqual(
      directory.getNodes().map(({ signer }) => signer),
      [bob.address],
    )
  })

  it('does not change the status interval for signers that are not allowed', () => {
    const { directory } = createDirectory()
    for (const signer of testSigners(60)) {
      directory.add(signStatus(signer, { peerId: signer.address }), { listed: false })
    }
    assert.equal(directory.getNodes().length, 60)
    assert.equal(directory.getStatusIntervalMs(), STATUS_INTERVAL_MS)
  })

  it('recognizes a status that is already stored before its signature is verified', () => {
    const { directory } = createDirectory()
    const stored = signStatus(alice)
    assert.equal(directory.hasStatus(stored), false)
    directory.add(stored, listed)
    assert.equal(directory.hasStatus(stored), true)
    const { peerId, instance } = stored.status
    // A status with the peer, instance and sequence number of another node must not suppress statuses of that node.
    assert.equal(directory.hasStatus(signStatus(bob, { peerId, instance })), false)
    assert.equal(directory.hasStatus(signStatus(alice, { sequence: OBSERVED_AT + 1 })), false)
  })
})
