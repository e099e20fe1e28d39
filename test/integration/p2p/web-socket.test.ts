import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { afterEach, describe, it } from 'node:test'
import { stripPeerId } from '../../../src/p2p/addresses.ts'
import { acceptWebSockets } from '../../../src/p2p/websocket-listener.ts'
import { startHttpsProxy } from '../../helpers/core/sources/https-proxy.ts'
import { Libp2pNetwork, waitUntilAllConnected } from '../../helpers/p2p/libp2p-network.ts'
import { until } from '../../helpers/until.ts'

async function findFreePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  await once(server, 'close')
  return port
}

describe("a node's HTTP server", { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('is also announced with its IPv4 addresses when it listens on all addresses', async () => {
    const { host } = await network.startNode({ idle: true })
    acceptWebSockets(host, 'http://[::]:8080')
    const addresses = host.getMultiaddrs().map((address) => stripPeerId(String(address)))
    assert.ok(addresses.includes('/ip4/127.0.0.1/tcp/8080/ws'), addresses.join())
  })
})

describe('a node behind an HTTPS proxy', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('accepts connections at its public address, which other peers can discover and dial', async (t) => {
    const port = await findFreePort()
    const address = `/ip4/127.0.0.1/tcp/${await startHttpsProxy(t, port)}/wss`
    const behind = await network.startNode({ listen: [`/ip4/127.0.0.1/tcp/${port}/ws`], announce: [address] })
    const joining = await network.startNode({ bootstrap: [address] })
    const other = await network.startNode({ bootstrap: [joining.address] })
    await waitUntilAllConnected([behind, joining, other])
    const [connection] = joining.host.getConnections(behind.host.peerId)
    assert.equal(connection?.remoteAddr.toString(), `${address}/p2p/${behind.peerId}`)
    await behind.publish('hello')
    await until(() => other.received.includes('hello'), 'it is received')

    const { addresses } = await other.host.peerStore.get(behind.host.peerId)
    const received = addresses.find(({ multiaddr }) => multiaddr.toString().includes('/wss'))
    assert.ok(received, 'its public address is known')
    await other.host.dial(received.multiaddr, { force: true })
  })

  it('is reported with a likely cause when no WebSocket connection can be opened', async () => {
    const { logger } = await network.startNode({ bootstrap: [`/ip4/127.0.0.1/tcp/${await findFreePort()}/wss`] })
    await until(
      () => logger.at('warn').some((line) => /the WebSocket connection failed/.test(line)),
      'the warning is logged',
    )
  })
})
