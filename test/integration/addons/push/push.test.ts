import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import type { Address } from '../../../../src/protocol/address.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { FeedContract, type FeedSigners, encodeSetSigners } from '../../../../src/addons/push/feed-contract.ts'
import { fetchPriceSigners } from '../../../../src/addons/push/node-requests.ts'
import { startCommand } from '../../../helpers/cli/child-process.ts'
import { forgePrice } from '../../../helpers/chain/forge-price.ts'
import { startNodeWithRows, createProposal, getClosedServerUrl } from '../../../helpers/client/price-nodes.ts'
import { DEFAULT_WINDOW_MS, ETHER, HEARTBEAT_MS, PushWorld, deployFeed } from '../../../helpers/chain/push-world.ts'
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
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { HOUR_MS, MINUTE_MS, SECOND_MS, prepareCommand } from '../../../helpers/addons/push/push-setup.ts'

function toFeedSigners(signers: readonly TestSigner[], minimum: number): FeedSigners {
  return { signers: signers.map(({ address }) => address).toSorted(), minimum }
}

async function readFeedSigners({ chain }: PushWorld, feed: Address): Promise<FeedSigners> {
  const { signers, minimum } = await new FeedContract(chain.dev, feed).readSigners('latest')
  return { signers, minimum }
}

describe('gossip-price push', () => {
  it('sends a price only if it deviates enough', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    world.getPrice = (round) => (([3_000n, 3_014n, 3_015n, 3_000n][round] ?? 3_000n) * ETHER) as Price
    const sender = await world.addPusher(feed, { heartbeatMs: 2 * HOUR_MS })
    const prices: (bigint | undefined)[] = []
    for (let round = 0; round < 4; round++) {
      await world.run(10 * MINUTE_MS)
      prices.push((await world.readStoredPrice(feed))?.price)
    }
    // 0.5% of 3,000 is 15. The last difference is less than 0.5% of 3,015.
    assert.deepEqual(
      prices,
      [3_000n, 3_000n, 3_015n, 3_015n].map((price) => price * ETHER),
    )
    assert.equal(world.countPaidTransactions(sender), 2)
  })

  it('replaces a transaction when fees rise tenfold, and waits when they are too high', async (t) => {
    const fees = { gwei: 10 }
    const world = await PushWorld.start(t, { baseFee: () => fees.gwei })
    const feed = await deployFeed(world.chain.dev)
    const sender = await world.addPusher(feed, { maxFee: ETHER / 50n })
    await world.run(5 * SECOND_MS)
    fees.gwei = 100
    await world.run(2 * MINUTE_MS)
    assert.deepEqual([sender.pusher.status.transactions.replaced, world.countPaidTransactions(sender)], [1, 1])

    fees.gwei = 1_000
    await world.run(HEARTBEAT_MS)
    assert.equal(sender.pusher.status.isFeeLimited, true)
    assert.match(sender.pusher.status.problems.join(), /the chain's fees are higher than --max-fee/)
    fees.gwei = 10
    await world.run(MINUTE_MS)
    assert.deepEqual([sender.pusher.status.isFeeLimited, sender.pusher.status.problems], [false, []])
    assert.equal(world.countPaidTransactions(sender), 2)
    world.assertNothingPaidTwice()
  })

  it('leaves updates to another process, and takes over when that process stops', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    const first = await world.addPusher(feed)
    const second = await world.addPusher(feed, { delayMs: 2 * MINUTE_MS })
    await world.run(HOUR_MS / 2)
    assert.deepEqual(
      [world.countPaidTransactions(second), second.pusher.status.problems, first.pusher.status.problems],
      [0, [], []],
    )

    first.stop()
    await world.run(HOUR_MS / 2)
    const { timeMs = 0 } = (await world.readStoredPrice(feed)) ?? {}
    assert.ok(world.clock.now().wallMs - timeMs <= HEARTBEAT_MS + 3 * MINUTE_MS)
    assert.ok(world.countPaidTransactions(second) >= 1)
    world.assertNothingPaidTwice()
  })

  it("rejects a signer's key, and a heartbeat that is too short for the network", async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    const signer = await world.addPusher(feed, { key: alice })
    const hasty = await world.addPusher(feed, { heartbeatMs: 10 * MINUTE_MS })
    await world.run(MINUTE_MS)
    assert.match(signer.pusher.state.fatalError?.message ?? '', / is a signer /)
    assert.match(hasty.pusher.state.fatalError?.message ?? '', /must be 660 s or more/)
    assert.deepEqual(world.chain.payments, [])
  })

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

  it('reports the transaction that a different owner has to send, and since when the lists have differed', async (t) => {
    const world = await PushWorld.start(t)
    const feed = await deployFeed(world.chain.dev)
    world.versions = [first, second]
    world.getSigners = () => [alice, bob, carol, eve, frank]
    const { pusher, alarms } = await world.addPusher(feed, { pin: first.id })
    await world.run(3 * INTERVAL_MS - 32 * SECOND_MS)
    assert.deepEqual([pusher.status.warnings.length, pusher.state.signersOutdatedMs], [0, 0])
    await world.run(6 * SECOND_MS)
    assert.equal(pusher.state.signersOutdatedMs, 5_000)
    const [warning = ''] = pusher.status.warnings
    assert.match(warning, new RegExp(`since 2025-01-01T00:30:00Z.* owner 0x.* former members .*${carol.address}`))
    assert.deepEqual([alarms.length, pusher.status.problems], [1, []])

    const [owner] = (await world.chain.dev.call('eth_accounts')) as readonly string[]
    const [data] = /0x[0-9a-f]{100,}/.exec(warning) ?? []
    await world.chain.dev.call('eth_sendTransaction', { from: owner, to: feed, data, gas: '0xf4240' })
    await world.run(6 * MINUTE_MS)
    assert.deepEqual([pusher.status.warnings, pusher.state.signersOutdatedMs], [[], 0])
  })

  it("accepts signers only from versions that the members signed and that belong to the feed's network", async (t) => {
    const world = await PushWorld.start(t)
    const owner = testSigner(20)
    const feed = await deployFeed(world.chain.dev, owner)
    const { version } = second
    world.versions = [first, signVersion({ ...version, firstRound: first.version.firstRound }, [alice, eve, frank])]
    const { pusher } = await world.addPusher(feed, { key: owner, pin: first.id })
    const unknown = await world.addPusher(feed, { pin: second.id, delayMs: HOUR_MS })
    const other = firstVersion([[alice, '']], { network: 'other-network', minimum: 1 })
    world.versions = [...world.versions, other]
    const foreign = await world.addPusher(feed, { pin: other.id })
    await world.run(2 * MINUTE_MS)
    assert.deepEqual([pusher.state.signersOutdatedMs, world.chain.payments.length], [0, 1])
    assert.match(unknown.pusher.status.problems.join(), /no versions that lead to --pin/)
    assert.match(foreign.pusher.state.fatalError?.message ?? '', /network other-network, .* test-network/)
  })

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

describe('the RPC endpoints of gossip-price push', () => {
  it('are skipped while they fail, lag, or serve another chain', async (t) => {
    const world = await PushWorld.start(t, { chainId: 1 })
    const other = await PushWorld.start(t, { chainId: 5 })
    const [failing, late] = [world.addServer({ isDown: true }), world.addServer({ lag: 10 })]
    const sender = await world.addPusher(await deployFeed(world.chain.dev), {
      servers: [failing, other.server, late, world.server],
      chainId: 1n,
    })
    await world.run(HOUR_MS / 2)
    world.assertNothingPaidTwice()
    assert.deepEqual([sender.pusher.status.problems, sender.pusher.status.transactions.taken >= 2], [[], true])
    const warnings = sender.pusher.status.warnings.join('\n')
    assert.match(warnings, /HTTP 503/)
    assert.match(warnings, / chain 5, but chain 1 is expected/)

    world.server.behaviour.isDown = true
    failing.behaviour.isDown = false
    await world.run(HOUR_MS / 2)
    assert.deepEqual(sender.pusher.status.problems, [])
    assert.ok(sender.pusher.status.transactions.taken >= 4)
  })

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

const LISTEN = ['--listen', '127.0.0.1:0']

describe('the command gossip-price push', () => {
  it("submits a node's newest price, and pays with a separate key", async (t) => {
    const { directory, chain, node, key } = await prepareCommand(t)
    const feed = await deployFeed(chain)
    const down = await getClosedServerUrl()
    const urls = `${down},${chain.url}`.replaceAll('//', '//user-of-rpc:password-of-rpc@')
    const servers = ['--rpc', urls, '--chain-id', '31337']
    const args = ['push', '--feed', feed, ...servers, '--node', node.server.url, '--node', down, ...key, ...LISTEN]
    const command = startCommand(t, args, { directory, env: { GP_LOGFORMAT: 'text' } })

    const [[, health = ''] = []] = await command.printed(/health at (\S+)\/readyz/)
    await command.printed(/the feed accepted ETH-USD 3021\.455/)
    const ready = await fetch(`${health}/readyz`)
    const text = await ready.text()
    const [first, second] = text.split('\n')
    assert.deepEqual([ready.status, first], [200, 'ready'])
    assert.doesNotMatch(`${text}${command.lines.join()}`, /-of-rpc/)
    assert.ok(second?.includes(`${down}/: failed to connect`), second)
    const metrics = await (await fetch(`${health}/metrics`)).text()
    assert.match(metrics, new RegExp(`gp_push_total\\{feed="${feed}",pair="ETH-USD"\\} 1`))
    command.send('SIGTERM')
    assert.equal(await command.ended, 0)
  })

  it('exits with code 78 if the heartbeat in --feeds is too short for the feed', async (t) => {
    const { directory, chain, node, key } = await prepareCommand(t)
    await writeFile(join(directory, 'feeds.json'), JSON.stringify([{ feed: await deployFeed(chain), heartbeat: '1m' }]))
    const args = ['push', '--feeds', 'feeds.json', '--rpc', chain.url, '--node', node.server.url, ...key]
    const command = startCommand(t, [...args, '--listen', ''], { directory })
    assert.equal(await command.ended, 78)
    assert.doesNotMatch(command.lines.join(), /health at/)
  })
})

describe('the command gossip-price push, with a forged price,', () => {
  it('logs an error, and fails its health check', async (t) => {
    const { directory, chain, node, key, observedAt } = await prepareCommand(t)
    const feed = await deployFeed(chain)
    await forgePrice(chain, feed, { observedAt })
    await chain.call('evm_mine')
    const args = ['push', '--feed', feed, '--rpc', chain.url, '--node', node.server.url, ...key, ...LISTEN]
    const command = startCommand(t, args, { directory, env: { GP_LOGFORMAT: 'text' } })
    const [[, health = ''] = []] = await command.printed(/health at (\S+)\/readyz/)
    await command.printed(/the network did not sign: 1 for round/)
    const ready = await fetch(`${health}/readyz`)
    assert.equal(ready.status, 503)
    assert.match(await ready.text(), new RegExp(`--acknowledge ${getRoundAt(observedAt, INTERVAL_MS)}`))
    assert.match(await (await fetch(`${health}/metrics`)).text(), /^gp_push_unsigned_prices\{.*\} 1$/m)
  })
})

describe('fetchPriceSigners', () => {
  it('finds the signers of a price, even when a node is down', async (t) => {
    const row = createProposal('3021.455')
    const node = await startNodeWithRows(t, row)
    const signers = await fetchPriceSigners([await getClosedServerUrl(), node.server.url], row.attestation.id)
    assert.deepEqual(signers?.toSorted(), [alice.address, bob.address, carol.address].toSorted())
  })

  it('does not report an outage as a price without signers', async () => {
    const { id } = createProposal('3021.455').attestation
    assert.equal(await fetchPriceSigners([await getClosedServerUrl()], id), undefined)
  })
})
