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
  price,
  round,
  statement,
  testSigner,
  testSigners,
} from '../../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000
const COLLECT_END_MS = 2 * INTERVAL_MS
const proposed = statement()
const quorum = attest(proposed, alice, bob, carol)
const { id } = quorum
const getKinds = (effects: readonly { readonly kind: string }[]): string[] => effects.map(({ kind }) => kind)

describe('a pending row', () => {
  it('is not created below quorum', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob), { reemit: true })
    node.sign(attest(statement({ proposer: dave.address })), dave)
    assert.deepEqual(node.getDiskWrites(), [])
  })

  it('is created when quorum is reached, before the statement is published', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    assert.deepEqual(getKinds(node.sign(quorum, carol)), ['moved', 'keep', 'publish'])
    assert.deepEqual(
      node.getDiskWrites().map(({ row }) => row),
      [{ attestation: quorum, lastSignedAtMs: OBSERVED_AT }],
    )
  })

  it('is updated with every added signature and its time until the statement is closed', async () => {
    const node = new TestEngine({ maximumSigners: 5 })
    node.receive(quorum)
    await node.until(1_000)
    node.receive(attest(proposed, alice, dave))
    await node.until(2_000)
    assert.deepEqual(getKinds(node.receive(attest(proposed, testSigner(9)))), ['moved', 'keep'])
    node.receive(attest(proposed, testSigner(10)))
    await node.until(COLLECT_END_MS)
    assert.deepEqual(
      node
        .getDiskWrites()
        .map(({ atMs, row }) => [atMs, row.attestation.signatures.size, row.lastSignedAtMs - OBSERVED_AT]),
      [
        [0, 3, 0],
        [1_000, 4, 1_000],
        [2_000, 5, 2_000],
      ],
    )
    assert.deepEqual(node.getCommits()[0]?.row, node.getDiskWrites().at(-1)?.row)
  })

  it('is not updated by known signatures or by signatures that arrive after the row was written', async () => {
    const node = new TestEngine()
    node.receive(quorum)
    node.receive(quorum, { reemit: true })
    await node.until(QUIET_MS)
    node.settle(id)
    node.receive(attest(proposed, alice, dave))
    assert.equal(node.getDiskWrites().length, 1)
  })
})

describe('a pending row restored after a restart', () => {
  for (const [age, late] of [
    ['in its collect window', 0],
    ['long after its collect window', 1_000 * INTERVAL_MS],
    ['after the wall clock was set back', -INTERVAL_MS],
  ] as const) {
    it(`is accepted ${age}, and committed after one quiet period with the time of its last signature`, async () => {
      const node = new TestEngine()
      node.clock.jumpWall(late)
      node.restorePendingRow(quorum, OBSERVED_AT + 77)
      assert.deepEqual(node.getTransitions(id), ['quorum@0'])
      assert.equal(node.engine.pool.countByPhase().quorum, 1)
      await node.until(QUIET_MS - 1)
      assert.deepEqual(node.getCommits(), [])
      await node.until(QUIET_MS)
      assert.deepEqual(node.getCommits(), [
        { atMs: QUIET_MS, row: { attestation: quorum, lastSignedAtMs: OBSERVED_AT + 77 } },
      ])
      assert.deepEqual([node.getDiskWrites(), node.getPublications(id), node.getConsideredIds()], [[], [], []])
    })
  }

  it('is removed after the write outcome when its collect window has ended', async () => {
    const node = new TestEngine()
    node.clock.jumpWall(COLLECT_END_MS)
    node.restorePendingRow(quorum)
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), QUIET_MS)
    await node.until(QUIET_MS)
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
    node.settle(id)
    assert.equal(node.engine.pool.get(id)?.phase, undefined)
    assert.equal(node.engine.pool.countInSlot(proposed), 0)
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  })

  it('is kept after the write outcome until its collect window ends', async () => {
    const node = new TestEngine()
    node.restorePendingRow(quorum)
    await node.until(QUIET_MS)
    node.settle(id)
    assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), 'settled')
    await node.until(COLLECT_END_MS)
    assert.equal(node.engine.pool.get(id)?.phase, undefined)
  })

  it('accepts signatures during its collect window, and none afterwards', async () => {
    const open = new TestEngine()
    open.restorePendingRow(quorum)
    await open.until(1_000)
    open.receive(attest(proposed, alice, dave))
    await open.until(1_000 + QUIET_MS)
    assert.equal(open.getDiskWrites()[0]?.row.attestation.signatures.size, 4)
    assert.deepEqual(
      open.getCommits().map(({ atMs, row }) => [atMs, row.attestation.signatures.size]),
      [[31_000, 4]],
    )

    const ended = new TestEngine()
    ended.clock.jumpWall(COLLECT_END_MS)
    ended.restorePendingRow(quorum)
    ended.receive(attest(proposed, alice, dave), { reemit: true })
    ended.sign(attest(proposed), testSigner(9))
    ended.refuse(id, testSigner(10))
    assert.equal(ended.engine.pool.get(id)?.signatures.size, 3)
    assert.equal(ended.engine.pool.findNotAddedReason(id, proposed, ended.clock.now()), 'stale')
  })

  it('is restored only once', async () => {
    const node = new TestEngine()
    node.restorePendingRow(quorum)
    node.restorePendingRow(quorum)
    node.handle({ kind: 'restored', attestation: quorum })
    await node.until(COLLECT_END_MS)
    assert.equal(node.getCommits().length, 1)
    node.settle(id)
    assert.equal(node.engine.pool.get(id)?.phase, undefined)
  })

  it('is ignored below quorum or without the signature of the proposer', () => {
    const node = new TestEngine()
    assert.deepEqual(node.restorePendingRow(attest(proposed, alice, bob)), [])
    assert.deepEqual(node.restorePendingRow(attest(proposed, bob, carol, dave)), [])
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  })

  it('keeps all its signers when the round has reached its signer limit', () => {
    const node = new TestEngine({ signersPerRound: 3 })
    for (const signer of testSigners(9).slice(6)) node.receive(attest(statement({ proposer: signer.address }), signer))
    node.restorePendingRow(quorum)
    assert.equal(node.engine.pool.get(id)?.signatures.size, 3)
    for (const { address } of [alice, bob, carol]) assert.ok(node.engine.pool.acceptsSigner(proposed.round, address))
    assert.ok(!node.engine.pool.acceptsSigner(proposed.round, dave.address))
    assert.equal(node.engine.pool.get(id)?.phase, 'quorum')
  })

  it('and a conflicting pending row are both committed, and signers of both are reported for equivocation', async () => {
    const rival = attest(statement({ price: price('3021.46') }), alice, bob, dave)
    for (const late of [0, COLLECT_END_MS]) {
      const node = new TestEngine()
      node.clock.jumpWall(late)
      node.restorePendingRow(quorum)
      node.restorePendingRow(rival)
      assert.equal(node.engine.pool.isContested(proposed), true)
      assert.deepEqual(
        node.getEquivocations().map(({ signer }) => signer),
        [alice.address, bob.address],
      )
      await node.until(QUIET_MS)
      assert.equal(node.getCommits().length, 2)
      node.settle(id)
      node.settle(rival.id, { kind: 'slot-taken' })
      assert.equal(node.getTransitions(rival.id).at(-1), `disputed@${QUIET_MS}`)
      await node.until(COLLECT_END_MS)
      assert.equal(node.engine.pool.countInSlot(proposed), 0)
    }
  })

  it('is accepted when its slot already has two statements', () => {
    const node = new TestEngine()
    for (const text of ['1', '2']) node.receive(attest(statement({ price: price(text) }), alice))
    node.restorePendingRow(quorum)
    assert.equal(node.engine.pool.get(id)?.phase, 'quorum')
  })

  it('does not change the timing of other rounds', async () => {
    const node = new TestEngine()
    const other = statement({ observedAt: OBSERVED_AT + INTERVAL_MS, proposer: dave.address })
    node.clock.jumpWall(INTERVAL_MS)
    node.receive(attest(other, dave))
    node.restorePendingRow(attest(statement({ round: round(0), observedAt: 0 }), alice, bob, carol))
    await node.until(COLLECT_END_MS)
    assert.deepEqual(node.getTransitions(attest(other).id), [`expired@${COLLECT_END_MS}`])
    assert.ok(node.wakes <= 5, `${node.wakes} wakes`)
  })
})
