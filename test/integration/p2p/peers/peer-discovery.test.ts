import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { Libp2pNetwork, type TestNode, waitUntilAllConnected } from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'
import { mockDnsRecords } from '../../../helpers/lib/slow-dns.ts'

/** Every node publishes a message, and receives the messages of all others. */
async function exchangeMessages(nodes: readonly TestNode[], text: string): Promise<void> {
  await Promise.all(nodes.map((node) => node.publish(`${text} ${node.peerId}`)))
  const hasReceivedAll = ({ received, peerId }: TestNode): boolean => {
    return nodes.every((other) => other.peerId === peerId || received.includes(`${text} ${other.peerId}`))
  }
  await until(() => nodes.every(hasReceivedAll), `all nodes receive "${text}"`)
}

const timeOut = (): Promise<number> => Promise.reject(new Error('timed out'))

describe('peer discovery', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('connects five nodes that only know a bootstrap address without a peer id', async () => {
    const bootstrap = await network.startBootstrap()
    const nodes = await network.startNodes(5, { bootstrap: [bootstrap.address] })
    await waitUntilAllConnected(nodes)
    await exchangeMessages(nodes, 'hello')
    for (const { logger } of nodes) {
      assert.equal(logger.at('info').filter((line) => line === 'joined the network').length, 1)
      assert.deepEqual(logger.at('warn'), [])
    }
  })

  it('reconnects a restarted node through its saved peers while the bootstrap node is down', async () => {
    const bootstrap = await network.startBootstrap()
    const nodes = await network.startNodes(3, { bootstrap: [bootstrap.address] })
    await waitUntilAllConnected(nodes)
    const [restarted, ...others] = nodes
    assert.ok(restarted)
    await until(() => restarted.savedPeers.load().length === 3, 'all peers are saved')
    await bootstrap.stop()
    await restarted.stop()
    const back = await network.startNode({ bootstrap: [bootstrap.address], savedPeers: restarted.savedPeers })
    await waitUntilAllConnected([back, ...others])
  })

  it('connects nodes whose pings time out, as they do on a busy machine', async (t) => {
    const hub = await network.startNode()
    t.mock.method(hub.host.services.ping, 'ping', timeOut)
    const others = await network.startNodes(2, { bootstrap: [hub.address] })
    for (const { host } of others) t.mock.method(host.services.ping, 'ping', timeOut)
    await waitUntilAllConnected([hub, ...others])
  })

  it('works with any gossip node as the bootstrap node', async () => {
    const first = await network.startNode()
    const others = await network.startNodes(3, { bootstrap: [first.address] })
    await waitUntilAllConnected([first, ...others])
    await exchangeMessages([first, ...others], 'hello')
  })

  it('connects nodes that start before their bootstrap node', async () => {
    const reserved = await network.startBootstrap()
    await reserved.stop()
    const nodes = await network.startNodes(2, { bootstrap: [reserved.address] })
    await until(
      () =>
        nodes.every(
          ({ counters }) => counters.count('gp_dials_total', { target: 'bootstrap', outcome: 'refused' }) > 1,
        ),
      'they have tried to connect',
    )
    await network.startBootstrap({ listen: [reserved.address] })
    await waitUntilAllConnected(nodes)
  })

  it('keeps nodes connected while the bootstrap node is down, and reconnects them to it when it is back', async () => {
    const dataDir = await network.createDataDir()
    const bootstrap = await network.startBootstrap({ dataDir })
    const nodes = await network.startNodes(3, { bootstrap: [bootstrap.address] })
    await waitUntilAllConnected(nodes)
    await bootstrap.stop()
    await until(() => nodes.every(({ host }) => host.getPeers().length === 2), 'the peer is disconnected')
    await exchangeMessages(nodes, 'still here')

    const returned = await network.startBootstrap({ dataDir, listen: [bootstrap.address] })
    assert.equal(returned.peerId, bootstrap.peerId)
    await until(
      () => nodes.every(({ host }) => host.getPeers().some((peer) => peer.toString() === returned.peerId)),
      'the peer is connected again',
    )
    const newNode = await network.startNode({ bootstrap: [returned.address] })
    await waitUntilAllConnected([...nodes, newNode])
  })

  it('skips a bootstrap address that belongs to the node itself', async () => {
    const first = await network.startNode()
    await first.stop()
    const restarted = await network.startNode({ listen: [first.address], bootstrap: [first.address] })
    await until(
      () => restarted.logger.at('info').some((line) => line.includes('is this node itself')),
      'the node detects its own address',
    )
    const other = await network.startNode({ bootstrap: [restarted.address] })
    await waitUntilAllConnected([restarted, other])
  })

  // Only Linux routes all of 127.0.0.0/8 to the loopback interface.
  it(
    'finds the other nodes behind a bootstrap name that also resolves to the node itself',
    { skip: process.platform !== 'linux' },
    async (t) => {
      const first = await network.startNode()
      await first.stop()
      const port = first.address.split('/')[4]
      const records = [{ address: '127.0.0.1', family: 4 }]
      mockDnsRecords(t, records)
      const node = await network.startNode({ listen: [first.address], bootstrap: [`/dns4/localhost/tcp/${port}`] })
      await until(
        () => node.logger.at('info').some((line) => line.includes('is this node itself')),
        'the node reaches itself',
      )

      const other = await network.startNode({ listen: [`/ip4/127.0.0.2/tcp/${port}`] })
      records.push({ address: '127.0.0.2', family: 4 })
      await waitUntilAllConnected([node, other])
    },
  )

  it('reconnects a restarted bootstrap node through its own bootstrap addresses', async () => {
    const nodes = await network.startNodes(2)
    const [a, b] = nodes
    assert.ok(a && b)
    await a.dial(b)
    const bootstrap = await network.startBootstrap({ bootstrapAddresses: [a.address] })
    await until(
      () => nodes.every(({ host }) => host.getPeers().some((peer) => peer.toString() === bootstrap.peerId)),
      'it is connected to both',
    )
  })
})
