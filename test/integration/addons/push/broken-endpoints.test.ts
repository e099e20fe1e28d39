import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BROKEN_ENDPOINTS } from '../../../helpers/addons/push/broken-endpoints.ts'
import { MINUTE_MS, SECOND_MS } from '../../../helpers/addons/push/push-setup.ts'
import { ETHER, PushWorld, deployFeed } from '../../../helpers/chain/push-world.ts'
import { testSigner } from '../../../helpers/protocol/statements.ts'
import type { Price } from '../../../../src/protocol/price.ts'

const STEP_MS = 20 * SECOND_MS
/** Five prices are written in this time. */
const DURATION_MS = 42 * MINUTE_MS

describe('gossip-price push keeps a feed up to date, and gives no harmful advice, if its first endpoint', () => {
  for (const [name, behaviour] of Object.entries(BROKEN_ENDPOINTS)) {
    it(name, async (t) => {
      const world = await PushWorld.start(t)
      world.getPrice = (round) => (BigInt(3_000 + 100 * round) * ETHER) as Price
      // The key deploys the feed, so that its nonce is not 0.
      const key = testSigner(20)
      const feed = await deployFeed(world.chain.dev, key)
      const sender = await world.addPusher(feed, { key, servers: [world.addServer(behaviour), world.server] })

      let readyMs = 0
      for (let elapsedMs = 0; elapsedMs < DURATION_MS; elapsedMs += STEP_MS) {
        await world.run(STEP_MS)
        if (sender.pusher.status.problems.length === 0) readyMs += STEP_MS
      }

      const storedRounds = new Set(world.chain.payments.flatMap(({ stored }) => stored?.round ?? []))
      const summary = `${storedRounds.size} prices, ready for ${Math.round(readyMs / MINUTE_MS)} minutes`
      t.diagnostic(summary)
      assert.ok(storedRounds.size >= 4 && readyMs >= (2 / 3) * DURATION_MS, [summary, ...sender.alarms].join('\n'))
      assert.doesNotMatch(sender.alarms.join(), /pass --max-fee|too low to pay|clock of this machine/)
      world.assertNothingPaidTwice()
    })
  }
})

describe('gossip-price push reads its first endpoint again', () => {
  for (const cause of ['failed requests', 'a fee spike']) {
    it(`after three minutes of ${cause}, even if that happens twice`, async (t) => {
      let isDisturbed = false
      const world = await PushWorld.start(t, { baseFee: () => (isDisturbed && cause === 'a fee spike' ? 5_000 : 1) })
      world.getPrice = (round) => (BigInt(3_000 + 100 * round) * ETHER) as Price
      world.server.behaviour.getFailureStatus = (method) =>
        isDisturbed && cause === 'failed requests' && method === 'eth_call' ? 403 : undefined
      const second = world.addServer({ logBlocks: 0 })
      const sender = await world.addPusher(await deployFeed(world.chain.dev), { servers: [world.server, second] })
      await world.run(9 * MINUTE_MS)

      for (let repetition = 0; repetition < 2; repetition++) {
        isDisturbed = true
        await world.run(3 * MINUTE_MS)
        isDisturbed = false
        await world.run(2 * MINUTE_MS)
        second.requests.clear()
        await world.run(5 * MINUTE_MS)
        const { problems, warnings } = sender.pusher.status
        assert.deepEqual([second.requests.get('eth_call'), problems, warnings], [undefined, [], []])
      }
      assert.equal(world.countPaidTransactions(sender), 3)
    })
  }
})
