import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getChainTraits, getDeploymentFeeLimit } from '../../../../src/addons/push/chain-traits.ts'

const ETHER = 10n ** 18n

describe('the default fee limit of an update', () => {
  it('is the documented one on each chain', () => {
    const milliEtherByChain = { 1: 10n, 10: 1n, 137: 1_000n, 8_453: 1n, 42_161: 1n, 31_337: 10n }
    for (const [chainId, milliEther] of Object.entries(milliEtherByChain)) {
      assert.equal(getChainTraits(BigInt(chainId)).maxFee, milliEther * 10n ** 15n, chainId)
    }
  })
})

describe('the default fee limit of a deployment', () => {
  it("is ten times an update's on Ethereum", () => {
    assert.equal(getDeploymentFeeLimit(getChainTraits(1n)), ETHER / 10n)
  })

  it("stays within the endpoints' cap of 1 POL on Polygon and its testnet", () => {
    for (const chainId of [137n, 80_002n]) assert.equal(getDeploymentFeeLimit(getChainTraits(chainId)), ETHER)
  })
})
