import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestEngine, attestFake as attest } from '../../../helpers/core/test-engine.ts'
import {
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  price,
  statement,
  testSigners,
} from '../../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000
const proposed = statement()
const { id } = attest(proposed, alice)

describe('quorum', () => {
  it('is reached with exactly the minimum number of distinct signers', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    node.receive(attest(proposed, alice, bob))
    assert.equal(node.engine.pool.get(id)?.phase, 'collecting')
    node.receive(attest(proposed, alice, carol))
    assert.equal(node.engine.pool.get(id)?.phase, 'quorum')
    assert.deepEqual(node.getTransitions(id), ['quorum@0'])
  })

  it('can be reached with a single message', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol))
    assert.deepEqual(node.getTransitions(id), ['quorum@0'])
  })

  it('includes the signature of this node', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    node.sign(attest(proposed), carol)
    assert.equal(node.engine.pool.get(id)?.phase, 'quorum')
  })

  it('is reached by a proposal of this node when the minimum is one signer', () => {
    const node = new TestEngine({ minimumSigners: 1 })
    node.sign(attest(proposed), alice)
    assert.deepEqual(node.getTransitions(id), ['quorum@0'])
  })

  it('counts each signer once', () => {
    const node = new TestEngine()
    for (let i = 0; i < 5; i++) node.receive(attest(proposed, alice, bob))
    assert.equal(node.engine.pool.get(id)?.signatures.size, 2)
    assert.equal(node.engine.pool.get(id)?.phase, 'collecting')
  })

  it('requires the signature of the proposer: attestations without it are ignored', () => {
    const node = new TestEngine()
    assert.deepEqual(node.receive(attest(proposed, bob, carol, dave)), [])
    assert.equal(node.engine.pool.get(id)?.phase, undefined)
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  })

  it("counts signatures that arrive without the proposer's if the proposer's is already known", () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    node.receive(attest(proposed, bob, carol))
    assert.equal(node.engine.pool.get(id)?.phase, 'quorum')
  })

  it('keeps the first of two signatures by the same signer', () => {
    const node = new TestEngine()
    const first = attest(proposed, alice)
    node.receive(first)
    node.receive({ ...first, signatures: new Map([[alice.address, new Uint8Array(65)]]) })
    assert.deepEqual(node.engine.pool.get(id)?.signatures, first.signatures)
  })
})

describe('the co-sign policy', () => {
  it('is consulted once per statement, when the statement is first received', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    node.receive(attest(proposed, alice, bob))
    node.receive(attest(proposed, alice, bob, carol))
    assert.deepEqual(node.getConsideredIds(), [id])
  })

  it('is consulted about a statement that is received with a quorum', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol))
    assert.deepEqual(node.getConsideredIds(), [id])
  })

  it('is not consulted about statements that are closed or signed by this node', () => {
    const node = new TestEngine({ maximumSigners: 3 })
    node.receive(attest(proposed, alice, bob, carol))
    node.sign(attest(statement({ proposer: dave.address })), dave)
    assert.deepEqual(node.getConsideredIds(), [])
  })
})

describe('closing a statement', () => {
  it('happens immediately at the maximum number of signers', async () => {
    const node = new TestEngine({ maximumSigners: 4 })
    node.receive(attest(proposed, alice, bob, carol))
    await node.until(1_000)
    node.receive(attest(proposed, alice, dave))
    assert.deepEqual(node.getTransitions(id), ['quorum@0', 'closed@1000'])
  })

  it('follows the quorum phase when minimum and maximum are equal', () => {
    const node = new TestEngine({ minimumSigners: 3, maximumSigners: 3 })
    node.receive(attest(proposed, alice, bob, carol))
    assert.deepEqual(node.getTransitions(id), ['quorum@0', 'closed@0'])
  })

  it('limits signatures to the maximum, also within one attestation', () => {
    const node = new TestEngine({ maximumSigners: 4 })
    node.receive(attest(proposed, ...testSigners(6)))
    assert.equal(node.engine.pool.get(id)?.signatures.size, 4)
    assert.equal(node.engine.pool.get(id)?.phase, 'closed')
  })

  it('happens exactly two quiet periods after quorum while signatures keep arriving', async () => {
    const node = new TestEngine()
    const signers = testSigners(8)
    node.receive(attest(proposed, alice, bob, carol))
    for (const [index, signer] of signers.slice(3).entries()) {
      await node.until((index + 1) * 11_000)
      node.receive(attest(proposed, alice, signer))
    }
    await node.until(2 * QUIET_MS - 1)
    assert.equal(node.engine.pool.get(id)?.phase, 'quorum')
    await node.until(2 * QUIET_MS)
    assert.deepEqual(node.getTransitions(id), ['quorum@0', 'closed@60000'])
  })

  it('accepts signatures until just before the closing time, and none at the closing time', async () => {
    const [, , , , eve, frank] = testSigners(6)
    assert.ok(eve && frank)
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol))
    await node.until(QUIET_MS - 1)
    node.receive(attest(proposed, alice, dave))
    await node.until(2 * QUIET_MS - 2)
    node.receive(attest(proposed, alice, eve))
    await node.until(2 * QUIET_MS)
    node.receive(attest(proposed, alice, frank), { reemit: true })
    assert.equal(node.engine.pool.get(id)?.signatures.has(eve.address), true)
    assert.equal(node.engine.pool.get(id)?.signatures.has(frank.address), false)
    assert.deepEqual(node.getPublications(id), [])
  })

  it('makes further signatures late: they are not added or published, and do not delay the commit', async () => {
    const node = new TestEngine({ maximumSigners: 3 })
    node.receive(attest(proposed, alice, bob, carol))
    await node.until(10_000)
    assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), 'late')
    assert.deepEqual(node.receive(attest(proposed, alice, dave), { reemit: true }), [])
    assert.deepEqual(node.sign(attest(proposed), dave), [])
    await node.until(QUIET_MS)
    const [commit, ...more] = node.getCommits()
    assert.deepEqual(more, [])
    assert.equal(commit?.atMs, QUIET_MS)
    assert.equal(commit.row.attestation.signatures.size, 3)
  })
})

describe('the information about a statement', () => {
  it('includes how long signatures are still collected, and when the row is due', async () => {
    const node = new TestEngine({ maximumSigners: 5 })
    const getDeadlines = (lateMs = 0): unknown => {
      const { wallMs, monoMs } = node.clock.now()
      const { quietEndsInMs, closesInMs } =
        node.engine.pool.get(id)?.snapshot({ wallMs, monoMs: monoMs + lateMs }) ?? {}
      return [quietEndsInMs, closesInMs]
    }
    node.receive(attest(proposed, alice, bob))
    assert.deepEqual(getDeadlines(), [undefined, undefined])
    node.receive(attest(proposed, carol))
    assert.deepEqual(getDeadlines(), [QUIET_MS, 2 * QUIET_MS])
    assert.deepEqual(getDeadlines(2 * QUIET_MS + 1), [0, 0], 'the timer is late')
    await node.until(20_000)
    node.receive(attest(proposed, dave))
    assert.deepEqual(getDeadlines(), [QUIET_MS, 40_000])
    await node.until(25_000)
    node.receive(attest(proposed, ...testSigners(5)))
    assert.deepEqual(getDeadlines(), [QUIET_MS, 0], 'it is closed')
    await node.until(25_000 + QUIET_MS)
    node.settle(id)
    assert.deepEqual(getDeadlines(), [undefined, undefined])
  })

  it('includes who signed and when, whether in the set or too late for it, and reports each signer once', async () => {
    const node = new TestEngine({ maximumSigners: 3 })
    node.receive(attest(proposed, alice))
    await node.until(1_000)
    for (let i = 0; i < 2; i++) node.receive(attest(proposed, bob, carol, dave))
    const reported = node.effects.flatMap(({ atMs, effect }) =>
      effect.kind === 'signature' ? [[atMs, effect.signer, effect.late]] : [],
    )
    assert.equal(node.effects.filter(({ effect }) => effect.kind === 'added').length, 1)
    assert.deepEqual(reported, [
      [0, alice.address, false],
      [1_000, bob.address, false],
      [1_000, carol.address, false],
      [1_000, dave.address, true],
    ])
    const moved = node.effects.flatMap(({ effect }) => (effect.kind === 'moved' ? [effect.ageMs] : []))
    assert.deepEqual(moved, [1_000, 1_000], 'to a quorum, and closed')
    const { signedAtMs } = node.engine.pool.get(id)?.snapshot(node.clock.now()) ?? {}
    assert.equal(signedAtMs?.get(bob.address), OBSERVED_AT + 1_000)
  })

  it('omits when it was first seen and when it was signed, after a restart', () => {
    const row = { attestation: attest(proposed, alice, bob, carol), lastSignedAtMs: OBSERVED_AT }
    for (const event of [{ kind: 'restored', ...row } as const, { kind: 'pending-row', row } as const]) {
      const node = new TestEngine()
      const [moved] = node.handle(event)
      assert.ok(moved?.kind === 'moved')
      assert.deepEqual([moved.ageMs, moved.snapshot.signedAtMs.size], [undefined, 0])
      assert.ok(node.effects.every(({ effect }) => effect.kind !== 'signature'))
    }
  })
})

describe('a slot', () => {
  const second = statement({ price: price('3021.456') })
  const third = statement({ price: price('3021.457') })
  const otherSlots = [
    statement({ pair: 'BTC-USD' }),
    statement({ proposer: bob.address }),
    statement({ network: 'another' }),
  ]

  it('accepts two statements, as proof of equivocation, and rejects a third with code slot-full', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    assert.equal(node.engine.pool.findNotAddedReason(attest(second).id, second, node.clock.now()), undefined)
    node.receive(attest(second, alice))
    assert.equal(node.engine.pool.findNotAddedReason(attest(third).id, third, node.clock.now()), 'slot-full')
    assert.deepEqual([node.receive(attest(third, alice)), node.sign(attest(third), alice)], [[], []])
    assert.equal(node.engine.pool.get(attest(third).id)?.phase, undefined)
  })

  it('still accepts signatures for both statements when it is full', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    node.receive(attest(second, alice))
    assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), undefined)
    node.receive(attest(second, alice, bob, carol))
    assert.equal(node.engine.pool.get(attest(second).id)?.phase, 'quorum')
  })

  for (const other of otherSlots) {
    it(`is independent of statements for ${other.network} ${other.pair} ${other.proposer.slice(0, 8)}`, () => {
      const node = new TestEngine()
      node.receive(attest(proposed, alice))
      node.receive(attest(second, alice))
      assert.equal(node.engine.pool.findNotAddedReason(attest(other).id, other, node.clock.now()), undefined)
    })
  }

  it('commits both statements when both reach quorum', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol))
    node.receive(attest(second, alice, bob, carol))
    await node.until(QUIET_MS)
    assert.deepEqual(
      node.getCommits().map(({ row }) => row.attestation.id),
      [id, attest(second).id],
    )
  })
})
