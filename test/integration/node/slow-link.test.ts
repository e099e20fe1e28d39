import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { startCommand } from '../../helpers/cli/child-process.ts'
import { startCoinbaseMock } from '../../helpers/core/sources/coinbase-mock.ts'
import { defer } from '../../helpers/defer.ts'
import { Libp2pNetwork } from '../../helpers/p2p/libp2p-network.ts'
import { freePorts } from '../../helpers/ports.ts'
import { createTestDatabase } from '../../helpers/db/postgres.ts'
import { runProcess } from '../../helpers/cli/run-cli.ts'
import { alice } from '../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'
import { until } from '../../helpers/until.ts'
import { startWeb3signerMock } from '../../helpers/core/keys/web3signer-mock.ts'

const SLOW_LINK = ['--import', join(import.meta.dirname, '../../helpers/p2p/slow-link.ts')]

/** Only a host name has several addresses. */
const useHostName = (url: string) => url.replace('127.0.0.1', 'localhost')

/** Forwards to a port of this machine, and delays everything by half the round-trip time in each direction. */
async function startDelayingProxy(t: TestContext, port: number, roundTripMs: number) {
  const server = createServer((client) => {
    const upstream = connect(port, '127.0.0.1')
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      from.on('data', (data) => setTimeout(() => to.write(data), roundTripMs / 2))
      from.on('error', () => to.destroy())
      from.on('close', () => to.destroy())
    }
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  defer(t, () => void server.close())
  return (server.address() as AddressInfo).port
}

describe('on a slow link without an IPv6 route', { timeout: 300_000 }, () => {
  it('a node reaches its source, database, remote signer, RPC endpoint and peers, and commands reach the node', async (t) => {
    const database = await createTestDatabase(t)
    const source = await startCoinbaseMock()
    defer(t, () => source.close())
    const signer = await startWeb3signerMock(t, [alice])
    // Any JSON-RPC server shows that the request arrives.
    const rpc = await startWeb3signerMock(t, [])
    const peers = new Libp2pNetwork()
    defer(t, () => peers.stop())
    const peer = await peers.startNode({ idle: true })
    const httpPort = await freePorts(1)
    const directory = await temporaryDirectory(t)
    const options = { directory, nodeArguments: SLOW_LINK }
    const env = {
      GP_DATABASEURL: useHostName(database.url),
      GP_PRICEURL: useHostName(source.url),
      GP_REMOTESIGNER: useHostName(signer.url),
      GP_RPC: useHostName(rpc.url),
      GP_BOOTSTRAPADDR: peer.address.replace('/ip4/127.0.0.1', '/dns/localhost'),
      GP_CONNECTIONADDR: '/ip4/127.0.0.1/tcp/0',
      GP_HTTPADDR: `127.0.0.1:${httpPort}`,
      GP_SIGNERS: alice.address,
      GP_MINIMUMSIGNERCOUNT: '1',
      GP_FETCHPRICEINTERVAL: '4',
      GP_QUIETPERIOD: '0.5',
    }
    const node = startCommand(t, ['node'], { ...options, env })
    await node.printed(/committed ETH-USD/)
    assert.ok(rpc.requests.length > 0)
    await until(() => peer.host.getPeers().length > 0, 'the node has dialled its peer')

    const status = ['status', '--json', '--url', `http://localhost:${httpPort}`]
    for (const args of [status, ['prices', '--database', env.GP_DATABASEURL]]) {
      assert.match((await runProcess(args, options)).stdout, /ETH-USD/)
    }

    // The operator's own setting is kept. Node's default also shows that the simulated link has the problem.
    const nodeDefault = { NODE_OPTIONS: '--network-family-autoselection-attempt-timeout=250' }
    const failed = await runProcess(status, { ...options, env: nodeDefault })
    assert.deepEqual([failed.exitCode, failed.stdout], [1, ''])
  })

  it('the dial timeout allows for the round trips of all handshakes', async (t) => {
    const peers = new Libp2pNetwork()
    defer(t, () => peers.stop())
    const [near = assert.fail(), far = assert.fail()] = await peers.startNodes(2, { idle: true })
    const port = await startDelayingProxy(t, Number(far.address.split('/').at(-1)), 800)
    const connection = await near.host.dial(multiaddr(`/ip4/127.0.0.1/tcp/${port}`))
    assert.equal(connection.remotePeer.toString(), far.peerId)
  })
})
