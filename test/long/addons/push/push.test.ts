import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import type { Address } from '../../../../src/protocol/address.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import { FeedContract } from '../../../../src/addons/push/feed-contract.ts'
import { startListening } from '../../../../src/lib/http-server.ts'
import { SIGNERS } from '../../../helpers/client/price-nodes.ts'
import { ETHER, HEARTBEAT_MS, PushWorld, deployFeed, setSigners } from '../../../helpers/chain/push-world.ts'
import { runProcess } from '../../../helpers/cli/run-cli.ts'
import { INTERVAL_MS, alice, bob, carol, dave, testSigner } from '../../../helpers/protocol/statements.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { HOUR_MS, MINUTE_MS, SECOND_MS, prepareCommand } from '../../../helpers/addons/push/push-setup.ts'
import { defer } from '../../../helpers/defer.ts'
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

describe('the command gossip-price deploy', { concurrency: true }, () => {
  it('offers the feed to --owner, and uses --submission-window', async (t) => {
    const { directory, chain, node, address, key } = await prepareCommand(t)
    const [multisig] = (await chain.call('eth_accounts')) as readonly [Address]
    const args = ['deploy', '--rpc', chain.url, '--node', node.server.url, '--signers', SIGNERS.join(), ...key]
    const options = ['--owner', multisig, '--submission-window', '11m', '--json']
    const { stdout, stderr, exitCode } = await runProcess([...args, ...options], { directory })
    assert.equal(exitCode, 0, stderr)
    assert.match(stderr, /Warning: with a window below 690 s/)
    assert.match(stderr, /acceptOwnership.* remains the owner.*push --pin/)
    const { feed, pendingOwner } = JSON.parse(stdout)
    const contract = new FeedContract(chain, feed)
    assert.equal((await contract.readConstants()).maxAgeMs, 660_000)
    assert.deepEqual([(await contract.readSigners('latest')).owner, pendingOwner.toLowerCase()], [address, multisig])

    const [, data] = /calldata (0x\w+)/.exec(stderr) ?? []
    await chain.call('eth_sendTransactionSync', { from: multisig, to: feed, data })
    assert.equal((await contract.readSigners('latest')).owner, multisig)
  })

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
