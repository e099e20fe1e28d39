import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { afterEach, describe, it } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { describeDialError } from '../../../src/p2p/peers/dial-errors.ts'
import { MAX_KNOWN_PEERS } from '../../../src/p2p/peers/known-peers.ts'
import { Libp2pNetwork, type NodeOptions, waitUntilAllConnected } from '../../helpers/p2p/libp2p-network.ts'
import { until } from '../../helpers/until.ts'

describe('the libp2p host', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  const expectStartFailure = (options: NodeOptions, message: RegExp) =>
    assert.rejects(network.startNode(options), { message })

  it('reports which setting to change when a listen address is in use, and leaves no socket open', async () => {
    const occupied = createServer().listen(0, '127.0.0.1')
    await once(occupied, 'listening')
    const address = `/ip4/127.0.0.1/tcp/${(occupied.address() as AddressInfo).port}`
    const free = await network.startNode()
    await free.stop()
    await expectStartFailure(
      { listen: [free.address, address] },

      new RegExp(`^${address} is in use: stop the process that listens there, or set GP_CONNECTIONADDR`),
    )
    occupied.close()
    const again = await network.startNode({ listen: [free.address] })
    assert.equal(again.address, free.address)
  })

  it('fails to start if any listen address fails, for example IPv6 next to IPv4', async () => {
    const listen = ['/ip4/127.0.0.1/tcp/0', '/ip6/2001:db8::1/tcp/0']
    await expectStartFailure({ listen }, /^\/ip6\/2001:db8::1\/tcp\/0 is not an address of this machine/)
  })

  it('announces additional addresses to peers, unless they contain a different peer id', async () => {
    const [a, b] = await network.startNodes(2, { announce: ['/dns4/node.example/tcp/443/wss'], idle: true })
    assert.ok(a && b)
    const connection = await a.host.dial(multiaddr(b.address))
    const { listenAddrs } = await a.host.services.identify.identify(connection)
    assert.deepEqual(listenAddrs.map(String), [b.address, '/dns4/node.example/tcp/443/wss'])
    const announce = [`/ip4/192.0.2.1/tcp/1/p2p/${a.peerId}`]
    await expectStartFailure({ announce }, /^GP_ANNOUNCEADDR: .* has the wrong peer id, because this node is 12D3/)
  })

  it('forgets the oldest disconnected peers when there are too many, but never a connected peer', async () => {
    const [node, staying, leaving] = await network.startNodes(3, { idle: true })
    assert.ok(node && staying && leaving)
    const { peerStore } = node.host
    for (const peer of [staying, leaving]) {
      await peer.dial(node)
      await until(() => peerStore.has(peer.host.peerId), 'the peer is stored')
    }
    await leaving.stop()
    await until(() => node.host.getPeers().length === 1, 'the peer has left')

    const addPeer = async () => {
      const peerId = peerIdFromPrivateKey(await generateKeyPair('Ed25519'))
      await peerStore.merge(peerId, { protocols: ['/reported-by-others'] })
      return peerId
    }
    const addPeers = async (count: number) => {
      for (let index = 0; index < count; index++) await addPeer()
    }
    const oldPeer = await addPeer()
    await addPeers(MAX_KNOWN_PEERS - 3)
    const newPeer = await addPeer()
    assert.equal(await peerStore.has(leaving.host.peerId), true)
    await addPeers(100)
    await until(async () => !(await peerStore.has(oldPeer)), 'the old peer is forgotten')
    assert.equal(await peerStore.has(newPeer), true)

    // libp2p can still update a peer after it has left, which makes it the newest one again.
    await until(async () => {
      await addPeers(100)
      return !(await peerStore.has(leaving.host.peerId))
    }, 'the peer that has left is forgotten')
    assert.equal(await peerStore.has(staying.host.peerId), true)
    const listOtherPeers = async () => (await peerStore.all()).filter(({ id }) => !id.equals(node.host.peerId))
    await until(async () => (await listOtherPeers()).length === MAX_KNOWN_PEERS + 1, 'the store is at its limit')
  })

  it('dials DNS names and IP addresses, with or without a peer id', async () => {
    const target = await network.startNode({ idle: true })
    const port = target.address.split('/').at(-1)
    for (const address of [
      `/dns4/localhost/tcp/${port}`,
      `/dns4/localhost/tcp/${port}/p2p/${target.peerId}`,
      `/dns/localhost/tcp/${port}`,
      target.address,
    ]) {
      const node = await network.startNode({ bootstrap: [address] })
      await until(() => node.host.getPeers().some(target.host.peerId.equals.bind(target.host.peerId)), address)
      await node.stop()
    }
  })

  it('logs the peer id found at a bootstrap address if it differs from the expected one', async () => {
    const [actual, expected] = await network.startNodes(2, { idle: true })
    assert.ok(actual && expected)
    const { logger } = await network.startNode({ bootstrap: [`${actual.address}/p2p/${expected.peerId}`] })
    const wasReported = (): boolean =>
      logger.at('warn').some((line) => line.includes(`at this address is ${actual.peerId}, not`))
    await until(wasReported, 'its peer id is logged')
  })

  it('sends its agent version, and supports the protocols of this network', async () => {
    const [a, b] = await network.startNodes(2, { idle: true })
    assert.ok(a && b)
    const connection = await a.host.dial(multiaddr(b.address))
    const { agentVersion, protocols } = await a.host.services.identify.identify(connection)
    assert.equal(agentVersion, 'gossip-price/0.0.0')
    assert.ok(protocols.includes('/gossip-price/kad/1'))
    assert.ok(protocols.includes('/meshsub/1.2.0'))
    assert.ok(!protocols.some((protocol) => protocol.includes('floodsub')))
  })

  it('supports several concurrent pings and identify requests to one peer', async () => {
    const [a, b] = await network.startNodes(2, { idle: true })
    assert.ok(a && b)
    const connection = await a.host.dial(multiaddr(b.address))
    const { ping, identify } = a.host.services
    await Promise.all([1, 2, 3].flatMap(() => [ping.ping(b.host.peerId), identify.identify(connection)]))
  })

  it('connects only to peers with the same network key', async () => {
    const networkKey = Buffer.alloc(32, 1)
    const bootstrap = await network.startBootstrap({ networkKey })
    const members = await network.startNodes(2, { networkKey, bootstrap: [bootstrap.address] })
    const outsiders = await Promise.all([
      network.startNode({ bootstrap: [bootstrap.address], networkKey: Buffer.alloc(32, 2) }),
      network.startNode({ bootstrap: [bootstrap.address] }),
    ])
    await waitUntilAllConnected(members)
    const countRefusals = ({ counters }: (typeof outsiders)[number]): number => {
      const outcomes = ['handshake', 'no-answer', 'other']
      return outcomes.reduce(
        (sum, outcome) => sum + counters.count('gp_dials_total', { target: 'bootstrap', outcome }),
        0,
      )
    }
    await until(() => outsiders.every((node) => countRefusals(node) > 0), 'outsiders are rejected')
    for (const outsider of outsiders) assert.deepEqual(outsider.host.getPeers(), [])
  })

  it('connects only to allowed peers, in both directions', async () => {
    const [ownKey, allowedKey] = await Promise.all([generateKeyPair('Ed25519'), generateKeyPair('Ed25519')])
    const allowed = await network.startNode({ privateKey: allowedKey })
    const notAllowed = await network.startNode()
    const restricted = await network.startNode({
      privateKey: ownKey,
      allowPeers: [allowed.peerId],
      bootstrap: [allowed.address, notAllowed.address],
    })
    const incoming = await network.startNode({ bootstrap: [restricted.address] })
    await waitUntilAllConnected([allowed, restricted])
    const { counters } = restricted
    await until(
      () => counters.count('gp_dials_total', { target: 'bootstrap', outcome: 'not-allowed' }) > 0,
      'the unknown peer is rejected',
    )
    await until(
      () => incoming.logger.lines.some(({ message }) => message === 'peer disconnected'),
      'the peer without access is disconnected',
    )
    assert.deepEqual(restricted.host.getPeers().map(String), [allowed.peerId])
  })

  it('reports that the peer may be too busy when a connection closes during the handshake', async (t) => {
    const busy = createServer((socket) => socket.once('data', () => socket.end())).listen(0, '127.0.0.1')
    t.after(() => busy.close())
    await once(busy, 'listening')
    const { host } = await network.startNode()
    const address = multiaddr(`/ip4/127.0.0.1/tcp/${(busy.address() as AddressInfo).port}`)
    const error: unknown = await host.dial(address).then(
      () => assert.fail('connected'),
      (cause: unknown) => cause,
    )
    const { code, reason } = describeDialError(error)
    assert.equal(code, 'handshake')
    assert.match(reason, /too busy to respond/)
  })
})
