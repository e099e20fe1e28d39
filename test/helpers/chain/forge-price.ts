import type { Address } from '../../../src/protocol/address.ts'
import type { Hex } from '../../../src/protocol/hex.ts'
import { encodeSubmitCalldata } from '../../../src/protocol/proofs/price-calldata.ts'
import { FeedContract, encodeSetSigners } from '../../../src/addons/push/feed-contract.ts'
import type { DevChain } from './dev-chain.ts'
import { attest, price, statement, testSigner } from '../protocol/statements.ts'

export const THIEF = testSigner(66)

/** Sends a transaction to a feed from the chain's first account, which owns the feeds of tests by default. */
export async function sendAsOwner(chain: DevChain, feed: Address, data: Hex): Promise<void> {
  const [from] = (await chain.call('eth_accounts')) as readonly Address[]
  await chain.call('eth_sendTransaction', { from, to: feed, data, gas: '0xf4240' })
}

/** Does what a thief of the owner's key would do: makes itself the only signer, submits a price, and restores the list. */
export async function forgePrice(
  chain: DevChain,
  feed: Address,
  { observedAt = 0, value = price('1'), restoresSigners = true },
) {
  const original = await new FeedContract(chain, feed).readSigners('latest')
  const forged = attest(statement({ observedAt, price: value, proposer: THIEF.address }), THIEF)
  await sendAsOwner(chain, feed, encodeSetSigners({ signers: [THIEF.address], minimum: 1 }))
  await sendAsOwner(chain, feed, encodeSubmitCalldata(forged))
  if (restoresSigners) await sendAsOwner(chain, feed, encodeSetSigners(original))
  return forged
}
