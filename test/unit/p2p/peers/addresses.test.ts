import assert from 'node:assert/strict'
import { networkInterfaces } from 'node:os'
import { describe, it } from 'node:test'
import { multiaddr } from '@multiformats/multiaddr'
import {
  MAX_ADDRESSES_PER_PEER,
  getDialableAddresses,
  sortByReachability,
  findPeerId,
  stripPeerId,
} from '../../../../src/p2p/peers/addresses.ts'

const ID = '12D3KooWQ4qg1sU4tqZRLGDw3UZyVL5Xz73MqAt5WDzdsdcRbBPX'

describe('dialable addresses of a peer', () => {
  it('lists the successfully dialed address first, even if it is a host name', () => {
    const kept = getDialableAddresses({
      direction: 'outbound',
      remote: `/dns4/node1/tcp/8000/p2p/${ID}`,
      announced: ['/ip4/172.18.0.4/tcp/8000'],
    })
    assert.deepEqual(kept, ['/dns4/node1/tcp/8000', '/ip4/172.18.0.4/tcp/8000'])
  })

  it('lists the announced address with the observed IP first for an inbound connection, and omits its ephemeral port', () => {
    const kept = getDialableAddresses({
      direction: 'inbound',
      remote: '/ip4/172.18.0.4/tcp/51234',
      announced: ['/ip4/192.168.7.7/tcp/8000', `/ip4/172.18.0.4/tcp/8000/p2p/${ID}`],
    })
    assert.deepEqual(kept, ['/ip4/172.18.0.4/tcp/8000', '/ip4/192.168.7.7/tcp/8000'])
  })

  it('omits loopback addresses that a peer on another machine announces', () => {
    const announced = ['/ip4/127.0.0.1/tcp/8000', '/ip6/::1/tcp/8000', '/ip4/10.0.0.2/tcp/8000']
    assert.deepEqual(getDialableAddresses({ direction: 'inbound', remote: '/ip4/10.0.0.2/tcp/5', announced }), [
      '/ip4/10.0.0.2/tcp/8000',
    ])
  })

  it('lists the loopback address first for a peer on the same machine', () => {
    const announced = ['/ip4/10.0.0.2/tcp/8001', '/ip4/127.0.0.1/tcp/8001']
    assert.deepEqual(getDialableAddresses({ direction: 'inbound', remote: '/ip4/127.0.0.1/tcp/5', announced }), [
      '/ip4/127.0.0.1/tcp/8001',
      '/ip4/10.0.0.2/tcp/8001',
    ])
  })

  it('omits duplicates and addresses that the transport cannot dial, and respects the limit', () => {
    const announced = [
      `/ip4/10.0.0.2/udp/1/quic-v1`,
      `/ip4/10.0.0.3/tcp/1/p2p/${ID}/p2p-circuit`,
      '/ip4/10.0.0.2/tcp/1',
      '/ip4/10.0.0.2/tcp/1',
      ...Array.from({ length: 100 }, (_, i) => `/ip4/10.0.1.1/tcp/${i + 1}`),
    ]
    const kept = getDialableAddresses({ direction: 'outbound', remote: '/ip4/10.0.0.2/tcp/1', announced })
    assert.equal(kept.length, MAX_ADDRESSES_PER_PEER)
    assert.equal(new Set(kept).size, MAX_ADDRESSES_PER_PEER)
    assert.ok(kept.every((address) => !address.includes('udp') && !address.includes('circuit')))
  })
})

it('omits addresses with a host name that contains slashes, which cannot be parsed', () => {
  const name = new TextEncoder().encode('a/foo')
  // 54 is dns4, 6 is tcp: the bytes in which peers announce their addresses.
  const announced = [multiaddr(Uint8Array.of(54, name.length, ...name, 6, 0x1f, 0x40)).toString(), '/dns4/b/tcp/1']
  assert.deepEqual(getDialableAddresses({ direction: 'inbound', remote: '/ip4/10.0.0.2/tcp/5', announced }), [
    '/dns4/b/tcp/1',
  ])
  assert.deepEqual(sortByReachability(announced), ['/dns4/b/tcp/1'])
})

describe('the remote address of a connection', () => {
  const announced = ['/ip4/127.0.0.1/tcp/1', '/ip4/10.1.2.3/tcp/1', '/dns4/node.example/tcp/443/wss']

  it('is ignored when the connection is relayed', () => {
    const remote = `/ip4/10.1.2.3/tcp/8000/p2p/${ID}/p2p-circuit/p2p/${ID}`
    const kept = getDialableAddresses({ direction: 'outbound', remote, announced })
    assert.deepEqual(kept, ['/dns4/node.example/tcp/443/wss', '/ip4/10.1.2.3/tcp/1'])
  })

  it('is ignored when the connection may come from a proxy on this machine', () => {
    const kept = getDialableAddresses({ direction: 'inbound', remote: '/ip4/127.0.0.1/tcp/5/ws', announced })
    assert.deepEqual(kept, ['/dns4/node.example/tcp/443/wss', '/ip4/10.1.2.3/tcp/1'])
  })
})

describe('the dial order of addresses', () => {
  it('starts with host names and public addresses, then private addresses of other networks, then loopback', () => {
    assert.deepEqual(
      sortByReachability([
        '/ip4/127.0.0.1/tcp/1',
        '/ip4/100.64.77.1/tcp/1',
        '/ip6/fd12:3456:789a::1/tcp/1',
        '/ip4/8.8.4.4/tcp/1',
        '/dns4/node.example/tcp/1',
        '/ip6/2600::1/tcp/1',
      ]),
      [
        '/ip4/8.8.4.4/tcp/1',
        '/dns4/node.example/tcp/1',
        '/ip6/2600::1/tcp/1',
        '/ip4/100.64.77.1/tcp/1',
        '/ip6/fd12:3456:789a::1/tcp/1',
        '/ip4/127.0.0.1/tcp/1',
      ],
    )
  })

  it('puts addresses in a local network of this machine before those in other private networks', (t) => {
    const own = Object.values(networkInterfaces())
      .flatMap((addresses) => addresses ?? [])
      .find(({ family, internal }) => family === 'IPv4' && !internal)
    if (own === undefined) return t.skip('this machine is in no network')
    const [near, far] = [`/ip4/${own.address}/tcp/1`, '/ip4/100.64.77.1/tcp/1']
    assert.deepEqual(sortByReachability([far, near]), [near, far])
  })
})

describe('the peer id in an address', () => {
  it('is read from the /p2p/ part, if there is one', () => {
    assert.equal(findPeerId(`/ip4/1.2.3.4/tcp/1/p2p/${ID}`), ID)
    assert.equal(findPeerId('/ip4/1.2.3.4/tcp/1'), undefined)
  })

  it('can be removed', () => {
    assert.equal(stripPeerId(`/dns4/a/tcp/1/p2p/${ID}`), '/dns4/a/tcp/1')
    assert.equal(stripPeerId('/dns4/a/tcp/1'), '/dns4/a/tcp/1')
  })
})
