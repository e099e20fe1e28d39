import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { validateEquivocation } from '../../../../src/core/consensus/equivocation.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { TestEngine, attestFake as attest } from '../../../helpers/core/test-engine.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import {
  INTERVAL_MS,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  digest,
  price,
  statement,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const QUIET_MS = 30_000
const COLLECT_END_MS = 2 * INTERVAL_MS
const proposed = statement()
const rival = statement({ price: price('3021.456') })
const third = statement({ price: price('3021.457') })
const eve = testSigner(5)
const ids = [digest(proposed), digest(rival)].toSorted()

/** Returns the signers that equivocated, in order of detection. */
function getReportedSigners(node: TestEngine): string[] {
  return node.getEquivocations().map(({ signer }) => signer)
}

function getAddresses(...signers: readonly TestSigner[]): string[] {
  return signers.map(({ address }) => address)
}

describe('a proposer of two statements in one slot', () => {
  for (const [name, first, second] of [
    ['in one order', proposed, rival],
    ['in the other order', rival, proposed],
  ] as const) {
    it(`is reported with the same proof when the statements arrive ${name}`, () => {
      const node = new TestEngine()
      node.receive(attest(first, alice, bob))
      assert.deepEqual(node.getEquivocations(), [])
      node.receive(attest(second, alice, carol))
      const [equivocation, ...more] = node.getEquivocations()
      assert.ok(equivocation)
      assert.deepEqual(more, [])
      const { network, pair, round, proposer } = proposed
      assert.deepEqual(equivocation.slot, { network, pair, round, proposer })
      assert.equal(equivocation.signer, alice.address)
      assert.deepEqual(
        equivocation.statements.map(({ id }) => id),
        ids,
      )
      assert.equal(validateEquivocation(createKeyedHashCurve(), equivocation), undefined)
    })
  }

  it('is reported once when the statements are received repeatedly or a third one arrives', () => {
    const node = new TestEngine()
    for (let i = 0; i < 3; i++) for (const one of [proposed, rival, third]) node.receive(attest(one, alice))
    assert.deepEqual(getReportedSigners(node), getAddresses(alice))
  })

  it('is reported before the co-sign policy is consulted about the second statement', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice))
    assert.deepEqual(
      node.receive(attest(rival, alice)).map(({ kind }) => kind),
      ['equivocation', 'consider'],
    )
  })

  for (const [name, other] of [
    ['pair', statement({ pair: 'BTC-USD' })],
    ['round', statement({ observedAt: proposed.observedAt - INTERVAL_MS })],
    ['network', statement({ network: 'another' })],
  ] as const) {
    it(`is not reported when the second statement has another ${name}`, () => {
      const node = new TestEngine()
      node.receive(attest(proposed, alice, bob))
      node.receive(attest(other, alice, bob))
      assert.deepEqual(node.getEquivocations(), [])
      assert.equal(node.engine.pool.isContested(proposed), false)
    })
  }
})

describe('a co-signer of two statements in one slot', () => {
  const orders: Record<string, (node: TestEngine) => void> = {
    'received with both statements': (node) => {
      node.receive(attest(proposed, alice, bob))
      node.receive(attest(rival, alice, bob))
    },
    'received after both, for the first': (node) => {
      node.receive(attest(proposed, alice))
      node.receive(attest(rival, alice, bob))
      node.receive(attest(proposed, alice, bob))
    },
    'received after both, for the second': (node) => {
      node.receive(attest(proposed, alice, bob))
      node.receive(attest(rival, alice))
      node.receive(attest(rival, bob))
    },
    'restored, then received': (node) => {
      node.handle({ kind: 'restored', attestation: attest(proposed, alice, bob) })
      node.receive(attest(rival, alice, bob))
    },
    'received, then created by this node': (node) => {
      node.receive(attest(proposed, alice, bob))
      node.receive(attest(rival, alice))
      node.sign(attest(rival), bob)
    },
  }

  for (const [order, run] of Object.entries(orders)) {
    it(`is reported in addition to the proposer when its signatures are ${order}`, () => {
      const node = new TestEngine()
      run(node)
      assert.deepEqual(getReportedSigners(node).toSorted(), getAddresses(alice, bob).toSorted())
      const proof = node.getEquivocations().find(({ signer }) => signer === bob.address)
      assert.ok(proof)
      assert.equal(validateEquivocation(createKeyedHashCurve(), proof), undefined)
    })
  }

  it('is reported once per co-signer', () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol, dave))
    node.receive(attest(rival, alice, bob))
    node.receive(attest(rival, alice, carol))
    node.receive(attest(rival, alice, bob, carol))
    assert.deepEqual(getReportedSigners(node), getAddresses(alice, bob, carol))
  })
})

describe('a signature for a statement that no longer collects signatures', () => {
  for (const phase of ['closed', 'committed', 'disputed', 'parked'] as const) {
    it(`is checked for equivocation but not added in phase ${phase}`, async () => {
      const node = new TestEngine({ maximumSigners: 3 })
      const quorum = attest(proposed, alice, bob, carol)
      node.receive(quorum)
      if (phase !== 'closed') {
        await node.until(QUIET_MS)
        const kind = phase === 'committed' ? 'written' : 'slot-taken'
        node.settle(quorum.id, phase === 'parked' ? { kind: 'rejected', reason: 'too large' } : { kind })
      }
      node.receive(attest(rival, alice, eve))
      const rows = node.getCommits().length
      assert.deepEqual(
        node.receive(attest(proposed, eve), { reemit: true }).map(({ kind }) => kind),
        ['equivocation'],
      )
      assert.deepEqual(getReportedSigners(node), getAddresses(alice, eve))
      assert.equal(node.engine.pool.get(quorum.id)?.phase, phase)
      assert.deepEqual(node.engine.pool.get(quorum.id)?.signatures, quorum.signatures)
      assert.deepEqual(node.engine.pool.get(quorum.id)?.toAttestation(), quorum)
      assert.deepEqual([...(node.engine.pool.get(quorum.id)?.setAside.keys() ?? [])], getAddresses(eve))
      await node.until(QUIET_MS + 1)
      assert.deepEqual(node.getPublications(quorum.id), [])
      assert.ok(node.getCommits().length - rows <= 1)
    })
  }

  it('is checked for equivocation when the conflicting signature arrives later', () => {
    const node = new TestEngine({ maximumSigners: 3 })
    node.receive(attest(proposed, alice, bob, carol))
    node.receive(attest(rival, alice))
    node.receive(attest(proposed, eve))
    node.receive(attest(rival, eve))
    assert.deepEqual(getReportedSigners(node), getAddresses(alice, eve))
  })

  it('is checked for equivocation when this node created it', () => {
    const node = new TestEngine({ maximumSigners: 3 })
    node.receive(attest(proposed, alice, bob, carol))
    node.receive(attest(rival, alice, dave))
    node.sign(attest(proposed), dave)
    assert.deepEqual(getReportedSigners(node), getAddresses(alice, dave))
  })

  it('is not stored again when the statement already contains it', () => {
    const node = new TestEngine({ maximumSigners: 3 })
    const quorum = attest(proposed, alice, bob, carol)
    node.receive(quorum)
    node.receive(quorum)
    assert.deepEqual(node.engine.pool.get(quorum.id)?.setAside, new Map())
  })
})

describe('a contested slot', () => {
  it('is a slot with two statements', () => {
    const node = new TestEngine()
    assert.deepEqual([node.engine.pool.isContested(proposed), node.engine.pool.countInSlot(proposed)], [false, 0])
    node.receive(attest(proposed, alice))
    assert.deepEqual([node.engine.pool.isContested(proposed), node.engine.pool.countInSlot(rival)], [false, 1])
    node.receive(attest(rival, alice))
    assert.deepEqual([node.engine.pool.isContested(third), node.engine.pool.countInSlot(third)], [true, 2])
  })

  it('is removed when the collect window ends, and its statements are ignored afterwards', async () => {
    const node = new TestEngine()
    for (const one of [proposed, rival]) node.receive(attest(one, alice, bob))
    await node.until(COLLECT_END_MS)
    assert.deepEqual([node.engine.pool.isContested(proposed), node.engine.pool.countInSlot(proposed)], [false, 0])
    assert.equal(node.engine.pool.get(digest(proposed))?.setAside, undefined)
    assert.deepEqual(node.receive(attest(rival, alice, bob)), [])
    assert.equal(node.engine.getNextTickDelayMs(node.clock.now()), undefined)
  })

  it('stays contested while one of its statements waits for its write outcome', async () => {
    const node = new TestEngine()
    node.receive(attest(proposed, alice, bob, carol))
    node.receive(attest(rival, alice))
    await node.until(COLLECT_END_MS)
    assert.deepEqual([node.engine.pool.isContested(proposed), node.engine.pool.countInSlot(proposed)], [true, 1])
    node.receive(attest(proposed, dave))
    assert.equal(node.engine.pool.get(digest(proposed))?.setAside.size, 0)
  })

  it('stores at most two signatures per signer', () => {
    const node = new TestEngine({ maximumSigners: 3 })
    const everything: Attestation[] = [proposed, rival, third].map((one) => attest(one, alice, bob, carol, dave, eve))
    for (let i = 0; i < 3; i++) for (const attestation of everything) node.receive(attestation)
    const kept = everything.map(
      ({ id }) => (node.engine.pool.get(id)?.signatures.size ?? 0) + (node.engine.pool.get(id)?.setAside.size ?? 0),
    )
    assert.deepEqual(kept, [5, 5, 0])
    assert.equal(node.getEquivocations().length, 5)
  })
})
