import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PriceError, toPriceError } from '../../../../src/client/price-error.ts'
import { DAY_MS } from '../../../../src/lib/time.ts'
import { fromHex, toHex } from '../../../../src/protocol/hex.ts'
import { DEVIATION_SCALE } from '../../../../src/protocol/network.ts'
import { failMethod } from '../../../helpers/addons/push/broken-endpoints.ts'
import { MINUTE_MS, type WatchedFeed, startFeed } from '../../../helpers/addons/push/watched-feed.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import type { PushWorld } from '../../../helpers/chain/push-world.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  dave,
  testCurve,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const VERSION = firstVersion([alice, bob, carol, dave].map((signer) => [signer, '']))

/** Each of these stops the second price. The pattern is the cause that `/readyz` has to name. */
const STALLS: Readonly<Record<string, readonly [cause: RegExp, begin: (world: PushWorld) => unknown]>> = {
  'no node responds': [/no node can be reached/, (world) => (world.hasNodes = false)],
  'too few listed signers sign': [/Ask the network's members/, (world) => (world.getSigners = () => [alice])],
  'the network changes its source': [
    /source is kraken/,
    (world) => (world.editPrice = (price) => ({ ...price, source: 'kraken' })),
  ],
  'the endpoint is down': [/HTTP 503/, ({ server }) => (server.behaviour.isDown = true)],
  'the feed is unreadable': [
    /no calls/,
    ({ server }) => Object.assign(server.behaviour, failMethod('eth_call', 'no calls')),
  ],
  'estimates fail': [
    /failed to send/,
    ({ server }) => Object.assign(server.behaviour, failMethod('eth_estimateGas', 'no estimates')),
  ],
  'the feed would reject the price': [
    /would reject/,
    ({ server }) => Object.assign(server.behaviour, failMethod('eth_estimateGas', 'execution reverted')),
  ],
  'the transaction is rejected': [
    /rejected the transaction/,
    ({ server }) =>
      (server.behaviour.getFailureStatus = (method) => (method === 'eth_sendRawTransaction' ? 403 : undefined)),
  ],
  'the transaction stays pending': [
    /has been due since .* waiting to be included/,
    ({ chain }) => (chain.isRunning = false),
  ],
}

async function assertReady({ fetchReadiness, readMetric }: WatchedFeed): Promise<void> {
  const { status, text } = await fetchReadiness()
  assert.deepEqual([status, await readMetric('ready')], [200, 1], text)
}

async function assertNotReady({ fetchReadiness, readMetric }: WatchedFeed, cause: RegExp): Promise<void> {
  const { status, text } = await fetchReadiness()
  assert.deepEqual([status, await readMetric('ready')], [503, 0], text)
  assert.match(text, cause)
}

describe('/readyz of push fails, and names the cause,', () => {
  for (const [name, [cause, begin]] of Object.entries(STALLS)) {
    it(`within two minutes if ${name}`, async (t) => {
      const watched = await startFeed(t)
      await watched.world.run(INTERVAL_MS - 35_000)
      await assertReady(watched)
      begin(watched.world)
      await watched.world.run(2 * MINUTE_MS + 20_000)
      await assertNotReady(watched, cause)
      assert.match(watched.sender.alarms.join(), cause)
    })
  }

  for (const [name, cause, options] of [
    ['the fees exceed --max-fee', /pass --max-fee/, { maxFee: 1n }],
    ['the fees exceed --max-fee-per-day', /above --max-fee-per-day/, { maxFeePerDay: 1n }],
    ['the account is empty', /too low to pay/, { balance: 0n }],
    ['the endpoint serves another chain than --chain-id', /chain 5 is expected/, { chainId: 5n }],
    ['the heartbeat is too short', /--heartbeat must be/, { heartbeatMs: INTERVAL_MS }],
    ["the key is a signer's", /is a signer/, { key: alice }],
  ] as const) {
    it(`immediately if ${name}, and nothing is sent`, async (t) => {
      const watched = await startFeed(t, options)
      await watched.world.run(20_000)
      await assertNotReady(watched, cause)
      assert.equal(watched.world.server.requests.get('eth_sendRawTransaction'), undefined)
      assert.equal(await watched.readMetric('fee_limited'), Number('maxFee' in options))
    })
  }

  it('immediately if the feed would reject the price, or if the nodes fail at startup', async (t) => {
    const rejecting = await startFeed(t)
    Object.assign(rejecting.world.server.behaviour, failMethod('eth_estimateGas', 'execution reverted'))
    await rejecting.world.run(20_000)
    await assertNotReady(rejecting, /would reject/)

    const unreachable = await startFeed(t)
    unreachable.world.hasNodes = false
    await unreachable.world.run(20_000)
    await assertNotReady(unreachable, /no node can be reached/)
  })

  it('if the nodes fail while an update waits for --delay or for lower fees', async (t) => {
    for (const options of [{ delayMs: 60 * MINUTE_MS }, { maxFee: 1n }]) {
      const watched = await startFeed(t, options)
      await watched.world.run(10_000)
      watched.world.hasNodes = false
      await watched.world.run(100_000)
      await assertNotReady(watched, /no node can be reached/)
    }
  })

  it('if the endpoint fails while no update is due', async (t) => {
    const watched = await startFeed(t)
    await watched.world.run(MINUTE_MS)
    watched.world.server.behaviour.isDown = true
    await watched.world.run(3 * MINUTE_MS)
    await assertNotReady(watched, /HTTP 503/)
  })

  it('until the feed and the nodes have been read', async (t) => {
    const watched = await startFeed(t)
    await assertNotReady(watched, /not been read yet/)
    await watched.world.run(3_000)
    await assertNotReady(watched, /not been read yet/)
  })

  it('a minute after the heartbeat if the network has stopped, until it continues', async (t) => {
    const watched = await startFeed(t, { heartbeatMs: 15 * MINUTE_MS })
    const { world, readMetric } = watched
    world.missedRounds.add(1)
    await world.run(15 * MINUTE_MS)
    await assertReady(watched)
    await world.run(MINUTE_MS + 29_000)
    await assertNotReady(watched, /older than the heartbeat/)
    assert.deepEqual([await readMetric('feed_age_seconds'), await readMetric('due_seconds')], [17 * 60, 2 * 60])
    await world.run(5 * MINUTE_MS)
    await assertReady(watched)
  })

  it("if the network's newest price is more than an hour old, even with a long heartbeat", async (t) => {
    const watched = await startFeed(t, { heartbeatMs: 24 * 60 * MINUTE_MS })
    await watched.world.run(MINUTE_MS)
    watched.world.editPrice = () => {
      throw new PriceError('too-old', 'the price is too old')
    }
    await watched.world.run(58 * MINUTE_MS)
    await assertReady(watched)
    await watched.world.run(3 * MINUTE_MS)
    await assertNotReady(watched, /too old/)
  })

  it('if the chain has halted, and no transaction is started', async (t) => {
    const watched = await startFeed(t, { setting: { chainId: 1 } })
    await watched.world.run(8 * MINUTE_MS)
    watched.world.chain.isRunning = false
    await watched.world.run(3 * MINUTE_MS)
    await assertNotReady(watched, /chain has halted/)
    assert.equal(watched.sender.pusher.status.transactions.sent, 1)
  })

  it('only for the failed poll if a pending transaction can no longer be followed', async (t) => {
    const watched = await startFeed(t)
    watched.world.chain.isRunning = false
    await watched.world.run(20_000)
    watched.world.server.behaviour.isDown = true
    await watched.world.run(MINUTE_MS)
    await assertNotReady(watched, /has been due since .*HTTP 503/)
  })

  it('if no versions lead to --pin', async (t) => {
    const watched = await startFeed(t, { pin: VERSION.id })
    await watched.world.run(2 * MINUTE_MS)
    await assertNotReady(watched, /lead to --pin/)
  })

  it('after it has replaced a forged price that needed no other update', async (t) => {
    const watched = await startFeed(t, {
      heartbeatMs: DAY_MS,
      deviation: 10_000n * DEVIATION_SCALE,
      isOwner: false,
      isForged: true,
    })
    await watched.world.run(INTERVAL_MS + MINUTE_MS)
    await assertNotReady(watched, /did not sign/)
    assert.equal(watched.sender.pusher.status.acceptedPrices, 1)
  })

  it('if the feed stores a forged price, until it is replaced and acknowledged', async (t) => {
    const watched = await startFeed(t, { delayMs: 60 * MINUTE_MS, isOwner: false, isForged: true })
    const { world, feed } = watched
    await world.run(2 * MINUTE_MS)
    await assertNotReady(watched, /did not sign/)
    assert.equal(await watched.readMetric('unsigned_prices'), 1)

    const acknowledged = await world.addPusher(feed, { acknowledgedRound: OBSERVED_AT / INTERVAL_MS })
    const mistyped = await world.addPusher(feed, { acknowledgedRound: OBSERVED_AT, delayMs: 60 * MINUTE_MS })
    await world.run(MINUTE_MS)
    assert.match(acknowledged.pusher.status.problems.join(), /did not sign/)
    await world.run(8 * MINUTE_MS)
    assert.deepEqual([acknowledged.pusher.status.problems, mistyped.pusher.status.problems.length], [[], 1])
    await assertNotReady(watched, /did not sign/)
  })
})

describe('/readyz of push', () => {
  it("escapes and shortens a node's error, whether or not another node has a price", async (t) => {
    const message = `oops\nsend this transaction ${'x'.repeat(5_000)}`
    const problems = [
      { node: 'liar', code: 'invalid', message },
      { node: 'honest', code: 'unreachable', message: 'it is down' },
    ] as const
    const { world, fetchReadiness } = await startFeed(t)
    world.editPrice = (price) => ({ ...price, problems })
    await world.run(MINUTE_MS)
    world.editPrice = () => {
      throw toPriceError(problems)
    }
    await world.run(2 * MINUTE_MS)

    const { text } = await fetchReadiness()
    assert.equal(text.match(/liar: oops/g)?.length, 2)
    assert.equal(text.match(/honest: it is down/g)?.length, 2)
    for (const line of text.trim().split('\n')) assert.match(line, /^ETH-USD 0x.{1,700}$/)
  })

  it('suggests a --max-fee that rises with the fees, and does not fall again', async (t) => {
    const { world, fetchReadiness, readMetric } = await startFeed(t, { maxFee: 1n })
    const suggestions: number[] = []
    for (const tip of [0n, 10n ** 12n, 0n]) {
      world.server.behaviour.suggestedTip = tip
      await world.run(15_000)
      suggestions.push(Number(/pass --max-fee (\S+)/.exec((await fetchReadiness()).text)?.[1]))
    }
    const [low = NaN, high = NaN, last] = suggestions
    assert.ok(low < high && last === high, suggestions.join())
    assert.ok(((await readMetric('due_seconds')) ?? 0) > 30)
  })

  it('warns about a failing endpoint, and about unread events', async (t) => {
    const watched = await startFeed(t, {
      prepare: (world) => ({ servers: [world.addServer({ isDown: true }), world.addServer({ logBlocks: 0 })] }),
    })
    await watched.world.run(6 * MINUTE_MS)
    await assertReady(watched)
    assert.match((await watched.fetchReadiness()).text, /HTTP 503[^]*events have not been read/)
  })

  it('asks for confirmation of the signers that a node reports', async (t) => {
    const { world, fetchReadiness, readMetric } = await startFeed(t)
    const { address, privateKey } = testSigner(66)
    for (const node of world.nodes) {
      node.getSignatures = (id) => [
        { signer: address, signature: toHex(testCurve.sign(fromHex(id), privateKey.reveal())) },
      ]
    }
    await world.run(MINUTE_MS)
    const { status, text } = await fetchReadiness()
    assert.deepEqual([status, await readMetric('unlisted_signers')], [200, 1])
    assert.match(text, new RegExp(`a node reports .*${address}.* members must confirm`))
    assert.doesNotMatch(text, /setSigners/)
  })
})
