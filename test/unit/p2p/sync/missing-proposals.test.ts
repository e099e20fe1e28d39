import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getRequestIntervalMs } from '../../../../src/core/consensus/honest-range.ts'
import { MAX_BYTES_PER_POLL, MissingProposals } from '../../../../src/p2p/sync/missing-proposals.ts'
import { MAX_PENDING_PER_PAGE, SYNC_PROTOCOL } from '../../../../src/p2p/sync/sync-messages.ts'
import { ANYONE, createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { Attestation, StatementId } from '../../../../src/protocol/statement.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { encodeMessage, pad } from '../../../helpers/core/test-inbox.ts'
import { SETTINGS, type TestSync, createTestSync } from '../../../helpers/p2p/test-sync.ts'
import {
  type TestSigner,
  alice,
  bob,
  carol,
  price,
  statement,
  testSigners,
} from '../../../helpers/protocol/statements.ts'

const REQUEST_INTERVAL_MS = getRequestIntervalMs(SETTINGS.intervalMs)

function propose(proposer: TestSigner, pair = 'ETH-USD'): Attestation {
  return attestFake(statement({ proposer: proposer.address, pair }), proposer)
}

function hold({ engine, clock }: TestSync, ...attestations: readonly Attestation[]): void {
  for (const attestation of attestations) engine.handle({ kind: 'received', attestation, reemit: false }, clock.now())
}

/** Creates a node that holds carol's proposal. A signer's peer id is its address. */
function createNode({ signers = [alice, bob, carol], isOpen = false } = {}) {
  const here = createTestSync()
  const entries = signers.map(({ address }) => ({ address, fromRound: undefined, toRound: undefined }))
  const dials: string[] = []
  const stopping = new AbortController()
  const missing = new MissingProposals({
    ...here.pending,
    logger: here.logger,
    settings: { ...SETTINGS, signers: isOpen ? ANYONE : createSignerSet(entries) },
    pool: here.engine.pool,
    inbox: here.inbox,
    findPeer: (signer) => signer,
    dial: (peerId) => void dials.push(peerId),
    formatPeer: (peerId) => peerId,
    signal: stopping.signal,
  })
  hold(here, propose(carol))
  const request = (pair = 'ETH-USD'): void => missing.request(propose(carol, pair).statement)
  const has = ({ id }: Attestation): boolean => here.engine.pool.get(id) !== undefined
  return { ...here, dials, stopping, request, has }
}

function connectAlice(node: ReturnType<typeof createNode>, ...attestations: readonly Attestation[]): TestSync {
  const there = createTestSync()
  hold(there, ...attestations)
  node.streams.connect(alice.address, (request) => there.respond(request))
  return there
}

function createIds(count: number, first = 0): StatementId[] {
  return Array.from(
    { length: count },
    (_, index) => `0x${(first + index).toString(16).padStart(64, '0')}` as StatementId,
  )
}

/** Connects a peer that lists unknown statements without end, and responds to each request for them with `message`. */
function connectEndlessPeer(node: ReturnType<typeof createNode>, message: Uint8Array): void {
  node.streams.connectLiar(alice.address, (request) => {
    if (request.kind !== 'pending') return { kind: 'statements', messages: [message] }
    const ids = createIds(MAX_PENDING_PER_PAGE, Number(request.after ?? 0) + 1)
    return { kind: 'pending', entries: ids.map((id) => ({ id, signers: undefined })), more: true }
  })
}

describe('MissingProposals', () => {
  it("fetches a signer's own proposals for all pairs from its node, and nothing else", async () => {
    const node = createNode()
    const held = [propose(alice), propose(alice, 'BTC-USD'), propose(bob)]
    connectAlice(node, ...held)
    node.request()
    await node.clock.advance(0)
    assert.deepEqual(held.map(node.has), [true, true, false])
  })

  it("works with an older release, which lists everybody's statements", async () => {
    const node = createNode()
    const held = [propose(alice), propose(bob)]
    node.streams.connectLiar(alice.address, (request) => {
      if (request.kind !== 'pending') return { kind: 'statements', messages: [encodeMessage(held)] }
      const ids = held.map(({ id }) => id).toSorted()
      return { kind: 'pending', entries: ids.map((id) => ({ id, signers: undefined })), more: false }
    })
    node.request()
    await node.clock.advance(0)
    assert.deepEqual(held.map(node.has), [true, true])
  })

  it('dials and polls only the signers whose proposal is missing', async () => {
    const node = createNode()
    hold(node, propose(bob))
    node.request()
    await node.clock.advance(0)
    assert.deepEqual(node.dials, [alice.address])
    assert.deepEqual(
      node.streams.requests.map(({ peerId }) => peerId),
      [alice.address],
    )
  })

  it('polls nobody in an open network', async () => {
    const node = createNode({ isOpen: true })
    node.request()
    await node.clock.advance(REQUEST_INTERVAL_MS)
    assert.deepEqual([node.dials, node.streams.requests], [[], []])
  })

  it('sends one request per signer and interval, also with 31 signers and 64 pairs', async () => {
    const node = createNode({ signers: testSigners(31) })
    const pairs = Array.from({ length: 64 }, (_, index) => `P${index}-USD`)
    for (let step = 0; step < 8; step++) {
      for (const pair of pairs) node.request(pair)
      await node.clock.advance(REQUEST_INTERVAL_MS / 4)
    }
    await node.clock.advance(10 * REQUEST_INTERVAL_MS)
    // There is one poll at the start, and one at the end of each of the two intervals in which there were calls.
    assert.equal(node.streams.requests.length, 31 * 3)
  })

  it('defers a poll that comes too soon, so that it finds a proposal that was made in the meantime', async () => {
    const node = createNode()
    const there = connectAlice(node)
    node.request()
    await node.clock.advance(1)
    hold(there, propose(alice))
    node.request()
    await node.clock.advance(REQUEST_INTERVAL_MS - 1)
    assert.ok(node.has(propose(alice)))
  })

  it("isn't held up by a peer that never responds", async () => {
    const node = createNode({ signers: [bob, alice, carol] })
    node.streams.connect(bob.address, () => new Promise(() => undefined))
    connectAlice(node, propose(alice))
    node.request()
    await node.clock.advance(0)
    assert.ok(node.has(propose(alice)))
  })

  it("accepts a proposal although the peer's rate limit and probation budget are used up", async (t) => {
    const node = createNode()
    t.mock.method(node.scores, 'admitsMessage', () => false)
    t.mock.method(node.scores, 'findProbationBudget', () => ({ hasTime: () => false }))
    node.signerPeers.add(alice.address)
    connectAlice(node, propose(alice))
    node.request()
    await node.clock.advance(0)
    assert.ok(node.has(propose(alice)))
  })

  it("validates a proposal ahead of the peer's queued gossip", async () => {
    const node = createNode()
    node.signerPeers.add(alice.address)
    const queued = Array.from({ length: 300 }, () => node.inbox.receive(encodeMessage([propose(carol)]), alice.address))
    let finishedCount = 0
    for (const result of queued) void result.then(({ kind }) => kind).then(() => (finishedCount += 1))
    const result = await node.inbox.receiveUrgent(encodeMessage([propose(alice)]), alice.address)
    assert.equal(result.kind, 'accept')
    assert.ok(finishedCount < 100, `${finishedCount} messages came first`)
    await Promise.all(queued)
  })

  it('verifies no signature for a slot that is taken, and stops downloading at its limit', async () => {
    const node = createNode()
    const secondProposal = attestFake(statement({ proposer: carol.address, price: price('1') }), carol)
    const messageBytes = SYNC_PROTOCOL.responseLimit / 2
    connectEndlessPeer(node, pad(encodeMessage([secondProposal]), messageBytes))
    node.request()
    await node.clock.advance(0)
    assert.deepEqual(node.deliveries, [])
    const downloads = node.streams.kinds.filter((kind) => kind === 'content').length
    assert.equal(downloads, MAX_BYTES_PER_POLL / messageBytes)
  })

  const invalidMessages = {
    malformed: Uint8Array.of(8, 1, 255),
    'proposer-signature': encodeMessage([attestFake(propose(alice).statement, bob)]),
  }
  for (const [code, message] of Object.entries(invalidMessages)) {
    it(`ends a poll at the first invalid message: ${code}`, async () => {
      const node = createNode({ signers: [alice, carol] })
      connectEndlessPeer(node, message)
      node.request()
      await node.clock.advance(0)
      assert.deepEqual(node.streams.kinds, ['pending', 'content'])
      assert.equal(node.counters.count('gp_messages_received_total', { topic: 'prices', verdict: 'reject', code }), 1)
    })
  }

  it('leaves no timer behind and logs no error when the node stops', async () => {
    const node = createNode()
    node.streams.connect(alice.address, () => new Promise(() => undefined))
    node.request()
    node.request()
    node.stopping.abort(new Error('the node is stopping'))
    await node.clock.settle()
    assert.deepEqual([node.clock.pending, node.logger.at('error')], [0, []])
  })
})
