import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestEngine, attestFake as attest, createSignedRefusal } from '../../../helpers/core/test-engine.ts'
import { INTERVAL_MS, alice, bob, carol, dave, statement } from '../../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000
const COLLECT_END_MS = 2 * INTERVAL_MS
const proposed = statement()
const { id } = attest(proposed, alice)

function createEngineHolding(
  ...signers: Parameters<typeof attest> extends [unknown, ...infer Rest] ? Rest : never
): TestEngine {
  const node = new TestEngine()
  node.receive(attest(proposed, alice, ...signers))
  return node
}

describe('a refusal', () => {
  it('is stored with its statement, and reported once', () => {
    const node = createEngineHolding()
    const refusal = createSignedRefusal(id, { signer: bob, reason: 'feed-down' })
    assert.deepEqual(node.handle({ kind: 'refused', refusal }), [{ kind: 'refused', id, refusal }])
    assert.deepEqual(node.handle({ kind: 'refused', refusal }), [])
    assert.deepEqual(node.engine.pool.get(id)?.refusals, new Map([[bob.address, refusal]]))
  })

  it('is not replaced by a later refusal from the same signer with another reason', () => {
    const node = createEngineHolding()
    node.refuse(id, bob, 'feed-down')
    assert.deepEqual(node.refuse(id, bob, 'deviation'), [])
    assert.equal(node.engine.pool.get(id)?.refusals.get(bob.address)?.refusal.reason, 'feed-down')
  })

  it('is ignored for an unknown statement', () => {
    const node = new TestEngine()
    assert.deepEqual(node.refuse(id, bob), [])
    assert.equal(node.engine.pool.get(id)?.refusals, undefined)
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  })

  it('is ignored if its signer has signed the statement, and removed when its signer signs later', () => {
    const node = createEngineHolding(bob)
    assert.deepEqual(node.refuse(id, bob), [])
    node.refuse(id, carol)
    node.receive(attest(proposed, alice, carol))
    assert.deepEqual(node.engine.pool.get(id)?.refusals, new Map())
    assert.deepEqual(node.refuse(id, carol), [])
  })

  it('is ignored when the maximum number is stored, and accepted again after one of these signers has signed', () => {
    const node = new TestEngine({ maximumSigners: 2 })
    node.receive(attest(proposed, alice))
    assert.equal(node.engine.pool.get(id)?.roomForRefusals, 2)
    node.refuse(id, bob)
    node.refuse(id, carol)
    assert.equal(node.engine.pool.get(id)?.roomForRefusals, 0)
    assert.deepEqual(node.refuse(id, dave), [])
    node.receive(attest(proposed, alice, carol))
    assert.equal(node.engine.pool.get(id)?.roomForRefusals, 1)
    assert.equal(node.refuse(id, dave).length, 1)
    assert.deepEqual([...(node.engine.pool.get(id)?.refusals.keys() ?? [])], [bob.address, dave.address])
  })

  it('cannot be stored for an unknown statement', () => {
    assert.equal(new TestEngine().engine.pool.get(id)?.roomForRefusals, undefined)
  })

  it('is accepted after the row was written, and removed with the statement', async () => {
    const node = createEngineHolding(bob, carol)
    await node.until(QUIET_MS)
    node.settle(id)
    node.refuse(id, dave)
    assert.equal(node.engine.pool.get(id)?.refusals.size, 1)
    await node.until(COLLECT_END_MS)
    assert.equal(node.engine.pool.get(id)?.refusals, undefined)
  })

  it('is ignored after the collect window while the statement waits for its write outcome', async () => {
    const node = createEngineHolding(bob, carol)
    await node.until(COLLECT_END_MS)
    assert.deepEqual(node.refuse(id, dave), [])
    assert.equal(node.engine.pool.get(id)?.refusals.size, 0)
  })

  it('does not delay the commit or cause publishing', async () => {
    const node = createEngineHolding(bob, carol)
    await node.until(10_000)
    node.refuse(id, dave)
    await node.until(QUIET_MS)
    assert.deepEqual(
      node.getCommits().map(({ atMs }) => atMs),
      [QUIET_MS],
    )
    assert.deepEqual(node.getPublications(id), [])
  })
})

describe('an expired statement', () => {
  it('is reported with the refusals that it received', async () => {
    const node = createEngineHolding()
    node.refuse(id, bob, 'deviation')
    node.refuse(id, carol, 'no-memory')
    await node.until(COLLECT_END_MS)
    const moves = node.effects.flatMap(({ effect }) => (effect.kind === 'moved' ? [effect] : []))
    assert.deepEqual(
      moves.map(({ to, snapshot: { refusals } }) => [
        to,
        [...refusals].map(([signer, { refusal }]) => [signer, refusal.reason]),
      ]),
      [
        [
          'expired',
          [
            [bob.address, 'deviation'],
            [carol.address, 'no-memory'],
          ],
        ],
      ],
    )
  })
})
