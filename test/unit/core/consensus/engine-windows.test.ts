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
} from '../../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000
const COLLECT_END_MS = 2 * INTERVAL_MS
const proposed = statement()
const { id } = attest(proposed, alice)

function assertNoneStored(node: TestEngine): void {
  assert.deepEqual(node.engine.pool.countByPhase(), {
    collecting: 0,
    quorum: 0,
    closed: 0,
    committed: 0,
    disputed: 0,
    parked: 0,
    expired: 0,
  })
  assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  assert.equal(node.clock.pending, 0)
}

describe('the collect window', () => {
  it('ends with the following round, when statements without quorum expire', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    await node.until(COLLECT_END_MS - 1)
    assert.equal(node.engine.pool.get(id)?.phase, 'collecting')
    await node.until(COLLECT_END_MS)
    assert.deepEqual(node.getTransitions(id), [`expired@${COLLECT_END_MS}`])
    assertNoneStored(node)
  })

  it('accepts the signature that completes the quorum in its last millisecond', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    await node.until(COLLECT_END_MS - 1)
    node.receive(attest(proposed, alice, carol))
    await node.until(COLLECT_END_MS + QUIET_MS)
    assert.deepEqual(node.getTransitions(id), [
      `quorum@${COLLECT_END_MS - 1}`,
      `closed@${COLLECT_END_MS - 1 + QUIET_MS}`,
    ])
    assert.equal(node.getCommits().length, 1)
  })

  it('ends at the same time for a statement observed at the end of its round', async () => {
    const node = new TestEngine()
    const last = statement({ observedAt: OBSERVED_AT + INTERVAL_MS - 1 })
    await node.until(INTERVAL_MS - 1)
    node.receive(attest(last, alice))
    await node.until(COLLECT_END_MS)
    assert.deepEqual(node.getTransitions(attest(last).id), [`expired@${COLLECT_END_MS}`])
  })

  it('rejects statements as stale after it has ended', async () => {
    const node = new TestEngine()
    await node.until(COLLECT_END_MS - 1)
    assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), undefined)
    await node.until(COLLECT_END_MS)
    assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), 'stale')
    assert.deepEqual(node.receive(attest(proposed, alice)), [])
    assert.deepEqual(node.sign(attest(proposed), alice), [])
    assertNoneStored(node)
  })

  it('accepts a statement observed 10 s in the future, and rejects a later one as early', () => {
    const node = new TestEngine()
    const ahead = statement({ observedAt: OBSERVED_AT + 10_000 })
    const tooFar = statement({ observedAt: OBSERVED_AT + 10_001, proposer: bob.address })
    assert.equal(node.engine.pool.findNotAddedReason(attest(ahead).id, ahead, node.clock.now()), undefined)
    assert.equal(node.engine.pool.findNotAddedReason(attest(tooFar).id, tooFar, node.clock.now()), 'early')
    node.receive(attest(ahead, alice))
    node.receive(attest(tooFar, bob))
    assert.equal(node.engine.pool.countByPhase().collecting, 1)
  })

  it('accepts no signatures after its end while the row is not yet committed', async () => {
    const node = new TestEngine()
    await node.until(COLLECT_END_MS - 10_000)
    node.receive(attest(proposed, alice, bob, carol))
    await node.until(COLLECT_END_MS)
    node.receive(attest(proposed, alice, dave), { reemit: true })
    node.sign(attest(proposed), dave)
    assert.equal(node.engine.pool.get(id)?.signatures.size, 3)
    assert.deepEqual(node.getPublications(id), [])
  })

  it('ends separately for each round', async () => {
    const node = new TestEngine()
    const next = statement({ observedAt: OBSERVED_AT + INTERVAL_MS })
    node.receive(attest(proposed, alice))
    await node.until(INTERVAL_MS)
    node.receive(attest(next, alice))
    await node.until(COLLECT_END_MS)
    assert.equal(node.engine.pool.get(id)?.phase, undefined)
    assert.equal(node.engine.pool.get(attest(next).id)?.phase, 'collecting')
    await node.until(COLLECT_END_MS + INTERVAL_MS)
    assertNoneStored(node)
  })

  it('releases the slot when it ends', async () => {
    const node = new TestEngine()
    const two = [statement({ price: price('1') }), statement({ price: price('2') })]
    for (const one of two) node.receive(attest(one, alice))
    assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), 'slot-full')
    await node.until(COLLECT_END_MS)
    node.clock.jumpWall(-INTERVAL_MS)
    assert.equal(node.engine.pool.findNotAddedReason(id, proposed, node.clock.now()), undefined)
  })
})

describe('a statement with a quorum does not expire', () => {
  for (const phase of ['quorum', 'closed'] as const) {
    it(`in phase ${phase}: it is kept until its write outcome, and then removed`, async () => {
      const node = new TestEngine({ quietPeriodMs: phase === 'quorum' ? 2 * COLLECT_END_MS : QUIET_MS })
      node.receive(attest(proposed, alice, bob, carol))
      await node.until(COLLECT_END_MS + 1)
      assert.equal(node.engine.pool.get(id)?.phase, phase)
      await node.until(10 * COLLECT_END_MS)
      assert.equal(node.getCommits().length, 1)
      node.settle(id, { kind: 'present' })
      assertNoneStored(node)
    })
  }
})

describe('engine state', () => {
  it('is removed after the collect window for every write outcome', async () => {
    const node = new TestEngine()
    const kinds = ['written', 'present', 'slot-taken', 'rejected'] as const
    const settled = kinds.map((kind, index) => ({
      outcome: kind === 'rejected' ? { kind, reason: 'too large' } : { kind },
      statement: statement({ pair: `P${index}-USD` }),
    }))
    for (const { statement: one } of settled) node.receive(attest(one, alice, bob, carol), { reemit: true })
    node.receive(attest(proposed, alice))
    node.sign(attest(statement({ proposer: dave.address })), dave)
    node.handle({ kind: 'restored', attestation: attest(statement({ proposer: bob.address }), bob, alice) })
    await node.until(QUIET_MS)
    for (const { statement: one, outcome } of settled) node.settle(attest(one).id, outcome)
    assert.deepEqual(node.engine.pool.countByPhase(), {
      collecting: 3,
      quorum: 0,
      closed: 0,
      committed: 2,
      disputed: 1,
      parked: 1,
      expired: 0,
    })
    await node.until(COLLECT_END_MS)
    assertNoneStored(node)
  })
})

describe('a wall clock', () => {
  it('set forward ends collect windows, but does not shorten quiet periods', async () => {
    const node = new TestEngine()
    const other = statement({ proposer: dave.address })
    node.receive(attest(proposed, alice, bob, carol))
    node.receive(attest(other, dave))
    await node.until(1_000)
    node.clock.jumpWall(COLLECT_END_MS)
    node.handle({ kind: 'tick' })
    assert.deepEqual(node.getTransitions(attest(other).id), ['expired@1000'])
    assert.deepEqual(node.getCommits(), [])
    await node.until(QUIET_MS)
    assert.equal(node.getCommits().length, 1)
  })

  for (const hours of [-24, 24]) {
    it(`set by ${hours} h while signatures arrive does not change the closing or commit time`, async () => {
      const node = new TestEngine({ intervalMs: 48 * 3_600_000 })
      const long = statement({ round: round(Math.floor(OBSERVED_AT / (48 * 3_600_000))) })
      node.receive(attest(long, alice, bob))
      node.clock.jumpWall(hours * 3_600_000)
      const observed = hours < 0 ? node.sign(attest(long), carol) : node.receive(attest(long, alice, carol))
      assert.ok(observed.length > 0)
      await node.until(QUIET_MS - 1)
      assert.deepEqual(node.getCommits(), [])
      await node.until(QUIET_MS)
      assert.deepEqual(node.getTransitions(attest(long).id), ['quorum@0', `closed@${QUIET_MS}`])
      assert.equal(node.getCommits().length, 1)
    })
  }

  it('set back extends collect windows by the same time, and all state is removed afterwards', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    node.clock.jumpWall(-60_000)
    await node.until(COLLECT_END_MS)
    assert.equal(node.engine.pool.get(id)?.phase, 'collecting')
    await node.until(COLLECT_END_MS + 60_000)
    assert.deepEqual(node.getTransitions(id), [`expired@${COLLECT_END_MS + 60_000}`])
    assertNoneStored(node)
  })

  it('set forward and back again leaves no state behind', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol))
    node.clock.jumpWall(COLLECT_END_MS)
    node.handle({ kind: 'tick' })
    node.clock.jumpWall(-COLLECT_END_MS)
    await node.until(QUIET_MS)
    node.settle(id)
    await node.until(COLLECT_END_MS)
    assertNoneStored(node)
  })
})

function getNextDelayMs(node: TestEngine): number | undefined {
  return node.engine.getNextTickDelayMs(node.clock.now())
}

describe('nextDelayMs', () => {
  it('is undefined when there are no statements', () => {
    assert.equal(getNextDelayMs(new TestEngine()), undefined)
  })

  it('is the time until the end of the collect window for a received statement without quorum', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    assert.equal(getNextDelayMs(node), COLLECT_END_MS)
    await node.until(1_234)
    assert.equal(getNextDelayMs(node), COLLECT_END_MS - 1_234)
    node.clock.jumpWall(1_000)
    assert.equal(getNextDelayMs(node), COLLECT_END_MS - 2_234)
  })

  it('is the time until the next repeat, then until the commit, and then until the end of the collect window', async () => {
    const node = new TestEngine()
    node.sign(attest(proposed), alice)
    assert.equal(getNextDelayMs(node), 5_000)
    await node.until(5_000)
    assert.equal(getNextDelayMs(node), 10_000)
    await node.until(15_000)
    node.receive(attest(proposed, bob, carol))
    assert.equal(getNextDelayMs(node), QUIET_MS)
    await node.until(15_000 + QUIET_MS)
    node.settle(id)
    assert.equal(getNextDelayMs(node), COLLECT_END_MS - 45_000)
  })

  it('is the time until closing when that is before the commit', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol))
    await node.until(QUIET_MS - 1)
    node.receive(attest(proposed, alice, dave))
    await node.until(QUIET_MS)
    assert.equal(getNextDelayMs(node), QUIET_MS - 1)
  })

  it('is 0 when an action is overdue', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    node.clock.jumpWall(2 * COLLECT_END_MS)
    assert.equal(getNextDelayMs(node), 0)
  })

  it('wakes the engine at most three times for a statement', async () => {
    const node = new TestEngine()
    node.sign(attest(proposed), alice)
    node.receive(attest(proposed, bob, carol))
    await node.until(QUIET_MS)
    node.settle(id)
    await node.until(10 * COLLECT_END_MS)
    assert.ok(node.wakes <= 3, `${node.wakes} wakes`)
  })
})

describe('an engine with overdue actions', () => {
  it('performs all of them once, in order, at the next tick', async () => {
    const node = new TestEngine()
    node.sign(attest(proposed), alice)
    const late = { wallMs: OBSERVED_AT + 50_000, monoMs: node.clock.now().monoMs + 50_000 }
    const effects = node.engine.handle({ kind: 'tick' }, late)
    assert.deepEqual(
      effects.map((effect) => (effect.kind === 'publish' ? effect.attempt : effect.kind)),
      [1, 2, 3],
    )
    assert.deepEqual(node.engine.handle({ kind: 'tick' }, late), [])
  })

  it('closes a statement before it processes a received signature', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol))
    const late = { wallMs: OBSERVED_AT + 70_000, monoMs: node.clock.now().monoMs + 70_000 }
    const received = { kind: 'received', attestation: attest(proposed, alice, dave), reemit: true } as const
    assert.deepEqual(
      node.engine.handle(received, late).map(({ kind }) => kind),
      ['moved', 'commit', 'signature'],
    )
    assert.equal(node.engine.pool.get(id)?.signatures.has(dave.address), false)
  })
})
