import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { noise } from '@chainsafe/libp2p-noise'
import { circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import { identify } from '@libp2p/identify'
import type { Connection } from '@libp2p/interface'
import { kadDHT } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { type Libp2p, createLibp2p } from 'libp2p'
import { DHT_PROTOCOL } from '../../../../src/p2p/peers/dht.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { HOUR_MS } from '../../../../src/lib/time.ts'
import { dialPeer, upgradeRelayedConnection } from '../../../../src/p2p/peers/dialer.ts'
import { MAX_STORED_ADDRESSES } from '../../../../src/p2p/peers/addresses.ts'
import {
  Libp2pNetwork,
  type NodeOptions,
  type TestNode,
  waitUntilAllConnected,
} from '../../../helpers/p2p/libp2p-network.ts'
import { freePorts } from '../../../helpers/ports.ts'
import { until } from '../../../helpers/until.ts'
import { setWallClockBack } from '../../../helpers/wall-clock.ts'

/** A node that does not listen, and announces an address at which it cannot be reached. */
const HIDDEN: NodeOptions = { listen: [], announce: [`/ip4/127.0.0.1/tcp/${await freePorts(1)}`] }

interface Peer {
  readonly peerId: string
}

function listConnections(node: TestNode, { peerId }: Peer): readonly string[] {
  return node.host
    .getConnections()
    .filter(({ remotePeer, status }) => remotePeer.toString() === peerId && status === 'open')
    .map(({ remoteAddr }) => remoteAddr.toString())
}

/** Dials a peer through another one. */
function dialThrough(
  from: TestNode | Libp2p,
  relay: Peer & { readonly address: string },
  to: Peer,
): Promise<Connection> {
  const host = 'host' in from ? from.host : from
  return host.dial(multiaddr(`${relay.address}/p2p/${relay.peerId}/p2p-circuit/p2p/${to.peerId}`))
}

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

  it('are replaced by a direct connection that becomes possible only hours later', async (t) => {
    const advanceWallClock = setWallClockBack(t, 7 * HOUR_MS)
    const bootstrap = await network.startBootstrap()
    const open = await network.startNode({ idle: true })
    const hidden = await network.startNode({ ...HIDDEN, idle: true })
    await Promise.all([open, hidden].map(({ host }) => host.dial(multiaddr(bootstrap.address))))
    const dial = t.mock.method(hidden.host, 'dial', () => Promise.reject(new Error('blocked by a firewall')))
    await dialThrough(open, bootstrap, hidden)
    await until(() => dial.mock.callCount() > 0, 'the first direct dial has failed')
    dial.mock.restore()

    advanceWallClock(7 * HOUR_MS)
    const clock = { ...systemClock, now: () => ({ wallMs: Date.now(), monoMs: performance.now() + 7 * HOUR_MS }) }
    const [relayed] = hidden.host.getConnections(open.host.peerId)
    assert.ok(relayed)
    upgradeRelayedConnection({ host: hidden.host, logger: hidden.logger, clock, random: () => 0 }, relayed)
    await until(
      () => listConnections(hidden, open).some((address) => !address.includes('/p2p-circuit')),
      'they have a direct connection',
    )
  })

  it('lead to a direct connection between nodes that have stored only false addresses of each other', async (t) => {
    const bootstrap = await network.startBootstrap()
    const [caller, target] = await network.startNodes(2, { idle: true })
    assert.ok(caller && target)
    const firstPort = await freePorts(MAX_STORED_ADDRESSES)
    const multiaddrs = Array.from({ length: MAX_STORED_ADDRESSES }, (_, index) =>
      multiaddr(`/ip4/127.0.0.1/tcp/${firstPort + index}`),
    )
    await caller.host.peerStore.merge(target.host.peerId, { multiaddrs })
    await target.host.peerStore.merge(caller.host.peerId, { multiaddrs })
    for (const { host } of [caller, target]) {
      await host.dial(multiaddr(bootstrap.address))
      await until(
        () => host.services.connectedPeers.getIdentifyResult(bootstrap.peerId) !== undefined,
        'it knows the relay',
      )
    }

    const peer = { peerId: target.peerId, addresses: [] }
    const connection = await dialPeer({ host: caller.host, random: () => 0 }, peer, t.signal)
    assert.equal(connection.direct, false)
    await until(
      () => listConnections(caller, target).some((address) => !address.includes('/p2p-circuit')),
      'they have a direct connection',
    )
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

  /** A libp2p node without the code of this project. */
  const startPlainNode = async (options: { readonly supportsDht: boolean; readonly listen?: readonly string[] }) => {
    const node = await createLibp2p({
      addresses: { listen: [...(options.listen ?? [])] },
      transports: [tcp(), circuitRelayTransport()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      services: {
        identify: identify(),
        ping: ping(),
        ...(options.supportsDht ? { dht: kadDHT({ protocol: DHT_PROTOCOL, clientMode: false }) } : {}),
      },
    })
    plainNodes.push(node)
    return node
  }

  it('can be any node, not only bootstrap nodes', async () => {
    const open = await network.startNode()
    const nodes = await network.startNodes(2, { ...HIDDEN, bootstrap: [open.address] })
    await waitUntilAllConnected([open, ...nodes])
  })

  it('are not used between nodes that can dial each other', async () => {
    const bootstrap = await network.startBootstrap()
    const nodes = await network.startNodes(4, { bootstrap: [bootstrap.address] })
    await waitUntilAllConnected(nodes)
    // On a busy machine a direct dial may fail at first.
    await until(
      () => nodes.every(({ host }) => host.getConnections().every(({ direct }) => direct)),
      'all connections are direct',
    )
    for (const { host } of nodes)
      assert.ok(host.getMultiaddrs().every((address) => !String(address).includes('circuit')))
  })

  it('are replaced by a direct connection that is opened later, without losing messages', async () => {
    const bootstrap = await network.startBootstrap()
    const open = await network.startNode({ idle: true })
    const hidden = await network.startNode({ ...HIDDEN, idle: true })
    await Promise.all([open, hidden].map(({ host }) => host.dial(multiaddr(bootstrap.address))))
    await dialThrough(hidden, bootstrap, open)
    await waitUntilAllConnected([open, hidden])
    await hidden.publish('through the relay')
    await until(() => open.received.length === 1, 'it is received')

    await hidden.dial(open)
    await until(() => {
      const addresses = [...listConnections(open, hidden), ...listConnections(hidden, open)]
      return addresses.length > 1 && addresses.every((address) => !address.includes('/p2p-circuit'))
    }, 'they have only a direct connection')
    const areConnected = (): boolean =>
      open.host.services.pubsub.streamsOutbound.has(hidden.peerId) &&
      hidden.host.services.pubsub.streamsOutbound.has(open.peerId)
    await until(areConnected, 'they are connected again')
    await Promise.all([open.publish('from open'), hidden.publish('from hidden')])
    await until(
      () => open.received.includes('from hidden') && hidden.received.includes('from open'),
      'they receive messages of each other',
    )
  })

  it("refuse peers that do not support the network's protocols", async () => {
    const bootstrap = await network.startBootstrap()
    const member = await network.startNode({ ...HIDDEN, bootstrap: [bootstrap.address] })
    await until(() => member.host.getPeers().length === 1, 'it is connected')
    const outsider = await startPlainNode({ supportsDht: false })
    await outsider.dial(multiaddr(bootstrap.address))
    await assert.rejects(dialThrough(outsider, bootstrap, member), /status PERMISSION_DENIED/)
    await assert.rejects(dialThrough(member, bootstrap, { peerId: outsider.peerId.toString() }), /connect via relay/)
  })

  it('grant reservations to other libp2p implementations, which can then be dialed at their relay addresses', async () => {
    const bootstrap = await network.startBootstrap()
    const relay = `${bootstrap.address}/p2p/${bootstrap.peerId}/p2p-circuit`
    const other = await startPlainNode({ supportsDht: true, listen: [relay] })
    await until(() => other.getMultiaddrs().length > 0, 'it has an address at the relay')
    const [address] = other.getMultiaddrs()
    assert.ok(address)
    const node = await network.startNode({ idle: true })
    const connection = await node.host.dial(address)
    assert.equal(connection.remotePeer.toString(), other.peerId.toString())
    assert.equal(connection.limits, undefined)
  })
})
