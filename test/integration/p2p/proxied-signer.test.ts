import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, type Socket, connect, createServer } from 'node:net'
import { type TestContext, describe, it } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import { stripPeerId } from '../../../src/p2p/addresses.ts'
import { findBestConnection } from '../../../src/p2p/sync/request-streams.ts'
import { defer } from '../../helpers/defer.ts'
import { Libp2pNetwork, type TestNode } from '../../helpers/p2p/libp2p-network.ts'
import { until } from '../../helpers/until.ts'

const ignoreError = (): void => undefined

/** Starts a signer, and a TCP proxy in front of it that never tells the signer when a client disconnects. */
async function startBehindProxy(t: TestContext) {
  const network = new Libp2pNetwork()
  const signer = await network.startNode({ idle: true })
  const port = Number(signer.address.split('/').at(-1))
  const sockets: Socket[] = []
  const server = createServer((client) => {
    const target = connect(port, '127.0.0.1').on('error', ignoreError)
    client.on('error', ignoreError).pipe(target, { end: false }).pipe(client)
    sockets.push(client, target)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  defer(t, async () => {
    for (const socket of sockets) socket.destroy()
    server.close()
    await network.stop()
  })
  return { network, signer, proxyAddress: `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}` }
}

function listRemoteAddresses({ host }: TestNode): string[] {
  return host.getConnections().map(({ remoteAddr }) => stripPeerId(remoteAddr.toString()))
}

describe("a connection to a signer through somebody else's proxy", { timeout: 120_000, concurrency: true }, () => {
  it("moves to the signer's own address, which is saved instead", async (t) => {
    const { network, signer, proxyAddress } = await startBehindProxy(t)
    const node = await network.startNode({ idle: true, hasSignerPeers: true })
    await node.host.dial(multiaddr(proxyAddress))

    await until(() => listRemoteAddresses(node).join() === signer.address, 'only the direct connection is left')
    await until(() => node.savedPeers.load()[0]?.addresses.join() === signer.address, 'its address is saved')
    let count = 0
    await until(async () => {
      await node.publish(`message ${count++}`)
      return signer.received.length > 0
    }, 'gossip reaches the signer')
  })

  it('is not used for requests by the signer, once there is a newer one', async (t) => {
    const { network, signer, proxyAddress } = await startBehindProxy(t)
    const node = await network.startNode({ idle: true })
    await node.host.dial(multiaddr(proxyAddress))
    await until(() => signer.host.getConnections().length === 1, 'the first connection is open')
    const [proxied] = signer.host.getConnections()
    await node.host.dial(multiaddr(signer.address), { force: true })
    await until(() => signer.host.getConnections().length === 2, 'both connections are open')
    assert.notEqual(findBestConnection(signer.host.getConnections(), node.peerId), proxied)
  })

  it('stays if no address that the signer announces works', async (t) => {
    const { network, proxyAddress } = await startBehindProxy(t)
    const node = await network.startNode({ idle: true, hasSignerPeers: true })
    const connecting = node.host.dial(multiaddr(proxyAddress))
    const dial = t.mock.method(node.host, 'dial', () => Promise.reject(new Error('refused')))
    await connecting
    await until(() => dial.mock.callCount() > 0, 'another address was tried')
    assert.deepEqual(listRemoteAddresses(node), [proxyAddress])
  })
})
