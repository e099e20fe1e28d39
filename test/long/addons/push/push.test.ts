import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { startListening } from '../../../../src/lib/http-server.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { FeedContract, type FeedSigners, encodeSetSigners } from '../../../../src/addons/push/feed-contract.ts'
import { defer } from '../../../helpers/defer.ts'
import { SIGNERS } from '../../../helpers/client/price-nodes.ts'
import {
  DEFAULT_WINDOW_MS,
  ETHER,
  HEARTBEAT_MS,
  PushWorld,
  deployFeed,
  setSigners,
} from '../../../helpers/chain/push-world.ts'
import { runProcess } from '../../../helpers/cli/run-cli.ts'
import { seededRandom } from '../../../helpers/seeded-random.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  testSigner,
} from '../../../helpers/protocol/statements.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { HOUR_MS, MINUTE_MS, SECOND_MS, prepareCommand } from '../../../helpers/addons/push/push-setup.ts'

describe('gossip-price push', () => {
  it('replaces a pending price with the newest one, and pays only for the newest', async (t) => {
    const fees = { gwei: 10 }
    const world = await PushWorld.start(t, { baseFee: () => fees.gwei })
    const feed = await deployFeed(world.chain.dev)
    world.getPrice = (round) => (round === 0 ? 3_001n * ETHER : 2_900n * ETHER) as Price
    await world.run(INTERVAL_MS - 30 * SECOND_MS)
    const sender = await world.addPusher(feed, { maxFee: ETHER / 400n, heartbeatMs: 2 * HOUR_MS })
    world.chain.isRunning = false
    await world.run(10 * SECOND_MS)
    fees.gwei = 1_000
    world.chain.isRunning = true
    // The network has the second price while the first one is pending.
    await world.run(MINUTE_MS)
    assert.equal(world.countPaidTransactions(sender), 0)
    fees.gwei = 10
    await world.run(MINUTE_MS)
    assert.deepEqual(
      world.chain.payments.map(({ stored }) => stored?.price),
      [2_900n * ETHER],
    )
    assert.deepEqual(sender.pusher.status.problems, [])
  })

  it('stays ready through a missed round with the default submission window, and sends no expiring price', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev, undefined, { windowMs: DEFAULT_WINDOW_MS })
    world.missedRounds.add(2)
    // The heartbeat falls due when the price of round 1 has seconds left, and the feed has to wait for round 3.
    const sender = await world.addPusher(feed, { heartbeatMs: INTERVAL_MS + DEFAULT_WINDOW_MS + 10 * SECOND_MS })
    await world.run(2 * INTERVAL_MS + 2 * MINUTE_MS)
    assert.deepEqual([world.countPaidTransactions(sender), sender.alarms], [1, []])
    await world.run(INTERVAL_MS)
    assert.equal((await world.readStoredPrice(feed))?.price, world.getPrice(3))
    assert.deepEqual([world.countPaidTransactions(sender), sender.pusher.status.problems], [2, []])
  })

  it('continues after the chain has halted', async (t) => {
    const world = await PushWorld.start(t, { chainId: 1 })
    const sender = await world.addPusher(await deployFeed(world.chain.dev))
    await world.run(MINUTE_MS)
    world.chain.isRunning = false
    await world.run(HOUR_MS / 2)
    assert.match(sender.pusher.status.problems.join(), / 2025-01-01T00:01:31Z: .*chain has halted/)
    world.chain.isRunning = true
    await world.run(MINUTE_MS)
    assert.deepEqual([world.countPaidTransactions(sender), sender.pusher.status.problems], [2, []])
  })

  it('keeps the heartbeat and reports the cause when its clock is slow', async (t) => {
    const world = await PushWorld.start(t)
    const { pusher } = await world.addPusher(await deployFeed(world.chain.dev))
    await world.run(MINUTE_MS)
    world.clock.jumpWall(-2 * MINUTE_MS)
    world.chain.aheadMs = 2 * MINUTE_MS
    await world.run(HEARTBEAT_MS)
    assert.equal(pusher.status.transactions.taken, 2)
    assert.match(pusher.status.problems.join(), /clock .* is slow/)
  })

  it('measures how long an update has been due while the nodes are down, and only one process pays afterwards', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    const first = await world.addPusher(feed)
    const second = await world.addPusher(feed, { delayMs: 2 * MINUTE_MS })
    await world.run(MINUTE_MS)
    world.hasNodes = false
    await world.run(HOUR_MS)
    assert.ok(first.pusher.dueForMs > HOUR_MS - HEARTBEAT_MS, `${first.pusher.dueForMs} ms`)
    assert.match(first.pusher.status.problems.join(), /no node /)
    world.hasNodes = true
    await world.run(2 * MINUTE_MS)
    assert.deepEqual([first.pusher.dueForMs, second.pusher.dueForMs], [0, 0])
    assert.deepEqual([world.countPaidTransactions(first), world.countPaidTransactions(second)], [2, 0])
  })

  it('reports an empty balance, and continues once the account is funded', async (t) => {
    const world = await PushWorld.start(t)
    const sender = await world.addPusher(await deployFeed(world.chain.dev), { balance: 0n })
    await world.run(MINUTE_MS)
    assert.match(sender.pusher.status.problems.join(), /balance of 0x[0-9a-f]{40} /)
    await world.chain.setBalance(sender.key.address, ETHER)
    await world.run(MINUTE_MS)
    assert.deepEqual([sender.pusher.status.problems, world.countPaidTransactions(sender)], [[], 1])
  })
})

function toFeedSigners(signers: readonly TestSigner[], minimum: number): FeedSigners {
  return { signers: signers.map(({ address }) => address).toSorted(), minimum }
}

async function readFeedSigners({ chain }: PushWorld, feed: Address): Promise<FeedSigners> {
  const { signers, minimum } = await new FeedContract(chain.dev, feed).readSigners('latest')
  return { signers, minimum }
}

describe('gossip-price push --pin', () => {
  const [eve, frank] = [testSigner(5), testSigner(6)]
  const before = [alice, bob, carol, dave]
  const after = [alice, bob, eve, frank]
  const first = firstVersion(before.map((signer) => [signer, '']))
  const firstRound = getRoundAt(OBSERVED_AT, INTERVAL_MS)
  /** Replaces two of four members, and needs all four signatures, from the third round of the world on. */
  const second = nextVersion(
    first,
    { firstRound: firstRound + 3, minimum: 4, members: after.map(({ address }) => ({ signer: address, name: '' })) },
    [alice, bob, carol],
  )

  it("updates the feed's signers when the network's change, without a late or rejected price", async (t) => {
    for (const heartbeatMs of [11 * MINUTE_MS, 20 * MINUTE_MS + 25 * SECOND_MS]) {
      const world = await PushWorld.start(t)
      const owner = testSigner(20)
      const feed = await deployFeed(world.chain.dev, owner)
      world.versions = [first]
      world.getSigners = (round) => (round < 3 ? [alice, carol, dave] : after)
      const sender = await world.addPusher(feed, { key: owner, heartbeatMs, pin: first.id })
      await world.run(INTERVAL_MS)
      world.versions = [first, second]
      const ages: number[] = []
      while (world.clock.now().wallMs < OBSERVED_AT + 5 * INTERVAL_MS) {
        await world.run(12 * SECOND_MS)
        // As a contract does that reads the feed in each block.
        const { price = 0n, round = 0, timeMs = 0 } = (await world.readStoredPrice(feed)) ?? {}
        assert.equal(price, world.getPrice(round - firstRound))
        ages.push(world.clock.now().wallMs - timeMs)
      }
      assert.ok(Math.max(...ages) <= heartbeatMs, `${Math.max(...ages)} ms with ${heartbeatMs}`)
      assert.deepEqual(
        world.chain.payments.map(({ from }) => from),
        world.chain.payments.map(() => owner.address),
      )
      const { reverted, displaced, refused } = sender.pusher.status.transactions
      assert.deepEqual([reverted, displaced, refused, sender.alarms], [0, 0, 0, []])
      assert.deepEqual(await readFeedSigners(world, feed), toFeedSigners(after, 4))
    }
  })

  for (const isRunning of [true, false]) {
    it(`warns when it restores a signer that was removed by hand ${isRunning ? 'while it ran' : 'before it started'}`, async (t) => {
      const world = await PushWorld.start(t)
      const owner = testSigner(20)
      const feed = await deployFeed(world.chain.dev, owner)
      world.versions = [first]
      const start = () => world.addPusher(feed, { key: owner, pin: first.id })
      const running = isRunning ? await start() : undefined
      await world.run(MINUTE_MS)
      const data = encodeSetSigners(toFeedSigners([alice, bob, carol], 3))
      await world.chain.dev.call('eth_sendTransaction', { from: owner.address, to: feed, data, gas: '0xf4240' })
      await world.run(MINUTE_MS)
      const { alarms } = running ?? (await start())
      await world.run(6 * MINUTE_MS)
      assert.deepEqual(await readFeedSigners(world, feed), toFeedSigners(before, 3))
      assert.match(alarms.join(), new RegExp(`restoring signers .*: ${dave.address}\\. .*stop push --pin`))
    })
  }

  it('warns when the quiet period leaves no room in the submission window', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev, undefined, { windowMs: 620_000 })
    world.versions = [first]
    const { pusher } = await world.addPusher(feed, { pin: first.id })
    await world.run(MINUTE_MS)
    assert.match(pusher.status.warnings.join(), /submission window of 620 s .* 630 s/)
  })

  it('does not restore former signers while a node that may have a newer version is unreachable', async (t) => {
    const world = await PushWorld.start(t)
    const owner = testSigner(20)
    const feed = await deployFeed(world.chain.dev, owner)
    const earlier = firstVersion([alice, bob, carol, eve].map((signer) => [signer, '']))
    world.versions = [earlier]
    world.otherVersions = []
    const { pusher } = await world.addPusher(feed, { key: owner, pin: earlier.id })
    await world.run(2 * MINUTE_MS)
    assert.deepEqual(await readFeedSigners(world, feed), toFeedSigners(before, 3))
    assert.match(pusher.status.warnings.join(), /check each --node/)
    world.otherVersions = [earlier]
    await world.run(2 * MINUTE_MS)
    assert.deepEqual(await readFeedSigners(world, feed), toFeedSigners([alice, bob, carol, eve], 3))
    assert.deepEqual([pusher.status.warnings, pusher.status.problems], [[], []])
  })

  it('keeps sending prices from the remaining signers while the list cannot be updated, and reports why', async (t) => {
    const fees = { gwei: 10 }
    const world = await PushWorld.start(t, { baseFee: () => fees.gwei })
    const owner = testSigner(20)
    const feed = await deployFeed(world.chain.dev, owner)
    world.versions = [first, second]
    world.getSigners = () => [alice, bob, carol, eve, frank]
    // Enough for a price.
    const { pusher } = await world.addPusher(feed, { key: owner, pin: first.id, maxFee: ETHER / 1_000n })
    await world.run(6 * INTERVAL_MS)
    assert.ok((pusher.state.ageMs ?? Infinity) <= HEARTBEAT_MS)
    assert.match(pusher.status.problems.join(), /still missing the signer list .* --max-fee/)
    assert.match(pusher.status.warnings.join(), /former members/)
    fees.gwei = 1
    await world.run(2 * MINUTE_MS)
    assert.deepEqual(await readFeedSigners(world, feed), toFeedSigners(after, 4))
    assert.deepEqual([pusher.status.warnings, pusher.status.problems], [[], []])
    assert.equal(pusher.status.acceptedPrices, pusher.status.transactions.taken - 1)
  })

  it("requires a majority of the signers even if the network's quorum is lower, unless no price can have that many signatures", async (t) => {
    const six = [...before, eve, frank]
    for (const [maximum, expected] of [
      [16, toFeedSigners(six, 4)],
      [3, toFeedSigners(before, 3)],
    ] as const) {
      const world = await PushWorld.start(t)
      const owner = testSigner(20)
      const feed = await deployFeed(world.chain.dev, owner)
      const version = firstVersion(
        six.map((signer) => [signer, '']),
        { minimum: 3, maximum },
      )
      world.versions = [version]
      world.getSigners = () => six.slice(0, maximum)
      const { pusher } = await world.addPusher(feed, { key: owner, pin: version.id })
      await world.run(2 * MINUTE_MS)
      assert.deepEqual(await readFeedSigners(world, feed), expected)
      assert.deepEqual([pusher.status.acceptedPrices, pusher.status.problems], [1, []])
      assert.match(pusher.status.warnings.join(), /requires signatures from a majority, which is 4 of the 6/)
    }
  })

  it('warns in advance when the network changes its source', async (t) => {
    const world = await PushWorld.start(t)
    world.versions = [first, nextVersion(first, { firstRound: firstRound + 3, source: 'kraken' }, [alice, bob, carol])]
    const { pusher } = await world.addPusher(await deployFeed(world.chain.dev), { pin: first.id })
    await world.run(MINUTE_MS)
    assert.match(pusher.status.warnings.join(), /^as of 2025-01-01T00:30:00Z, .* no longer signs ETH-USD from coinbase/)
  })
})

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
})

describe('the RPC endpoints of gossip-price push', () => {
  it('need to allow 500 credits per second for four feeds', async (t) => {
    const world = await PushWorld.start(t, {}, { creditsPerSecond: 500 })
    const feeds: Address[] = []
    while (feeds.length < 4) feeds.push(await deployFeed(world.chain.dev))
    const sender = await world.addPusher(feeds)
    await world.run(3 * MINUTE_MS)
    assert.equal(world.countPaidTransactions(sender), 4)
    await world.run(HOUR_MS / 2)
    assert.deepEqual(
      sender.feeds.map(({ status }) => [...status.problems, ...status.warnings]),
      [[], [], [], []],
    )
    assert.equal(world.server.refusals, 0)
    // One balance pays for all.
    const { balance = 0n, balanceDays } = sender.account
    const transactions = Number(balance / (sender.account.lastFee ?? 1n))
    assert.equal(balanceDays, transactions / ((4 * 24 * HOUR_MS) / HEARTBEAT_MS))
  })
})

describe('the command gossip-price deploy', { concurrency: true }, () => {
  it('derives the constructor arguments from the signed versions, and prints no secret', async (t) => {
    const { directory, chain, node, address, key } = await prepareCommand(t)
    const first = firstVersion(
      [alice, bob, carol, dave].map((signer) => [signer, '']),
      { minimum: 2 },
    )
    const planned = nextVersion(first, { firstRound: 2 ** 30, source: 'kraken' }, [alice, bob, carol])
    node.node.chain = [first, planned]
    const rpc = chain.url.replace('//', '//user-of-rpc:password-of-rpc@')
    const args = ['deploy', '--rpc', rpc, '--node', node.server.url, '--pin', first.id, '--json', ...key]
    const { stdout, stderr, exitCode } = await runProcess(args, { directory })
    assert.equal(exitCode, 0, stderr)
    assert.doesNotMatch(stdout + stderr, /-of-rpc/)
    assert.match(stderr, /Warning: .* 3 of the 4 [^]*Warning: .* from coinbase/)
    const { feed, command } = JSON.parse(stdout) as { readonly feed: Address; readonly command: string }
    assert.match(command, new RegExp(`push --feed ${feed} .* --pin ${first.id}`))
    const contract = new FeedContract(chain, feed)
    const constants = { network: 'test-network', pair: 'ETH-USD', source: 'kraken', intervalMs: INTERVAL_MS }
    assert.deepEqual(await contract.readConstants(), { ...constants, maxAgeMs: 690_000 })
    assert.deepEqual(await contract.readSigners('latest'), { signers: SIGNERS.toSorted(), minimum: 3, owner: address })
  })

  it('warns that the paying key owns the feed, and keeps maxAgeSeconds as the age for reading', async (t) => {
    const { directory, chain, node, address, key } = await prepareCommand(t)
    const args = ['deploy', '--rpc', chain.url, '--node', node.server.url, '--signers', SIGNERS.join(), ...key]
    const { stdout, stderr } = await runProcess([...args, '--json'], { directory })
    assert.match(stderr, /Warning: .* owns the feed.* --owner ADDRESS/)
    const { owner, pendingOwner, maxAgeSeconds, submissionWindowSeconds } = JSON.parse(stdout)
    assert.deepEqual(
      [owner.toLowerCase(), pendingOwner, maxAgeSeconds, submissionWindowSeconds],
      [address, null, 4_200, 690],
    )
  })

  it('prints the feed, and fails, if the transfer to --owner fails', async (t) => {
    const { directory, chain, node, address, key } = await prepareCommand(t)
    // This endpoint accepts the deployment, but can't estimate a call to a contract.
    const proxy = createServer((request, response) => {
      void json(request).then(async (body) => {
        const { id, method, params } = body as { id: number; method: string; params: [{ to?: string }] }
        const isRefused = method === 'eth_estimateGas' && params[0].to !== undefined
        const outcome = isRefused
          ? { error: { message: 'no credits' } }
          : { result: await chain.call(method, ...params) }
        return response.end(JSON.stringify({ id, ...outcome }))
      })
    })
    const rpc = await startListening(proxy, 'the proxy', { host: '127.0.0.1', port: 0 })
    defer(t, () => rpc.close())
    const args = ['deploy', '--rpc', rpc.url, '--node', node.server.url, '--signers', SIGNERS.join(), ...key]
    const { stdout, stderr, exitCode } = await runProcess([...args, '--owner', bob.address, '--json'], { directory })
    assert.match(stderr, /was not offered to .*no credits.*Don't deploy again/)
    const { feed, pendingOwner } = JSON.parse(stdout)
    const { owner } = await new FeedContract(chain, feed).readSigners('latest')
    assert.deepEqual([exitCode, owner, pendingOwner], [1, address, null])
  })

  it('pays nothing if the feed would get no price, or if the fee exceeds --max-fee', async (t) => {
    const { directory, chain, node, address, key } = await prepareCommand(t)
    const strangers = [5, 6, 7].map((number) => testSigner(number).address)
    for (const [more, expected] of [
      [['--signers', strangers.join()], /would get no price/],
      [['--signers', SIGNERS.join(), '--pair', 'BTC-USD'], /--pair must be ETH-USD/],
      [['--signers', SIGNERS.join(), '--max-fee', '0.00001'], /higher than --max-fee/],
      [['--signers', SIGNERS.join(), '--submission-window', '630'], /longer than a round plus the quiet period, 630 s/],
      [['--signers', SIGNERS.join(), '--owner', ''], /--owner: expected an address/],
      [['--signers', SIGNERS.join(), '--owner', `0x${'0'.repeat(40)}`], /zero address/],
    ] as const) {
      const args = ['deploy', '--rpc', chain.url, '--node', node.server.url, ...key, ...more]
      const { stderr, exitCode } = await runProcess(args, { directory })
      assert.match(stderr, expected)
      assert.equal(exitCode, 1)
    }
    assert.equal(await chain.callForNumber('eth_getTransactionCount', address, 'pending'), 0n)
  })
})
