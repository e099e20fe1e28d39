import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { Transaction } from 'micro-eth-signer'
import { parseEther } from 'viem'
import { encodeTransferOwnership } from '../../../../src/addons/push/feed-contract.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import type { Hex } from '../../../../src/protocol/hex.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import { failMethod } from '../../../helpers/addons/push/broken-endpoints.ts'
import { HOUR_MS, MINUTE_MS, SECOND_MS } from '../../../helpers/addons/push/push-setup.ts'
import { ETHER, PushWorld, deployFeed } from '../../../helpers/chain/push-world.ts'
import type { ServerBehaviour } from '../../../helpers/chain/rpc-server.ts'
import { createRpcError } from '../../../helpers/chain/virtual-chain.ts'
import { INTERVAL_MS, bob, testSigner } from '../../../helpers/protocol/statements.ts'

const GWEI = 10n ** 9n
const INDEXING = 'transaction indexing is in progress'
const INFURA_DAILY_CREDITS = 3_000_000

/** Starts a world in which every round needs an update. Its base fee can be changed through `fees`. */
async function start(t: TestContext, behaviour: Partial<ServerBehaviour> = {}, feedCount = 1) {
  const fees = { gwei: 1 }
  const world = await PushWorld.start(t, { baseFee: () => fees.gwei }, behaviour)
  world.getPrice = (round) => (BigInt(3_000 + 100 * round) * ETHER) as Price
  const feeds: Address[] = []
  while (feeds.length < feedCount) feeds.push(await deployFeed(world.chain.dev))
  return { world, feeds, fees }
}

describe('gossip-price push, with the quirks of real RPC endpoints,', () => {
  it('is not slowed down by refused searches for events', async (t) => {
    const refusing = { limitStatus: 200, ...failMethod('eth_getLogs', 'limit exceeded', -32_005) }
    const { world, feeds } = await start(t, refusing, 4)
    const sender = await world.addPusher(feeds)
    await world.run(INTERVAL_MS + 80 * SECOND_MS)
    assert.equal(world.countPaidTransactions(sender), 8)
    assert.match(sender.pusher.status.warnings.join(), /eth_getLogs with "limit exceeded"/)
  })

  it('continues after a replacement while geth builds its index', async (t) => {
    const { world, feeds, fees } = await start(t)
    world.server.behaviour.forge = (method, result) => {
      if (method === 'eth_sendRawTransaction') fees.gwei = 5
      if (method === 'eth_getTransactionReceipt' && result === null) throw createRpcError(INDEXING)
      return result
    }
    const { pusher, alarms } = await world.addPusher(feeds)
    await world.run(INTERVAL_MS + MINUTE_MS)
    const { replaced, taken } = pusher.status.transactions
    assert.deepEqual({ replaced, taken, alarms }, { replaced: 1, taken: 2, alarms: [] })
  })

  it('continues, and logs the error, if no receipt can be read', async (t) => {
    const { world, feeds } = await start(t, failMethod('eth_getTransactionReceipt', INDEXING))
    const sender = await world.addPusher(feeds)
    await world.run(INTERVAL_MS + MINUTE_MS)
    const { problems, isPending } = sender.pusher.status
    assert.deepEqual([world.countPaidTransactions(sender), problems, isPending], [2, [], false])
    assert.deepEqual(
      sender.alarms.map((alarm) => alarm.includes(INDEXING)),
      [true, true],
    )
    world.assertNothingPaidTwice()
  })

  for (const method of [
    'eth_getBlockByNumber',
    'eth_getBalance',
    'eth_call',
    'eth_estimateGas',
    'eth_sendRawTransaction',
  ]) {
    it(`names the error in the log and in /readyz while ${method} stops prices`, async (t) => {
      const { world, feeds } = await start(t)
      const { pusher, alarms } = await world.addPusher(feeds)
      await world.run(INTERVAL_MS - MINUTE_MS)
      world.server.behaviour.getFailureStatus = (requested) => (requested === method ? 503 : undefined)
      await world.run(4 * MINUTE_MS)
      assert.ok(pusher.status.problems.length > 0)
      for (const text of [...pusher.status.problems, alarms.join()])
        assert.ok(text.includes(`${method} with HTTP 503`), text)

      world.server.behaviour.getFailureStatus = () => undefined
      await world.run(MINUTE_MS)
      assert.deepEqual([pusher.status.problems, pusher.status.acceptedPrices], [[], 2])
      const paid = await world.chain.dev.call('eth_getTransactionByHash', world.chain.payments[1]?.hash)
      assert.equal(BigInt((paid as { readonly maxPriorityFeePerGas: Hex }).maxPriorityFeePerGas), GWEI)
    })
  }

  it('raises a tip that one endpoint rejects while another endpoint fails', async (t) => {
    const { world, feeds } = await start(t, { leastTip: 3n * GWEI })
    const failing = world.addServer({
      getFailureStatus: (method) => (method === 'eth_sendRawTransaction' ? 503 : undefined),
    })
    const sender = await world.addPusher(feeds, { servers: [failing, world.server] })
    await world.run(MINUTE_MS)
    assert.equal(world.countPaidTransactions(sender), 1)
  })

  it("warns when it replaces the owner's pending transaction", async (t) => {
    const { world, fees } = await start(t)
    const key = testSigner(20)
    const feed = await deployFeed(world.chain.dev, key)
    const call = { chainId: 31_337n, nonce: 1n, to: feed, value: 0n, data: encodeTransferOwnership(bob.address) }
    const offer = { gasLimit: 100_000n, maxFeePerGas: 2n * GWEI, maxPriorityFeePerGas: 1n }
    await world.chain.send(
      Transaction.prepare({ ...call, ...offer }, false)
        .signBy(key.privateKey.reveal())
        .toHex() as Hex,
    )
    fees.gwei = 5
    const { pusher, alarms } = await world.addPusher(feed, { key })
    await world.run(2 * MINUTE_MS)
    assert.equal(pusher.status.acceptedPrices, 1)
    assert.equal(alarms.filter((alarm) => alarm.includes('nonce 1')).length, 1)
  })

  it('names a --max-fee that works, without repeating itself while the fees fluctuate', async (t) => {
    const { world, feeds, fees } = await start(t)
    fees.gwei = 500
    const limited = await world.addPusher(feeds)
    for (fees.gwei of [500, 300, 500]) await world.run(MINUTE_MS)
    limited.stop()
    assert.equal(limited.alarms.length, 1)
    const [, suggested = ''] = /--max-fee ([\d.]+)/.exec(limited.pusher.status.problems.join()) ?? []
    const sender = await world.addPusher(feeds, { maxFee: parseEther(suggested) })
    await world.run(MINUTE_MS)
    assert.equal(world.countPaidTransactions(sender), 1)
  })

  it("runs four feeds on Infura's free plan without a warning", async (t) => {
    const { world, feeds } = await start(t, { creditsPerSecond: 500 }, 4)
    const { alarms } = await world.addPusher(feeds)
    await world.run(HOUR_MS / 2)
    assert.deepEqual([alarms, world.server.refusals], [[], 0])
    assert.ok(48 * world.server.credits < INFURA_DAILY_CREDITS)
    t.diagnostic(`${48 * world.server.credits} credits per day`)
  })

  it("uses up Infura's daily credits in the documented time if the account is empty", async (t) => {
    const { world, feeds } = await start(t, { creditsPerSecond: 500 }, 4)
    await world.addPusher(feeds, { balance: 0n })
    await world.run(HOUR_MS / 2)
    const hours = INFURA_DAILY_CREDITS / (2 * world.server.credits)
    t.diagnostic(`${hours.toFixed(1)} hours`)
    assert.equal(Math.round(hours), 7)
  })
})
