import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createEarlyQuorumCheck } from '../../../../src/node/monitoring/early-quorum.ts'
import type { KnownNode } from '../../../../src/p2p/notices/node-directory.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { TestEngine, attestFake } from '../../../helpers/core/test-engine.ts'
import { signStatus } from '../../../helpers/p2p/test-notices.ts'
import { alice, bob, carol, dave, statement, testSigner } from '../../../helpers/protocol/statements.ts'

const stranger = testSigner(9)
const SETTINGS = createSettings([alice, bob, carol, dave])
const CLAIMS = { b: [bob.address], c: [carol.address], d: [dave.address] }

/** Starts a node that needs a quorum of three, and is connected to the peers `b`, `c` and `d`. */
function start(
  claims: Record<string, Address[]>,
  { local = alice, settings = SETTINGS, test = new TestEngine() } = {},
) {
  const nodes: KnownNode[] = []
  const hasQuorum = createEarlyQuorumCheck({
    clock: test.clock,
    settings: createFixedSettings(settings),
    localSigner: local.address,
    pool: test.engine.pool,
    directory: { getNodes: () => nodes },
    signerPeers: { getSigners: (peerId) => claims[peerId] ?? [] },
    connectedPeers: () => Object.keys(CLAIMS),
  })
  return { test, nodes, hasQuorum }
}

describe('a node that has just started', () => {
  it('counts unknown peers only once signers have signed a price from after the start', () => {
    const { test, hasQuorum } = start({})
    assert.equal(hasQuorum(), false)
    test.receive(attestFake(statement({ proposer: bob.address, observedAt: test.clock.now().wallMs }), bob, carol))
    assert.equal(hasQuorum(), true)

    test.clock.compute(1_000)
    assert.equal(start({}, { test }).hasQuorum(), false)
  })

  it('recognizes signers by their earlier peer ids, unless a status shows another key', () => {
    const { nodes, hasQuorum } = start({ ...CLAIMS, d: [] })
    assert.equal(hasQuorum(), true)
    nodes.push({ ...signStatus(stranger, { peerId: 'b' }), listed: false, receivedAtMs: 0 })
    assert.equal(hasQuorum(), false)
  })

  it('needs no evidence in an open network, where every peer can sign', () => {
    assert.equal(start({}, { settings: createSettings([]) }).hasQuorum(), true)
  })

  it('does not rely on earlier peer ids if its own key is not listed', () => {
    assert.equal(start(CLAIMS, { local: stranger }).hasQuorum(), false)
  })
})
