import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getChainTraits, getDeploymentFeeLimit } from '../../../../src/addons/push/chain-traits.ts'

const ETHER = 10n ** 18n

describe('the default fee limit of a deployment', () => {
  it("is ten times an update's on Ethereum", () => {
    assert.equal(getDeploymentFeeLimit(getChainTraits(1n)), ETHER / 10n)
  })

  it("stays within the endpoints' cap of 1 POL on Polygon and its testnet", () => {
    for (const chainId of [137n, 80_002n]) assert.equal(getDeploymentFeeLimit(getChainTraits(chainId)), ETHER)
  })
})
