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
} from '../../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000
const proposed = statement()
const { id } = attest(proposed, alice)

describe('publishing', () => {
  it('publishes a statement when this node proposes or co-signs it', () => {
    const node = new TestEngine()
    node.sign(attest(proposed), alice)
    assert.deepEqual(node.getPublications(id), ['0@0'])
    const other = statement({ proposer: bob.address })
    node.receive(attest(other, bob))
    assert.deepEqual(node.getPublications(attest(other).id), [])
    node.sign(attest(other), alice)
    assert.deepEqual(node.getPublications(attest(other).id), ['0@0'])
  })

  it('publishes a statement when this node’s own signature completes the quorum or arrives after it', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    node.sign(attest(proposed), carol)
    await node.until(1_000)
    node.sign(attest(proposed), dave)
    assert.deepEqual(node.getPublications(id), ['0@0', '0@1000'])
  })

  it('does not publish again when this node’s own signature is already known', () => {
    const node = new TestEngine()
    node.sign(attest(proposed), alice)
    node.sign(attest(proposed), alice)
    assert.deepEqual(node.getPublications(id), ['0@0'])
  })

  it('does not publish signatures that gossipsub has already forwarded', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    node.receive(attest(proposed, alice, carol))
    await node.until(INTERVAL_MS)
    assert.deepEqual(node.getPublications(id), [])
  })
})

describe('re-emitting', () => {
  it('publishes new signatures from a message that was not forwarded', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice), { reemit: true })
    assert.deepEqual(node.getPublications(id), ['0@0'])
    node.receive(attest(proposed, alice, bob), { reemit: true })
    assert.deepEqual(node.getPublications(id), ['0@0', '0@0'])
  })

  it('publishes nothing when the message adds no signature', async () => {
    const node = new TestEngine({ maximumSigners: 3 })
    node.receive(attest(proposed, alice, bob))
    node.receive(attest(proposed, alice, bob), { reemit: true })
    node.receive(attest(proposed, alice, carol))
    node.receive(attest(proposed, alice, dave), { reemit: true })
    await node.until(QUIET_MS)
    assert.deepEqual(node.getPublications(id), [])
  })
})

describe('repeated publishing', () => {
  it('happens 5, 15 and 45 s after the first publication while there is no quorum, with increasing attempt numbers', async () => {
    const node = new TestEngine()
    await node.until(1_000)
    node.sign(attest(proposed), alice)
    await node.until(INTERVAL_MS)
    assert.deepEqual(node.getPublications(id), ['0@1000', '1@6000', '2@16000', '3@46000'])
  })

  it('stops at quorum', async () => {
    const node = new TestEngine()
    node.sign(attest(proposed), alice)
    await node.until(5_000)
    node.receive(attest(proposed, bob, carol))
    await node.until(INTERVAL_MS)
    assert.deepEqual(node.getPublications(id), ['0@0', '1@5000'])
  })

  it('is scheduled from the first publication, regardless of later ones', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice), { reemit: true })
    await node.until(4_000)
    node.sign(attest(proposed), bob)
    await node.until(INTERVAL_MS)
    assert.deepEqual(node.getPublications(id), ['0@0', '0@4000', '1@5000', '2@15000', '3@45000'])
  })

  it('does not happen for statements that this node has not published', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    await node.until(INTERVAL_MS)
    assert.deepEqual(node.getPublications(id), [])
  })

  it('stops at the end of the collect window', async () => {
    const intervalMs = 10_000
    const node = new TestEngine({ intervalMs })
    const short = statement({ round: round(OBSERVED_AT / intervalMs) })
    node.sign(attest(short), alice)
    await node.until(INTERVAL_MS)
    assert.deepEqual(node.getPublications(attest(short).id), ['0@0', '1@5000', '2@15000'])
  })
})

describe('a signed statement restored after a restart', () => {
  it('is published again, including repeats', async () => {
    const node = new TestEngine()
    node.handle({ kind: 'restored', attestation: attest(proposed, alice) })
    await node.until(5_000)
    assert.deepEqual(node.getPublications(id), ['0@0', '1@5000'])
  })

  it('is published again when it was already received from another node', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob))
    node.handle({ kind: 'restored', attestation: attest(proposed, alice, bob) })
    assert.deepEqual(node.getPublications(id), ['0@0'])
  })

  it('is not passed to the co-sign policy', () => {
    const node = new TestEngine()
    node.handle({ kind: 'restored', attestation: attest(proposed, alice) })
    assert.deepEqual(node.getConsideredIds(), [])
  })

  it('starts a new quiet period', async () => {
    const node = new TestEngine()
    await node.until(100_000)
    node.handle({ kind: 'restored', attestation: attest(proposed, alice, bob, carol) })
    await node.until(100_000 + QUIET_MS)
    assert.deepEqual(node.getTransitions(id), ['quorum@100000', 'closed@130000'])
  })

  it('is ignored after its collect window', async () => {
    const node = new TestEngine()
    await node.until(2 * INTERVAL_MS)
    node.handle({ kind: 'restored', attestation: attest(proposed, alice) })
    assert.deepEqual(node.effects, [])
  })
})
