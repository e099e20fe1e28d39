import assert from 'node:assert/strict'
import { afterEach, describe, it } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { type ValidationResult, accept, ignore, reject } from '../../../../src/core/gossip/validation-result.ts'
import { Libp2pNetwork, type TestNode } from '../../../helpers/p2p/libp2p-network.ts'
import { until } from '../../../helpers/until.ts'

/** Internal state of gossipsub that these tests read. */
interface Internals {
  getScore(peerId: string): number
  readonly idontwants: ReadonlyMap<string, ReadonlyMap<string, number>>
}

function getInternals({ host }: TestNode): Internals {
  return host.services.pubsub as unknown as Internals
}

/** Messages and pings share a connection, so earlier messages have arrived by the time the ping returns. */
async function waitForDelivery(from: TestNode, to: TestNode): Promise<void> {
  await from.host.services.ping.ping(to.host.peerId)
}

describe('a message whose first copy was not validated', { timeout: 300_000 }, () => {
  const network = new Libp2pNetwork()
  afterEach(() => network.stop())

  /** Four nodes: all are connected to the middle one only, which returns the given results in turn. */
  const startStar = async (
    ...results: readonly ValidationResult[]
  ): Promise<{ middle: TestNode; a: TestNode; b: TestNode; far: TestNode; senders: string[] }> => {
    const middleKey = await generateKeyPair('Ed25519')
    const middleId = peerIdFromPrivateKey(middleKey).toString()
    const senders: string[] = []
    const middle = await network.startNode({
      privateKey: middleKey,
      idle: true,
      validate: async (text, from) => {
        if (text !== 'news') return accept
        senders.push(from)
        return results[senders.length - 1] ?? ignore('known')
      },
    })
    const [a, b, far] = await network.startNodes(3, { allowPeers: [middleId], idle: true })
    assert.ok(a && b && far)
    await Promise.all([a, b, far].map((node) => node.dial(middle)))
    await until(() => middle.topic.countMeshPeers() === 3, 'the nodes are connected in a star')
    await until(
      () => [a, b, far].every(({ topic }) => topic.countPeers() === 1),
      'all are subscribed to the middle node',
    )
    return { middle, a, b, far, senders }
  }

  it('is validated and forwarded when another peer sends it', async () => {
    const { middle, a, b, far, senders } = await startStar(ignore('budget'), accept)
    await a.publish('news')
    await until(() => senders.length === 1, 'the first copy is received')
    await b.publish('news')
    await until(() => far.received.includes('news'), 'it is forwarded')
    assert.deepEqual(senders, [a.peerId, b.peerId])
    assert.equal(middle.received.length, 2)
  })

  it('is not validated again if the result was "ignore"', async () => {
    const { middle, a, b, far, senders } = await startStar(ignore('known'), accept)
    await a.publish('news')
    await until(() => senders.length === 1, 'the first copy is received')
    await b.publish('news')
    await b.publish('the end')
    await until(() => far.received.includes('the end'), 'the last message is forwarded')
    await waitForDelivery(b, middle)
    assert.deepEqual(senders, [a.peerId])
    assert.ok(!far.received.includes('news'))
  })

  it('lowers only the score of the peer whose copy was rejected', async () => {
    const { middle, a, b, senders } = await startStar(ignore('budget'), reject('malformed'))
    await a.publish('news')
    await until(() => senders.length === 1, 'the first copy is received')
    await b.publish('news')
    await until(() => getInternals(middle).getScore(b.peerId) < 0, 'the score falls')
    assert.ok(getInternals(middle).getScore(a.peerId) >= 0)
  })

  // This is what happens if someone first sends a valid message on the wrong topic.
  it('is validated again after a rejection, without a penalty for the next sender', async () => {
    const { middle, a, b, far } = await startStar(reject('malformed'), accept)
    await a.publish('news')
    await until(() => getInternals(middle).getScore(a.peerId) < 0, 'the first copy is rejected')
    await b.publish('news')
    await until(() => far.received.includes('news'), 'it is forwarded')
    assert.ok(getInternals(middle).getScore(b.peerId) >= 0)
  })

  it('triggers no IDONTWANT before it is validated, so other peers still send their copies', async () => {
    const result = Promise.withResolvers<ValidationResult>()
    const middle = await network.startNode({
      idle: true,
      validate: () => result.promise,
    })
    const [a, b] = await network.startNodes(2, { allowPeers: [middle.peerId], idle: true })
    assert.ok(a && b)
    await Promise.all([a.dial(middle), b.dial(middle)])
    await until(() => middle.topic.countMeshPeers() === 2 && a.topic.countPeers() === 1, 'they are connected')
    await a.publish('x'.repeat(65_536))
    await until(() => middle.received.length === 1, 'it is being validated')
    await waitForDelivery(middle, b)
    result.resolve(accept)
    await until(() => b.received.length === 1, 'it is forwarded')
    assert.equal(getInternals(b).idontwants.get(middle.peerId)?.size ?? 0, 0)
  })
})
