import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import type { Address } from '../../../../src/protocol/address.ts'
import { FeedContract } from '../../../../src/addons/push/feed-contract.ts'
import { startListening } from '../../../../src/lib/http/http-server.ts'
import { startCommand } from '../../../helpers/cli/child-process.ts'
import { SIGNERS, getClosedServerUrl } from '../../../helpers/client/price-nodes.ts'
import { runProcess } from '../../../helpers/cli/run-cli.ts'
import { INTERVAL_MS, alice, bob, carol, dave, testSigner } from '../../../helpers/protocol/statements.ts'
import { firstVersion, nextVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { BROKEN_ENDPOINTS } from '../../../helpers/addons/push/broken-endpoints.ts'
import { prepareCommand } from '../../../helpers/addons/push/push-setup.ts'
import { RpcError } from '../../../helpers/chain/dev-chain.ts'
import { serveFiles } from '../../../helpers/db/verify/sample-archive.ts'
import { defer } from '../../../helpers/defer.ts'

const STRANGER = testSigner(66).address

/** @param respond - returns the response's `result` or `error` field */
async function startRpcProxy(t: TestContext, respond: (method: string, params: unknown[]) => Promise<object>) {
  const proxy = createServer((request, response) => {
    void json(request).then(async (body) => {
      const { id, method, params } = body as { id: number; method: string; params: unknown[] }
      return response.end(JSON.stringify({ id, ...(await respond(method, params)) }))
    })
  })
  const rpc = await startListening(proxy, 'the proxy', { host: '127.0.0.1', port: 0 })
  defer(t, () => rpc.close())
  return rpc
}

/** Like `prepareCommand`, but `key` also makes the paying account the owner. */
async function prepareDeploy(...args: Parameters<typeof prepareCommand>) {
  const prepared = await prepareCommand(...args)
  return { ...prepared, key: [...prepared.key, '--owner', prepared.address] }
}

describe('the command gossip-price deploy', { concurrency: true }, () => {
  it('deploys a feed with the signers that the user specifies, and prints a command that submits a price', async (t) => {
    const { directory, chain, node, key } = await prepareDeploy(t)
    const args = ['deploy', '--rpc', chain.url, '--node', await getClosedServerUrl(), '--node', node.server.url, ...key]
    const untrusted = await runProcess(args, { directory })
    const [advice = ''] = /--signers \S+/.exec(untrusted.stderr) ?? []
    assert.deepEqual([untrusted.exitCode, advice], [1, `--signers ${SIGNERS.join()}`])

    const { stdout, stderr, exitCode } = await runProcess([...args, ...advice.split(' ')], { directory })
    assert.equal(exitCode, 0, stderr)
    assert.match(stdout, /latestPrice\(4200\)/)
    const [, line = ''] = /^ {2}gossip-price (push .*)$/m.exec(stdout) ?? []
    const command = startCommand(t, [...line.split(' '), '--listen', '127.0.0.1:0'], {
      directory,
      env: { GP_LOGFORMAT: 'text' },
    })
    // Nothing is sent that the feed would refuse.
    await command.printed(/sent ETH-USD 3021\.455/)
  })

  it('sends no transaction if the nodes would lead to different feeds', async (t) => {
    const { directory, chain, node, address, key } = await prepareDeploy(t)
    const network = await (await fetch(`${node.server.url}/v1/network`)).json()
    const lie = { ...network, constants: { ...network.constants, quietPeriodMs: 86_400_000 } }
    const liar = await serveFiles(t, new Map([['v1/network', JSON.stringify(lie)]]))
    const args = ['deploy', '--rpc', chain.url, '--node', liar.url, '--node', node.server.url, ...key]
    const { stderr, exitCode } = await runProcess([...args, '--signers', SIGNERS.join()], { directory })
    assert.deepEqual([exitCode, await chain.call('eth_getTransactionCount', address, 'pending')], [1, '0x0'])
    assert.ok(stderr.includes(liar.url) && stderr.includes(node.server.url), stderr)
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

  it('derives the constructor arguments from the signed versions, and prints no secret', async (t) => {
    const { directory, chain, node, address, key } = await prepareDeploy(t)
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
    const { directory, chain, node, address, key } = await prepareDeploy(t)
    const args = ['deploy', '--rpc', chain.url, '--node', node.server.url, '--signers', SIGNERS.join(), ...key]
    const { stdout, stderr } = await runProcess([...args, '--json'], { directory })
    assert.match(stderr, /Warning: .* owns the feed/)
    const { owner, pendingOwner, maxAgeSeconds, submissionWindowSeconds } = JSON.parse(stdout)
    assert.deepEqual(
      [owner.toLowerCase(), pendingOwner, maxAgeSeconds, submissionWindowSeconds],
      [address, null, 4_200, 690],
    )
  })

  it('prints the feed, and fails, if the transfer to --owner fails', async (t) => {
    const { directory, chain, node, address, key } = await prepareCommand(t)
    // This endpoint accepts the deployment, but can't estimate a call to a contract.
    const rpc = await startRpcProxy(t, async (method, params) => {
      const isRefused = method === 'eth_estimateGas' && (params[0] as { to?: string }).to !== undefined
      return isRefused ? { error: { message: 'no credits' } } : { result: await chain.call(method, ...params) }
    })
    const args = ['deploy', '--rpc', rpc.url, '--node', node.server.url, '--signers', SIGNERS.join(), ...key]
    const { stdout, stderr, exitCode } = await runProcess([...args, '--owner', bob.address, '--json'], { directory })
    assert.match(stderr, /was not offered to .*no credits.*Don't deploy again/)
    const { feed, pendingOwner } = JSON.parse(stdout)
    const { owner } = await new FeedContract(chain, feed).readSigners('latest')
    assert.deepEqual([exitCode, owner, pendingOwner], [1, address, null])
  })

  it('fails with advice if the receipt has a malformed contract address', async (t) => {
    const { directory, chain, node, address, key } = await prepareDeploy(t)
    const rpc = await startRpcProxy(t, async (method, params) => {
      const result = await chain.call(method, ...params)
      const isReceipt = method === 'eth_getTransactionReceipt' && result !== null
      return { result: isReceipt ? Object.assign({}, result, { contractAddress: { toString: 1 } }) : result }
    })
    const args = ['deploy', '--rpc', rpc.url, '--node', node.server.url, '--signers', SIGNERS.join(), ...key]
    const { stderr, exitCode } = await runProcess(args, { directory })
    assert.equal(exitCode, 1)
    assert.match(stderr, new RegExp(`no contract address.*${address}`, 'i'))
  })

  it("fails, and prints no feed, if the receipt names somebody else's contract", async (t) => {
    const { directory, chain, node, key } = await prepareDeploy(t)
    const rpc = await startRpcProxy(t, async (method, params) => {
      const result = await chain.call(method, ...params)
      const isReceipt = method === 'eth_getTransactionReceipt' && result !== null
      return { result: isReceipt ? Object.assign({}, result, { contractAddress: STRANGER }) : result }
    })
    const args = ['deploy', '--rpc', rpc.url, '--node', node.server.url, '--signers', SIGNERS.join(), ...key]
    const { stdout, stderr, exitCode } = await runProcess(args, { directory })
    assert.deepEqual([exitCode, stdout], [1, ''])
    assert.doesNotMatch(stderr, new RegExp(STRANGER, 'i'))
    const [, feed] = /can only be (0x\w+)/.exec(stderr) ?? []
    assert.equal((await new FeedContract(chain, feed as Address).readConstants()).pair, 'ETH-USD')
  })

  for (const name of [
    'says that the call reverts',
    'reports a balance of 0',
    'reports a base fee of 5,000 gwei',
  ] as const) {
    it(`pays for one deployment if the first endpoint ${name}`, async (t) => {
      const { directory, chain, node, address, key } = await prepareDeploy(t)
      const { forge = assert.fail() } = BROKEN_ENDPOINTS[name]
      const rpc = await startRpcProxy(t, async (method, params) => {
        try {
          return { result: forge(method, await chain.call(method, ...params)) }
        } catch (error) {
          if (!(error instanceof RpcError)) throw error
          return { error: error.details }
        }
      })
      const args = ['deploy', '--rpc', rpc.url, chain.url, '--node', node.server.url, '--signers', SIGNERS.join()]
      const { stderr, exitCode } = await runProcess([...args, ...key], { directory })
      assert.equal(exitCode, 0, stderr)
      assert.equal(await chain.callForNumber('eth_getTransactionCount', address, 'pending'), 1n)
    })
  }

  it("pays nothing if the fee exceeds the chain's default limit", async (t) => {
    const { directory, chain, node, address, key } = await prepareDeploy(t)
    // At 100 gwei, a deployment costs more than 0.1 ether.
    const rpc = await startRpcProxy(t, async (method, params) => ({
      result: method === 'eth_maxPriorityFeePerGas' ? '0x174876e800' : await chain.call(method, ...params),
    }))
    const args = ['deploy', '--rpc', rpc.url, '--node', node.server.url, '--signers', SIGNERS.join(), ...key]
    const { stderr, exitCode } = await runProcess(args, { directory })
    assert.match(stderr, /higher than --max-fee/)
    assert.deepEqual([exitCode, await chain.callForNumber('eth_getTransactionCount', address, 'pending')], [1, 0n])
  })

  it('suggests no --max-fee that only one endpoint asks for', async (t) => {
    const { directory, chain, node, key } = await prepareDeploy(t)
    const rpc = await startRpcProxy(t, async (method, params) => ({
      result: method === 'eth_maxPriorityFeePerGas' ? '0x48c27395000' : await chain.call(method, ...params),
    }))
    const args = ['deploy', '--rpc', chain.url, rpc.url, '--node', node.server.url, '--signers', SIGNERS.join()]
    const { stderr } = await runProcess([...args, '--max-fee', '0.00001', ...key], { directory })
    assert.match(stderr, /pass --max-fee 0\.0\d+ /)
  })

  it('pays nothing if the feed would get no price, or if the fee exceeds --max-fee', async (t) => {
    const { directory, chain, node, address, key } = await prepareCommand(t)
    const strangers = [5, 6, 7].map((number) => testSigner(number).address)
    for (const [more, expected] of [
      [['--signers', strangers.join()], /would get no price/],
      [['--signers', SIGNERS.join(), '--pair', 'BTC-USD'], /--pair must be ETH-USD/],
      [['--signers', SIGNERS.join(), '--max-fee', '0.00001'], /higher than --max-fee.* --max-fee 0\.0\d+ /],
      [['--signers', SIGNERS.join(), '--submission-window', '630'], /longer than a round plus the quiet period, 630 s/],
      [['--signers', SIGNERS.join(), '--chain-id', '5'], /but chain 5 is expected/],
      [['--signers', SIGNERS.join(), '--heartbeat', '10m'], /--heartbeat must be 660 s/],
      [['--signers', SIGNERS.join(), '--owner', ''], /--owner: expected an address/],
      [['--signers', SIGNERS.join(), '--owner', `0x${'0'.repeat(40)}`], /zero address/],
    ] as const) {
      const args = ['deploy', '--rpc', chain.url, '--node', node.server.url, ...key, ...more]
      if (!args.includes('--owner')) args.push('--owner', address)
      const { stderr, exitCode } = await runProcess(args, { directory })
      assert.match(stderr, expected)
      assert.equal(exitCode, 1)
    }
    assert.equal(await chain.callForNumber('eth_getTransactionCount', address, 'pending'), 0n)
  })
})
