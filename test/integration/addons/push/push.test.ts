import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Address } from '../../../../src/protocol/address.ts'
import type { Price } from '../../../../src/protocol/price.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { FeedContract } from '../../../../src/addons/push/feed-contract.ts'
import { fetchPriceSigners } from '../../../../src/addons/push/node-requests.ts'
import { startCommand } from '../../../helpers/cli/child-process.ts'
import { forgePrice } from '../../../helpers/chain/forge-price.ts'
import { SIGNERS, startNodeWithRows, createProposal, getClosedServerUrl } from '../../../helpers/client/price-nodes.ts'
import { ETHER, HEARTBEAT_MS, PushWorld, deployFeed } from '../../../helpers/chain/push-world.ts'
import { runProcess } from '../../../helpers/cli/run-cli.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, dave, testSigner } from '../../../helpers/protocol/statements.ts'
import { firstVersion, nextVersion, signVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { HOUR_MS, MINUTE_MS, SECOND_MS, prepareCommand } from '../../../helpers/addons/push/push-setup.ts'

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
})

describe('gossip-price push, when it recovers from an obstacle,', () => {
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
})

const LISTEN = ['--listen', '127.0.0.1:0']

describe('the command gossip-price deploy', { concurrency: true }, () => {
  it('deploys a feed with the signers that the user specifies, and prints a command that submits a price', async (t) => {
    const { directory, chain, node, key } = await prepareCommand(t)
    const args = ['deploy', '--rpc', chain.url, '--node', await getClosedServerUrl(), '--node', node.server.url, ...key]
    const untrusted = await runProcess(args, { directory })
    const [advice = ''] = /--signers \S+/.exec(untrusted.stderr) ?? []
    assert.deepEqual([untrusted.exitCode, advice], [1, `--signers ${SIGNERS.join()}`])

    const { stdout, stderr, exitCode } = await runProcess([...args, ...advice.split(' ')], { directory })
    assert.equal(exitCode, 0, stderr)
    assert.match(stdout, /latestPrice\(4200\)/)
    const [, line = ''] = /^ {2}gossip-price (push .*)$/m.exec(stdout) ?? []
    const command = startCommand(t, [...line.split(' '), ...LISTEN], { directory, env: { GP_LOGFORMAT: 'text' } })
    // Nothing is sent that the feed would refuse.
    await command.printed(/sent ETH-USD 3021\.455/)
  })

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
})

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
    assert.deepEqual(signers.toSorted(), [alice.address, bob.address, carol.address].toSorted())
  })
})
