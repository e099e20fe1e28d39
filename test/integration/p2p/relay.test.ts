import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import type { Libp2p } from 'libp2p'
import { Libp2pNetwork, waitUntilAllConnected } from '../../helpers/p2p/libp2p-network.ts'
import { until } from '../../helpers/until.ts'
import { HIDDEN, dialThrough, listConnections } from '../../helpers/p2p/relays.ts'

describe('relays', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  const plainNodes: Libp2p[] = []
  afterEach(async () => {
    await Promise.all(plainNodes.splice(0).map(async (node) => node.stop()))
    await network.stop()
  })

  for (const networkKey of [undefined, Buffer.alloc(32, 1)]) {
    it(`connect nodes that cannot be dialed, with ${networkKey ? 'a' : 'no'} network key`, async () => {
      const options = networkKey && { networkKey }
      const bootstrap = await network.startBootstrap(options)
      const nodes = await network.startNodes(3, { ...HIDDEN, ...options, bootstrap: [bootstrap.address] })
      await waitUntilAllConnected(nodes)
      await Promise.all(nodes.map((node) => node.publish(`hello ${node.peerId}`)))
      await until(
        () => nodes.every(({ received }) => received.length === 2),
        'all nodes receive the messages of the others',
      )
      const [first, ...others] = nodes
      assert.ok(first)
      for (const other of others) {
        const addresses = listConnections(first, other)
        assert.ok(
          addresses.length > 0 && addresses.every((address) => address.includes('/p2p-circuit')),
          addresses.join(),
        )
      }
    })
  }

  it('are replaced by a direct connection when the other side can dial, without losing messages', async () => {
    const bootstrap = await network.startBootstrap()
    const open = await network.startNode({ idle: true })
    const hidden = await network.startNode({ ...HIDDEN, idle: true })
    await Promise.all([open, hidden].map(({ host }) => host.dial(multiaddr(bootstrap.address))))
    await dialThrough(open, bootstrap, hidden)
    await until(() => {
      const addresses = [...listConnections(open, hidden), ...listConnections(hidden, open)]
      return addresses.length > 1 && addresses.every((address) => !address.includes('/p2p-circuit'))
    }, 'they have only a direct connection')
    await waitUntilAllConnected([open, hidden])
    await until(async () => {
      await Promise.all([open.publish(`${Math.random()}`), hidden.publish(`${Math.random()}`)])
      return open.received.length > 0 && hidden.received.length > 0
    }, 'they receive messages of each other')
  })

  it('do not bypass bans or the list of allowed peers', async () => {
    const bootstrap = await network.startBootstrap()
    const banned = await network.startNode({ ...HIDDEN, idle: true })
    const restrictions = [
      { allowPeers: [bootstrap.peerId] },
      { access: { isBanned: (peerId: string) => peerId === banned.peerId, admitsConnection: () => true } },
    ]
    await banned.host.dial(multiaddr(bootstrap.address))
    for (const restriction of restrictions) {
      const restricted = await network.startNode({ ...HIDDEN, ...restriction, bootstrap: [bootstrap.address] })
      await until(() => restricted.host.getPeers().length === 1, 'it is connected')
      await assert.rejects(dialThrough(banned, bootstrap, restricted), /failed to connect/)
      // The restricted node does not dial the banned one either.
      await assert.rejects(dialThrough(restricted, bootstrap, banned), { name: 'DialDeniedError' })
      assert.deepEqual(listConnections(restricted, banned), [])
    }
  })
})
