import assert from 'node:assert/strict'
import { it } from 'node:test'
import { describeIndirectSigners } from '../../../../src/node/monitoring/indirect-signers.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { FIRST_REPORT } from '../../../helpers/p2p/signed-notices.ts'
import { signStatus } from '../../../helpers/p2p/test-notices.ts'
import { type TestSigner, alice, bob, carol, dave, testSigner } from '../../../helpers/protocol/statements.ts'

const gateway = testSigner(9)

/** Alice needs connections to two other signers. The peer ID of each node is its address. */
function describeFor(connected: readonly TestSigner[], behindGateway: readonly TestSigner[]): string | undefined {
  const nodes = Array.from([gateway, ...connected, ...behindGateway], (signer) => {
    const peers = behindGateway.includes(signer) ? [gateway.address] : []
    const status = signStatus(signer, { peerId: signer.address, report: { ...FIRST_REPORT, peers } })
    return { ...status, listed: signer !== gateway, receivedAtMs: 0 }
  })
  return describeIndirectSigners({
    directory: { getNodes: () => nodes },
    connectedPeers: [gateway, ...connected].map(({ address }) => address),
    settings: createFixedSettings(createSettings([alice, bob, carol, dave])),
    localSigner: alice.address,
    requiredComparisons: 2,
  })
}

it('names the signers behind a gateway if the connected ones are too few', () => {
  const description = describeFor([bob], [carol]) ?? ''
  const named = [bob, carol].filter(({ address }) => description.includes(address.slice(0, 10)))
  assert.deepEqual(named, [carol])
})

it("doesn't blame the gateway if enough signers are connected, or too few are online", () => {
  assert.equal(describeFor([bob, carol], [dave]), undefined)
  assert.equal(describeFor([], [bob]), undefined)
})
