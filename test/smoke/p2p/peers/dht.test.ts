import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { multiaddr } from '@multiformats/multiaddr'
import { HOUR_MS } from '../../../../src/lib/time.ts'
import { searchPeers } from '../../../../src/p2p/peers/dht.ts'
import { Libp2pNetwork, type TestNode } from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'
import { setWallClockBack } from '../../../helpers/wall-clock.ts'

async function join(node: TestNode, hub: TestNode): Promise<void> {
  await node.dial(hub)
  const { connectedPeers } = hub.host.services
  await until(() => connectedPeers.getIdentifyResult(node.peerId) !== undefined, 'the hub has identified the node')
}

/** Searches for a peer, and returns the addresses that the searching node has stored for it afterwards. */
async function findAddresses({ host }: TestNode, wanted: TestNode, signal: AbortSignal): Promise<string[]> {
  const { peerId } = wanted.host
  await searchPeers(host.services.dht, peerId.toMultihash().bytes, signal)
  if (!(await host.peerStore.has(peerId))) return []
  const { multiaddrs } = await host.peerStore.getInfo(peerId)
  return multiaddrs.map(String)
}

describe('the DHT of a long-running node', () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  it('reports a peer that has been connected for hours, with only the addresses that it has announced', async (t) => {
    const advanceWallClock = setWallClockBack(t, 7 * HOUR_MS)
    const [hub, old, newcomer] = await network.startNodes(3, { idle: true })
    assert.ok(hub && old && newcomer)
    await join(old, hub)
    advanceWallClock(7 * HOUR_MS)
    // Any peer can add such an address, by reporting it in a response.
    await hub.host.peerStore.merge(old.host.peerId, { multiaddrs: [multiaddr(hub.address)] })

    await join(newcomer, hub)
    assert.deepEqual(await findAddresses(newcomer, old, t.signal), [old.address])
  })

  it('finds the new address of a peer that has moved, and drops the old one after an hour', async (t) => {
    const advanceWallClock = setWallClockBack(t, 2 * HOUR_MS)
    const privateKey = await generateKeyPair('Ed25519')
    const [hub, seeker] = await network.startNodes(2, { idle: true })
    const [before, after] = await network.startNodes(2, { idle: true, privateKey })
    assert.ok(hub && seeker && before && after)
    await Promise.all([join(seeker, hub), join(before, hub)])
    assert.deepEqual(await findAddresses(seeker, before, t.signal), [before.address])

    await before.stop()
    await until(() => hub.host.getPeers().length === 1, 'the peer has left')
    await join(after, hub)
    assert.ok((await findAddresses(seeker, after, t.signal)).includes(after.address))

    advanceWallClock(2 * HOUR_MS)
    assert.deepEqual(await findAddresses(seeker, after, t.signal), [after.address])
  })
})
