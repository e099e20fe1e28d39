import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAX_OPEN_NETWORK_SIGNERS, createEngineSettings } from '../../../../src/core/consensus/statement-state.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { ANYONE, createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { TestEngine, ENGINE_SETTINGS, attestFake as attest } from '../../../helpers/core/test-engine.ts'
import { INTERVAL_MS, alice, bob, carol, dave, statement, testSigner } from '../../../helpers/protocol/statements.ts'

const eve = testSigner(5)
const proposed = statement()
const { id } = attest(proposed, alice)
const ofBob = statement({ proposer: bob.address })

describe('statement rules', () => {
  const { network, source } = proposed
  const settings = { ...ENGINE_SETTINGS, network, pairs: [], source, maxDeviation: 0n }

  it('limit signers to 64 per round in an open network, and set no limit in a closed network', () => {
    assert.equal(MAX_OPEN_NETWORK_SIGNERS, 64)
    const open = createEngineSettings(createFixedSettings({ ...settings, signers: ANYONE }))
    const entry = { address: alice.address, fromRound: undefined, toRound: undefined }
    const closed = createEngineSettings(createFixedSettings({ ...settings, signers: createSignerSet([entry]) }))
    assert.deepEqual([open.signersPerRound, closed.signersPerRound], [64, Number.POSITIVE_INFINITY])
  })
})

function create(): TestEngine {
  return new TestEngine({ signersPerRound: 3 })
}

describe('a round with a limit of three signers', () => {
  it('accepts the first three signers of a statement', () => {
    const node = create()
    node.receive(attest(proposed, alice, bob, carol, dave))
    assert.deepEqual(
      [...(node.engine.pool.get(id)?.signatures.keys() ?? [])],
      [alice, bob, carol].map((one) => one.address),
    )
    assert.equal(node.engine.pool.acceptsSigner(proposed.round, dave.address), false)
    assert.equal(node.engine.pool.acceptsSigner(proposed.round, carol.address), true)
  })

  it('accepts the first three signers across all statements, and accepts these signers for every statement', () => {
    const node = create()
    node.receive(attest(proposed, alice, carol))
    node.receive(attest(ofBob, bob, dave))
    assert.deepEqual([...(node.engine.pool.get(attest(ofBob).id)?.signatures.keys() ?? [])], [bob.address])
    node.receive(attest(ofBob, alice, carol))
    assert.equal(node.engine.pool.get(attest(ofBob).id)?.signatures.size, 3)
  })

  it('ignores a statement of a fourth signer with code round-full', () => {
    const node = create()
    node.receive(attest(proposed, alice, bob, carol))
    const ofDave = statement({ proposer: dave.address })
    assert.equal(node.engine.pool.findNotAddedReason(attest(ofDave).id, ofDave, node.clock.now()), 'round-full')
    assert.deepEqual(node.receive(attest(ofDave, dave, alice)), [])
    assert.equal(node.engine.pool.findNotAddedReason(attest(ofBob).id, ofBob, node.clock.now()), undefined)
  })

  it('reserves room for the proposer when its signature comes last', () => {
    const node = create()
    node.receive(attest(proposed, bob, carol, dave, alice))
    assert.deepEqual(
      [...(node.engine.pool.get(id)?.signatures.keys() ?? [])],
      [bob, carol, alice].map((one) => one.address),
    )
  })

  it('stores neither a late signature nor a refusal from a fourth signer', () => {
    const node = new TestEngine({ signersPerRound: 3, maximumSigners: 3 })
    node.receive(attest(proposed, alice, bob, carol))
    node.receive(attest(proposed, dave))
    assert.equal(node.engine.pool.get(id)?.setAside.size, 0)
    assert.deepEqual(node.refuse(id, dave), [])
    assert.equal(node.engine.pool.get(id)?.refusals.size, 0)
  })

  it('counts signers that refuse towards the limit', () => {
    const node = create()
    node.receive(attest(proposed, alice))
    node.refuse(id, bob)
    node.refuse(id, carol)
    node.receive(attest(proposed, alice, dave))
    assert.deepEqual([...(node.engine.pool.get(id)?.signatures.keys() ?? [])], [alice.address])
  })

  it("always accepts this node's signatures", () => {
    const node = create()
    node.receive(attest(proposed, alice, bob, carol))
    const own = statement({ proposer: eve.address })
    node.sign(attest(own), eve)
    node.sign(attest(proposed), eve)
    assert.equal(node.engine.pool.get(attest(own).id)?.phase, 'collecting')
    assert.equal(node.engine.pool.get(id)?.signatures.size, 4)
  })

  it('reports who signed or refused in it and in the previous round', async () => {
    const node = create()
    node.receive(attest(proposed, alice))
    node.refuse(id, bob)
    await node.until(INTERVAL_MS)
    const next = statement({ observedAt: proposed.observedAt + INTERVAL_MS, proposer: carol.address })
    node.receive(attest(next, carol, alice))
    const getRecentSigners = (neighbor: typeof next): unknown => node.engine.pool.getRecentSigners(neighbor.round)
    assert.deepEqual(getRecentSigners(next), [alice.address, bob.address, carol.address])
    assert.deepEqual(getRecentSigners(proposed), [alice.address, bob.address])
  })

  it('does not affect the limit of the next round, and is removed when its collect window ends', async () => {
    const node = create()
    node.receive(attest(proposed, alice, bob, carol))
    await node.until(INTERVAL_MS)
    const next = statement({ observedAt: proposed.observedAt + INTERVAL_MS, proposer: dave.address })
    node.receive(attest(next, dave))
    assert.equal(node.engine.pool.get(attest(next).id)?.phase, 'collecting')
    await node.until(2 * INTERVAL_MS)
    assert.equal(node.engine.pool.acceptsSigner(proposed.round, dave.address), true)
  })
})
