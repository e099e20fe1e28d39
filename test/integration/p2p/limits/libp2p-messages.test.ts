import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { type TestContext, afterEach, describe, it } from 'node:test'
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire'
import { RELAY_V2_STOP_CODEC } from '@libp2p/circuit-relay-v2'
import { publicKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PublicKey } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { DHT_PROTOCOL } from '../../../../src/p2p/peers/dht.ts'
import { IDENTIFY_PROTOCOL } from '../../../../src/p2p/limits/libp2p-messages.ts'
import { MAX_STORED_ADDRESSES } from '../../../../src/p2p/peers/addresses.ts'
import { readOnlyMessage, writeOnlyMessage } from '../../../../src/p2p/connection/message-stream.ts'
import { defer } from '../../../helpers/defer.ts'
import { UNDIALABLE_ADDRESS } from '../../../helpers/p2p/dht-messages.ts'
import { startKeylessPeer } from '../../../helpers/p2p/duplicate-flood.ts'
import { Libp2pNetwork } from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'

const STOP_CONNECT = encodeType(0)
const FIND_NODE = encodeType(4)
const DHT_PING = encodeType(5)
const RELAY_ID = '12D3KooWBYv9x7XPz5Eno4ZsMKitKDcDqqMCMuN6wLSXeTZyh7Sz'
const ADDRESS = multiaddr(UNDIALABLE_ADDRESS).bytes
const COSTLY_ADDRESSES = [
  `${UNDIALABLE_ADDRESS}/p2p/1${'z'.repeat(1_000)}`,
  `${UNDIALABLE_ADDRESS}/p2p/1${'z'.repeat(300)}/p2p-circuit`,
  UNDIALABLE_ADDRESS.repeat(20),
]

function encodeType(type: number): Uint8Array {
  return new BinaryWriter().tag(1, WireType.Varint).uint32(type).finish()
}

function encodeField(number: number, ...content: Uint8Array[]): Uint8Array {
  return new BinaryWriter().tag(number, WireType.LengthDelimited).bytes(Buffer.concat(content)).finish()
}

function encodeAddresses(addresses: readonly string[]): Uint8Array[] {
  return addresses.map((address) => encodeField(2, multiaddr(address).bytes))
}

function addLengthPrefix(...content: Uint8Array[]): Uint8Array {
  return new BinaryWriter().bytes(Buffer.concat(content)).finish()
}

/** libp2p accepts a SHA-256 multihash of any length as a peer id. */
function createId(digestBytes: number): Uint8Array {
  return new BinaryWriter().uint32(0x12).bytes(randomBytes(digestBytes)).finish()
}

describe("the messages of libp2p's protocols", { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  /** @param identifyFields - what the peer reports about itself besides its key */
  async function connect(t: TestContext, identifyFields: readonly Uint8Array[] = []) {
    const { host, address } = await network.startNode({ idle: true })
    const peer = await startKeylessPeer()
    defer(t, async () => peer.stop())
    const key = encodeField(1, publicKeyToProtobuf(peer.peerId.publicKey as PublicKey))
    const identity = Buffer.concat([key, ...identifyFields])
    await peer.handle(IDENTIFY_PROTOCOL, (stream) => writeOnlyMessage(stream, identity), { force: true })
    const toNode = await peer.dial(multiaddr(address))
    const toPeer = await until(() => host.getConnections()[0], 'the peer is connected')

    async function sendRequest(protocol: string, ...fields: Uint8Array[]): Promise<Uint8Array> {
      const stream = await toNode.newStream(protocol)
      stream.send(addLengthPrefix(...fields))
      return readOnlyMessage(stream, { maxBytes: 10_000 })
    }
    return { host, peer, toNode, toPeer, sendRequest, identify: () => host.services.identify.identify(toPeer) }
  }

  it('are refused if a request has an overlong peer id', async (t) => {
    const { sendRequest } = await connect(t)
    const requests = [
      (id: Uint8Array) => sendRequest(DHT_PROTOCOL, FIND_NODE, encodeField(2, id)),
      (id: Uint8Array) => sendRequest(RELAY_V2_STOP_CODEC, STOP_CONNECT, encodeField(2, encodeField(1, id))),
    ]
    for (const send of requests) {
      await send(createId(32))
      await assert.rejects(send(createId(500)), { name: 'StreamResetError' })
    }
  })

  it('reach the DHT one at a time, and without the fields that it has no use for', async (t) => {
    const { toNode } = await connect(t)
    const stream = await toNode.newStream(DHT_PROTOCOL)
    // The response to a ping repeats the request.
    const ping = addLengthPrefix(DHT_PING, encodeField(8, encodeField(1, createId(32))))
    const responses: Uint8Array[] = []
    stream.addEventListener('message', ({ data }) => responses.push(data.subarray()))
    stream.send(Buffer.concat([ping, ping, ping]))
    await until(() => responses.length > 0, 'the node has responded')
    stream.send(ping)
    await stream.close()
    await until(() => stream.status !== 'open', 'the stream has ended')
    assert.deepEqual(Buffer.concat(responses), Buffer.concat([addLengthPrefix(DHT_PING), addLengthPrefix(DHT_PING)]))
  })

  it('lose the costly addresses in a response of the DHT', async (t) => {
    const { peer, toPeer } = await connect(t)
    const listedPeer = [encodeField(1, createId(32)), encodeField(2, ADDRESS)]
    const response = Buffer.concat([FIND_NODE, encodeField(8, ...listedPeer, ...encodeAddresses(COSTLY_ADDRESSES))])
    await peer.handle(DHT_PROTOCOL, (stream) => writeOnlyMessage(stream, response))
    const received = await readOnlyMessage(await toPeer.newStream(DHT_PROTOCOL), { maxBytes: 10_000 })
    assert.deepEqual(Buffer.from(received), Buffer.concat([FIND_NODE, encodeField(8, ...listedPeer)]))
  })

  it('lose the costly addresses in an identify response, and keep all that a node can dial', async (t) => {
    const usable = [
      '/ip6/::1/tcp/42099/ws',
      '/dns4/localhost/tcp/42099/tls/ws',
      `/dns/${'a.'.repeat(122)}localhost/tcp/42099/wss/p2p/${RELAY_ID}/p2p-circuit`,
    ]
    const { identify } = await connect(t, encodeAddresses([...COSTLY_ADDRESSES, ...usable]))
    const { listenAddrs } = await identify()
    assert.deepEqual(listenAddrs.map(String), usable)
  })

  it('add only the first and last of many addresses to the peer store', async (t) => {
    const announced = Array.from({ length: 50 }, (_, index) => `/ip4/127.0.0.1/udp/${42_000 + index}`)
    const { host, peer, identify } = await connect(t, encodeAddresses(announced))
    await identify()
    const { multiaddrs } = await host.peerStore.getInfo(peer.peerId)
    const half = MAX_STORED_ADDRESSES / 2
    assert.deepEqual(multiaddrs.map(String), [...announced.slice(0, half), ...announced.slice(-half)])
  })

  it('are refused if an identify response lists hundreds of protocols', async (t) => {
    const protocols = Array.from({ length: 500 }, (_, index) => encodeField(3, Buffer.from(`/${index}`)))
    const { identify } = await connect(t, protocols)
    await assert.rejects(identify())
  })
})
