import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  MAX_PENDING_PAGES,
  type PendingStatements,
  computePendingDigest,
  getPendingEntries,
  syncPending,
} from '../../../../src/p2p/sync/pending-sync.ts'
import { MAX_PENDING_PER_PAGE, type PendingEntry } from '../../../../src/p2p/sync/sync-messages.ts'
import type { Attestation, StatementId } from '../../../../src/protocol/statement.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { ALLOWED, UNLISTED_SIGNER, encodeMessage } from '../../../helpers/core/test-inbox.ts'
import { statement } from '../../../helpers/protocol/statements.ts'
import { type TestSync, createTestSync, advanceUntilSettled } from '../../../helpers/p2p/test-sync.ts'

const [one, two, three, four] = ALLOWED
if (one === undefined || two === undefined || three === undefined || four === undefined) throw new RangeError('eight')

/** A statement with the given signers, the first of which is the proposer. */
const attestBy = (...signers: readonly (typeof one)[]): Attestation =>
  attestFake(statement({ proposer: signers[0]?.address ?? one.address }), ...signers)

function hold({ engine, clock }: TestSync, ...attestations: readonly Attestation[]): void {
  for (const attestation of attestations) engine.handle({ kind: 'received', attestation, reemit: false }, clock.now())
}

function computeDigest({ engine, clock }: TestSync): string {
  return computePendingDigest(getPendingEntries(engine.pool, clock.now()))
}

/** Two nodes, one of which syncs with the other. */
function createTwoNodes(): { readonly here: TestSync; readonly there: TestSync; readonly sync: () => Promise<number> } {
  const here = createTestSync()
  const there = createTestSync()
  here.streams.connect('there', (request) => there.respond(request))
  return { here, there, sync: () => advanceUntilSettled(syncPending(here.pending, here.peer('there')), here) }
}

describe('computePendingDigest', () => {
  it('does not depend on the order in which statements and signatures were received', () => {
    const [a, b] = [createTestSync(), createTestSync()]
    hold(a, attestBy(one, two, three), attestBy(two))
    hold(b, attestBy(two), attestBy(one, three), attestBy(one, two))
    assert.equal(computeDigest(a), computeDigest(b))
  })

  it('changes with another statement, another signer or a closed signature set', async () => {
    const nodes = Array.from({ length: 4 }, () => createTestSync())
    const [, more, signed, closed] = nodes
    assert.ok(more !== undefined && signed !== undefined && closed !== undefined)
    for (const node of nodes) hold(node, attestBy(one, two, three))
    hold(more, attestBy(two))
    hold(signed, attestBy(one, two, three, four))
    await closed.clock.advance(30_000)
    closed.engine.handle({ kind: 'tick' }, closed.clock.now())
    assert.equal(new Set(nodes.map(computeDigest)).size, 4)
  })

  it('is equal for closed signature sets with different signatures', async () => {
    const [a, b] = [createTestSync(), createTestSync()]
    hold(a, attestBy(one, two, three))
    hold(b, attestBy(one, two, four))
    for (const node of [a, b]) {
      await node.clock.advance(30_000)
      node.engine.handle({ kind: 'tick' }, node.clock.now())
    }
    assert.equal(computeDigest(a), computeDigest(b))
  })

  it('excludes statements rejected by the table and rounds whose collect window has ended', () => {
    const node = createTestSync()
    const empty = computeDigest(node)
    const rejected = attestBy(one, two, three)
    hold(node, rejected)
    assert.notEqual(computeDigest(node), empty)
    node.engine.handle(
      { kind: 'outcome', id: rejected.id, outcome: { kind: 'rejected', reason: 'x' } },
      node.clock.now(),
    )
    assert.equal(computeDigest(node), empty)
    hold(node, attestBy(two))
    node.clock.jumpWall(1_200_000)
    assert.equal(computeDigest(node), empty)
  })
})

describe('syncPending', () => {
  it('receives missing statements and signatures until both nodes have the same', async () => {
    const { here, there, sync } = createTwoNodes()
    hold(here, attestBy(one), attestBy(three, one))
    hold(there, attestBy(one, two), attestBy(two, three), attestBy(three, one))
    assert.equal(await sync(), 2)
    assert.equal(computeDigest(here), computeDigest(there))
    assert.deepEqual([...(here.engine.pool.get(attestBy(one).id)?.signatures.keys() ?? [])], [one.address, two.address])
  })

  it('does not request known statements and signatures', async () => {
    const { here, there, sync } = createTwoNodes()
    hold(here, attestBy(one, two), attestBy(two))
    hold(there, attestBy(one))
    assert.equal(await sync(), 0)
    assert.deepEqual(here.streams.kinds, ['pending'])
  })

  it('receives a quorum whose signature set is closed on the peer, if it has none itself', async () => {
    const { here, there, sync } = createTwoNodes()
    hold(here, attestBy(one))
    hold(there, attestBy(one, two, three))
    await there.clock.advance(30_000)
    there.engine.handle({ kind: 'tick' }, there.clock.now())
    assert.equal(there.engine.pool.get(attestBy(one).id)?.phase, 'closed')
    await sync()
    assert.equal(here.engine.pool.get(attestBy(one).id)?.phase, 'quorum')
    assert.equal(await sync(), 0)
  })

  it('validates received statements like gossip messages', async () => {
    const { here, there, sync } = createTwoNodes()
    hold(there, attestBy(UNLISTED_SIGNER))
    await sync()
    assert.equal(here.engine.pool.get(attestBy(UNLISTED_SIGNER).id)?.toAttestation(), undefined)
    const label = { topic: 'prices', verdict: 'ignore', code: 'signer-not-allowed' }
    assert.equal(here.counters.count('gp_messages_received_total', label), 1)
  })

  it('delivers new statements without publishing them again', async () => {
    const { here, there, sync } = createTwoNodes()
    hold(there, attestBy(one, two))
    await sync()
    assert.deepEqual(
      here.deliveries.map(({ reemit }) => reemit),
      [false],
    )
  })

  it('requests the next page', async () => {
    const here = createTestSync()
    const { streams } = here
    const entries = Array.from({ length: MAX_PENDING_PER_PAGE + 3 }, (_, index): PendingEntry => {
      return { id: `0x${String(index).padStart(64, '0')}` as StatementId, signers: [] }
    })
    streams.connectLiar('there', (request) => {
      assert.equal(request.kind, 'pending')
      const { after } = request
      const left = entries.filter(({ id }) => after === undefined || id > after)
      return { kind: 'pending', entries: left.slice(0, MAX_PENDING_PER_PAGE), more: left.length > MAX_PENDING_PER_PAGE }
    })
    const pending: PendingStatements = {
      getPending: () => [],
      get: () => ({ phase: 'committed', signatures: new Map(), toAttestation: () => assert.fail() }),
    }
    await advanceUntilSettled(syncPending({ ...here.pending, pending }, here.peer('there')), here)
    assert.deepEqual(streams.kinds, ['pending', 'pending'])
  })
})

async function syncWithFaultyPeer(
  respond: Parameters<TestSync['streams']['connectLiar']>[1],
): Promise<{ readonly here: TestSync; readonly error: unknown }> {
  const here = createTestSync()
  here.streams.connectLiar('faulty', respond)
  const error: unknown = await advanceUntilSettled(
    syncPending(here.pending, here.peer('faulty')).then(
      () => undefined,
      (reason: unknown) => reason,
    ),
    here,
  )
  return { here, error }
}

describe('syncPending: a peer with invalid responses', () => {
  const ids = Array.from({ length: 3 }, (_, index) => `0x${String(index).padStart(64, '0')}` as StatementId)
  const entries = ids.map((id): PendingEntry => ({ id, signers: undefined }))

  it('is penalized for unordered, repeated or empty pages', async () => {
    const unordered = await syncWithFaultyPeer(() => ({ kind: 'pending', entries: entries.toReversed(), more: false }))
    assert.deepEqual(unordered.here.blamed, [{ peerId: 'faulty', code: 'bad-order' }])
    const repeated = await syncWithFaultyPeer((request) =>
      request.kind === 'pending'
        ? { kind: 'pending', entries, more: true }
        : { kind: 'statements', messages: [encodeMessage([attestBy(one)])] },
    )
    assert.deepEqual(repeated.here.blamed, [{ peerId: 'faulty', code: 'bad-order' }])
    const nothing = await syncWithFaultyPeer(() => ({ kind: 'pending', entries: [], more: true }))
    assert.deepEqual(nothing.here.blamed, [{ peerId: 'faulty', code: 'bad-order' }])
  })

  it('receives no further requests if it does not send the statements that it lists', async () => {
    const { here } = await syncWithFaultyPeer((request) =>
      request.kind === 'pending' ? { kind: 'pending', entries, more: true } : { kind: 'statements', messages: [] },
    )
    assert.deepEqual(here.streams.kinds, ['pending', 'content'])
  })

  it('is limited to a maximum number of pages', async () => {
    let next = 0
    const { here } = await syncWithFaultyPeer((request) => {
      if (request.kind !== 'pending') return { kind: 'statements', messages: [encodeMessage([attestBy(one)])] }
      return {
        kind: 'pending',
        entries: [{ id: `0x${String(next++).padStart(64, '0')}` as StatementId, signers: undefined }],
        more: true,
      }
    })
    assert.equal(here.streams.kinds.filter((kind) => kind === 'pending').length, MAX_PENDING_PAGES)
  })

  it('is penalized by the inbox for malformed statements', async () => {
    const { here, error } = await syncWithFaultyPeer((request) =>
      request.kind === 'pending'
        ? { kind: 'pending', entries, more: false }
        : { kind: 'statements', messages: [Uint8Array.of(8, 1, 0xff)] },
    )
    assert.match(String(error), /invalid statement: malformed/)
    const label = { topic: 'prices', verdict: 'reject', code: 'malformed' }
    assert.equal(here.counters.count('gp_messages_received_total', label), 1)
  })

  it('is penalized for malformed, oversized and wrong responses', async () => {
    for (const [response, code] of [
      [Uint8Array.of(8, 1, 0xff), 'malformed'],
      [new Uint8Array(262_145), 'oversize'],
      [{ kind: 'days', days: [], more: false }, 'wrong-answer'],
    ] as const) {
      const { here } = await syncWithFaultyPeer(() => response)
      assert.deepEqual(here.blamed, [{ peerId: 'faulty', code }])
    }
  })

  it('is not penalized for a refusal, another protocol version or another network', async () => {
    const otherNetwork = Uint8Array.of(8, 1, 18, 1, 0x78, 0x1a, 1, 0x78)
    for (const response of [{ kind: 'refused', code: 'x'.repeat(100) }, Uint8Array.of(8, 2), otherNetwork] as const) {
      const { here } = await syncWithFaultyPeer(() => response)
      assert.deepEqual(here.blamed, [])
    }
  })

  it('causes a timeout if it does not respond within 10 seconds', async () => {
    const here = createTestSync()
    here.streams.connect('silent', () => new Promise(() => undefined))
    const before = here.clock.now().monoMs
    await assert.rejects(advanceUntilSettled(syncPending(here.pending, here.peer('silent')), here), /timed out/)
    assert.equal(here.clock.now().monoMs - before, 10_000)
    assert.equal(here.clock.pending, 0)
  })
})
