import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestEngine, attestFake as attest } from '../../../helpers/core/test-engine.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  round,
  statement,
  testSigners,
} from '../../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000
const COLLECT_END_MS = 2 * INTERVAL_MS
const proposed = statement()
const quorum = attest(proposed, alice, bob, carol)
const { id } = quorum

describe('the commit of a statement with a quorum', () => {
  it('is emitted exactly one quiet period after the last signature', async () => {
    const node = new TestEngine()
    node.receive(quorum)
    await node.until(12_345)
    node.receive(attest(proposed, alice, dave))
    await node.until(12_345 + QUIET_MS - 1)
    assert.deepEqual(node.getCommits(), [])
    await node.until(12_345 + QUIET_MS)
    assert.deepEqual(
      node.getCommits().map(({ atMs }) => atMs),
      [12_345 + QUIET_MS],
    )
    assert.deepEqual(node.getTransitions(id), ['quorum@0', 'closed@42345'])
  })

  for (const byMs of [-3_600_000, 3_600_000]) {
    it(`is emitted one quiet period after the last signature when the wall clock jumps by ${byMs / 1_000} s`, async () => {
      const node = new TestEngine()
      node.receive(quorum)
      await node.until(QUIET_MS / 2)
      node.clock.jumpWall(byMs)
      await node.until(QUIET_MS - 1)
      assert.deepEqual(node.getCommits(), [])
      await node.until(QUIET_MS)
      assert.equal(node.getCommits().length, 1)
    })
  }

  it('measures the quiet period from the last signature when that signature completes the quorum', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    await node.until(100_000)
    node.receive(attest(proposed, alice, carol))
    await node.until(200_000)
    assert.deepEqual(
      node.getCommits().map(({ atMs }) => atMs),
      [130_000],
    )
  })

  it('contains the statement, all signatures and the wall-clock time of the last added signature', async () => {
    const node = new TestEngine()
    node.receive(quorum)
    await node.until(5_000)
    const { wallMs } = node.clock.now()
    node.receive(attest(proposed, alice, dave))
    await node.until(20_000)
    node.receive(quorum)
    await node.until(COLLECT_END_MS)
    assert.deepEqual(
      node.getCommits().map(({ row }) => row),
      [{ attestation: attest(proposed, alice, bob, carol, dave), lastSignedAtMs: wallMs }],
    )
  })

  it('is not delayed by signatures that are already known', async () => {
    const node = new TestEngine()
    node.receive(quorum)
    for (let atMs = 1_000; atMs < QUIET_MS; atMs += 1_000) {
      await node.until(atMs)
      node.receive(quorum, { reemit: true })
    }
    await node.until(QUIET_MS)
    assert.equal(node.getCommits().length, 1)
  })

  for (const everyMs of [1, 7_000, 14_999, 29_999]) {
    it(`is emitted at most three quiet periods after quorum when a signature arrives every ${everyMs} ms`, async () => {
      const node = new TestEngine({ maximumSigners: 64 })
      const others = testSigners(40).slice(3)
      node.receive(quorum)
      let lastAddedMs = 0
      for (const [index, signer] of others.entries()) {
        const atMs = (index + 1) * everyMs
        await node.until(atMs)
        const before = node.engine.pool.get(id)?.signatures.size
        node.receive(attest(proposed, alice, signer))
        if (node.engine.pool.get(id)?.signatures.size !== before) lastAddedMs = atMs
      }
      await node.until(200_000)
      const [commit, ...more] = node.getCommits()
      assert.deepEqual(more, [])
      assert.ok(lastAddedMs > 0 && lastAddedMs < 2 * QUIET_MS)
      assert.equal(commit?.atMs, lastAddedMs + QUIET_MS)
      assert.ok(commit.atMs <= 3 * QUIET_MS)
    })
  }

  it('is emitted only once when no outcome is reported', async () => {
    const node = new TestEngine()
    node.receive(quorum)
    await node.until(COLLECT_END_MS + 3 * INTERVAL_MS)
    assert.equal(node.getCommits().length, 1)
    assert.equal(node.engine.pool.get(id)?.phase, 'closed')
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  })

  it('waits for the quiet period even if it ends after the collect window', async () => {
    const intervalMs = 10_000
    const node = new TestEngine({ intervalMs })
    const observed = statement({ round: round(OBSERVED_AT / intervalMs) })
    node.receive(attest(observed, alice, bob))
    await node.until(2 * intervalMs - 1)
    node.receive(attest(observed, alice, carol))
    await node.until(2 * intervalMs)
    assert.equal(node.engine.pool.findNotAddedReason(attest(observed).id, observed, node.clock.now()), 'stale')
    node.receive(attest(observed, alice, dave))
    await node.until(2 * intervalMs - 1 + QUIET_MS - 1)
    assert.deepEqual(node.getCommits(), [])
    await node.until(2 * intervalMs - 1 + QUIET_MS)
    const [commit] = node.getCommits()
    assert.deepEqual(commit?.row.attestation, attest(observed, alice, bob, carol))
    node.settle(attest(observed).id)
    assert.equal(node.engine.pool.get(attest(observed).id)?.phase, undefined)
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  })
})

describe('write outcome', () => {
  const outcomes = [
    { outcome: { kind: 'written' }, phase: 'committed' },
    { outcome: { kind: 'present' }, phase: 'committed' },
    { outcome: { kind: 'slot-taken' }, phase: 'disputed' },
    { outcome: { kind: 'rejected', reason: 'numeric field overflow' }, phase: 'parked' },
  ] as const

  for (const { outcome, phase } of outcomes) {
    it(`${outcome.kind} moves the statement to ${phase}, which is kept until the collect window ends`, async () => {
      const node = new TestEngine()
      node.receive(quorum)
      await node.until(QUIET_MS)
      node.settle(id, outcome)
      assert.equal(node.getTransitions(id).at(-1), `${phase}@30000`)
      assert.equal(node.engine.pool.countByPhase()[phase], 1)
      assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), 'settled')

      await node.until(COLLECT_END_MS - 1)
      node.receive(attest(proposed, alice, bob, carol, dave), { reemit: true })
      assert.equal(node.engine.pool.get(id)?.phase, phase)
      await node.until(COLLECT_END_MS)
      assert.equal(node.engine.pool.get(id)?.phase, undefined)

      assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), 'stale')
      node.receive(quorum, { reemit: true })
      node.handle({ kind: 'restored', attestation: quorum })
      assert.equal(node.engine.pool.get(id)?.phase, undefined)
      assert.equal(node.getCommits().length, 1)
      assert.deepEqual(node.getPublications(id), [])
      assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
    })
  }

  it('is applied once: a second outcome is ignored', async () => {
    const node = new TestEngine()
    node.receive(quorum)
    await node.until(QUIET_MS)
    node.settle(id, { kind: 'written' })
    assert.deepEqual(node.settle(id, { kind: 'slot-taken' }), [])
    assert.equal(node.engine.pool.get(id)?.phase, 'committed')
  })

  it('is ignored for an unknown statement', () => {
    const node = new TestEngine()
    assert.deepEqual(node.settle(id), [])
  })

  it('removes the statement when it arrives after the collect window', async () => {
    const node = new TestEngine()
    node.receive(quorum)
    await node.until(COLLECT_END_MS + INTERVAL_MS)
    assert.equal(node.engine.pool.get(id)?.phase, 'closed')
    node.settle(id)
    assert.equal(node.getTransitions(id).at(-1), `committed@${COLLECT_END_MS + INTERVAL_MS}`)
    assert.equal(node.engine.pool.get(id)?.phase, undefined)
  })

  it('removes the statement when it arrives after the collect window and the wall clock was set back', async () => {
    const node = new TestEngine()
    node.receive(quorum)
    await node.until(COLLECT_END_MS)
    node.clock.jumpWall(-INTERVAL_MS)
    node.settle(id)
    assert.equal(node.engine.pool.get(id)?.phase, undefined)
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  })
})

it('a statement gives its round a price from its quorum on, also after its row has been written', async () => {
  const node = new TestEngine()
  const getProposals = () => node.engine.pool.getProposals(proposed)
  node.receive(attest(proposed, alice, bob))
  assert.deepEqual(getProposals(), { all: [proposed], withQuorum: [] })
  node.receive(quorum)
  assert.deepEqual(getProposals(), { all: [proposed], withQuorum: [proposed] })
  await node.until(QUIET_MS)
  node.settle(id)
  assert.deepEqual(getProposals(), { all: [proposed], withQuorum: [proposed] })
})
