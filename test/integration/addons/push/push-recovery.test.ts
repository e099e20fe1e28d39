import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Price } from '../../../../src/protocol/price.ts'
import { ETHER, HEARTBEAT_MS, PushWorld, deployFeed, setSigners } from '../../../helpers/chain/push-world.ts'
import { INTERVAL_MS, alice, bob, carol, dave, testSigner } from '../../../helpers/protocol/statements.ts'
import { HOUR_MS, MINUTE_MS, SECOND_MS } from '../../../helpers/addons/push/push-setup.ts'
import { seededRandom } from '../../../helpers/seeded-random.ts'

describe('gossip-price push, when it recovers from an obstacle,', () => {
  it("sends the next price after the feed's owner has replaced a signer", async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    const sender = await world.addPusher(feed)
    await world.run(MINUTE_MS)
    // The network has the new signer from the third round on.
    world.getSigners = (round) => (round < 2 ? [alice, bob, carol] : [bob, carol, testSigner(9)])
    await setSigners(world.chain, feed, { signers: [bob, carol, dave, testSigner(9)], minimum: 3 })
    await world.run(HOUR_MS / 2)
    assert.deepEqual([world.countPaidTransactions(sender), sender.pusher.status.problems], [2, []])
    assert.equal(sender.pusher.status.transactions.reverted, 0)
  })

  it('resends a price with other signatures after the feed rejected those of a replaced signer', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    const signers = [alice, bob, carol, dave].toSorted((a, b) => (a.address < b.address ? -1 : 1))
    world.getSigners = () => signers
    const sender = await world.addPusher(feed)
    // The signers were read a moment ago, and the heartbeat is about to end.
    await world.run(HEARTBEAT_MS - 2 * MINUTE_MS)
    await setSigners(world.chain, feed, { signers: [...signers.slice(1), testSigner(9)], minimum: 3 })
    await world.run(100 * SECOND_MS)
    assert.deepEqual([world.countPaidTransactions(sender), sender.pusher.status.problems], [2, []])
    assert.match(sender.alarms.join(), /would reject .* TooFewSigners/)
  })

  it('keeps updating the other feeds when one cannot be kept up to date', async (t) => {
    const world = await PushWorld.start(t)
    const [first, second] = [await deployFeed(world.chain.dev), await deployFeed(world.chain.dev)]
    const sender = await world.addPusher([{ feed: first, maxFee: 1n }, second])
    await world.run(HOUR_MS / 2)
    assert.deepEqual(
      sender.feeds.map(({ status }) => [status.isFeeLimited, status.transactions.taken]),
      [
        [true, 0],
        [false, 3],
      ],
    )
  })

  it('pays only for the newest price after the chain has halted, and its fees have not escalated', async (t) => {
    for (const chainId of [1, 31_337]) {
      const world = await PushWorld.start(t, { chainId })
      const feed = await deployFeed(world.chain.dev)
      // Each price differs enough from the one before.
      world.getPrice = (round) => (BigInt(3_000 + 100 * round) * ETHER) as Price
      const sender = await world.addPusher(feed)
      world.chain.isRunning = false
      await world.run(INTERVAL_MS + MINUTE_MS)
      world.chain.isRunning = true
      await world.run(MINUTE_MS)
      assert.deepEqual(
        world.chain.payments.map(({ stored }) => stored?.price),
        [3_100n * ETHER],
      )
      assert.deepEqual(sender.pusher.status.problems, [])
      // Nodes refuse a replacement for less than a tenth more.
      const paid = await world.chain.dev.call('eth_getTransactionByHash', world.chain.payments[0]?.hash)
      const tip = Number((paid as { readonly maxPriorityFeePerGas: string }).maxPriorityFeePerGas)
      assert.ok(tip < 1.2e9, `${tip} wei`)
    }
  })

  it('waits as long as an RPC endpoint demands, and then sends requests less often', async (t) => {
    for (const limitStatus of [429, 200]) {
      // One request a second.
      const behaviour = { creditsPerSecond: 300, retryAfter: 20, limitStatus }
      const world = await PushWorld.start(t, {}, behaviour)
      const sender = await world.addPusher(await deployFeed(world.chain.dev))
      await world.run(2 * MINUTE_MS)
      assert.equal(world.countPaidTransactions(sender), 1, `${limitStatus}`)
      assert.ok(world.server.refusals < 10, `${world.server.refusals} of requests were refused`)
      await world.run(HOUR_MS / 2)
      assert.deepEqual([world.countPaidTransactions(sender), sender.pusher.status.problems], [3, []])
    }
  })

  it('resends a price that a reorg has removed', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    const sender = await world.addPusher(feed, { heartbeatMs: 2 * HOUR_MS })
    await world.run(30 * SECOND_MS)
    assert.equal(world.countPaidTransactions(sender), 1)
    await world.chain.removeBlocks(3)
    assert.equal(await world.readStoredPrice(feed), undefined)
    await world.run(2 * MINUTE_MS)
    assert.equal((await world.readStoredPrice(feed))?.price, world.getPrice(0))
    assert.match(sender.alarms.join(), /chain reorg removed a price/)
    world.assertNothingPaidTwice()
  })
})

describe('a transaction of gossip-price push', () => {
  it('is paid for once if two processes share a key', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    const first = await world.addPusher(feed)
    const second = await world.addPusher(feed, { key: first.key })
    await world.run(HOUR_MS / 2)
    world.assertNothingPaidTwice()
    assert.ok(world.countPaidTransactions(first) >= 2)
    assert.deepEqual([first.pusher.status.problems, second.pusher.status.problems], [[], []])
  })

  it('is paid for once with an RPC endpoint that lags and drops requests and responses', async (t) => {
    const random = seededRandom(7)
    const behaviour = { isBalanced: true, lose: () => (['request', 'answer'] as const)[random.below(12)] }
    const world = await PushWorld.start(t, {}, behaviour)
    const sender = await world.addPusher(await deployFeed(world.chain.dev))
    await world.run(HOUR_MS)
    world.server.behaviour.lose = () => undefined
    await world.run(5 * MINUTE_MS)
    world.assertNothingPaidTwice()
    assert.deepEqual(sender.pusher.status.problems, [])
    assert.equal(world.countPaidTransactions(sender), sender.pusher.status.transactions.taken)
    assert.ok(world.countPaidTransactions(sender) >= 4, `${world.countPaidTransactions(sender)}`)
  })

  it('is paid for once if the process is killed while it is pending and then restarted', async (t) => {
    const fees = { gwei: 10 }
    const world = await PushWorld.start(t, { baseFee: () => fees.gwei })
    const feed = await deployFeed(world.chain.dev)
    let sender = await world.addPusher(feed)
    await world.run(5 * SECOND_MS)
    fees.gwei = 50
    for (let start = 0; start < 4; start++) {
      sender.stop()
      sender = await world.addPusher(feed, { key: sender.key })
      await world.run(20 * SECOND_MS)
    }
    await world.run(HOUR_MS / 2)
    world.assertNothingPaidTwice()
    assert.deepEqual(sender.pusher.status.problems, [])
    assert.ok(world.countPaidTransactions(sender) >= 2)
  })

  it('stays within the daily fee limit with an RPC endpoint that invents nonces and receipts', async (t) => {
    const signed = new Set<unknown>()
    const forge = (method: string, result: unknown): unknown => {
      if (method === 'eth_sendRawTransaction') signed.add(result)
      if (method === 'eth_getTransactionCount') return `0x${signed.size.toString(16)}`
      if (method === 'eth_getTransactionReceipt') return { status: '0x1', gasUsed: '0x1', effectiveGasPrice: '0x1' }
      return result
    }
    const world = await PushWorld.start(t, { baseFee: () => 40 }, { forge })
    const sender = await world.addPusher(await deployFeed(world.chain.dev), { maxFeePerDay: ETHER / 70n })
    await world.run(SECOND_MS)
    world.chain.isRunning = false
    await world.run(40 * MINUTE_MS)
    assert.match(sender.pusher.status.problems.join(), /--max-fee-per-day/)
    // The server has kept all transactions, and sends them at once.
    sender.stop()
    world.chain.isRunning = true
    await world.run(MINUTE_MS)
    assert.equal(world.countPaidTransactions(sender), signed.size)
    assert.ok(signed.size >= 2, `${signed.size}`)
    world.assertNothingPaidTwice()
    const balance = await world.chain.dev.callForNumber('eth_getBalance', sender.key.address, 'latest')
    assert.ok(ETHER - balance <= ETHER / 70n, `${ETHER - balance} wei`)
  })
})
