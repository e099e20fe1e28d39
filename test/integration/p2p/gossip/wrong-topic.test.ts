import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { type ValidationResult, accept, ignore, reject } from '../../../../src/core/gossip/validation-result.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { createTopic } from '../../../../src/p2p/gossip/gossip-topic.ts'
import { createHost } from '../../../../src/p2p/host.ts'
import { defer } from '../../../helpers/defer.ts'
import { startRawPeer } from '../../../helpers/p2p/raw-peer.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'

const TOPICS = ['prices', 'refusals'] as const

/** Starts a node and two peers. The node accepts every message of the honest peer, and returns `resultForLiar` for the liar's. */
async function startNetwork(t: TestContext, resultForLiar: Promise<ValidationResult>) {
  const logger = new RecordingLogger()
  const host = await createHost(
    { clock: systemClock, logger },
    {
      privateKey: await generateKeyPair('Ed25519'),
      listen: ['/ip4/127.0.0.1/tcp/0'],
      agentVersion: 'gossip-price/0.0.0',
      gossipsub: { topics: TOPICS },
    },
  )
  defer(t, async () => host.stop())

  const validated = { fromLiar: [] as string[], fromHonest: [] as string[] }
  for (const name of TOPICS) {
    createTopic({ host, logger, counters: new RecordingCounters() }, name).start(async (data, from) => {
      const isFromLiar = from === liar.peerId
      validated[isFromLiar ? 'fromLiar' : 'fromHonest'].push(Buffer.from(data).toString())
      return isFromLiar ? resultForLiar : accept
    })
  }
  const peerOptions = { topics: TOPICS, addresses: host.getMultiaddrs().map(String) }
  const [liar, honest] = await Promise.all([startRawPeer(t, peerOptions), startRawPeer(t, peerOptions)])

  return {
    async sendAsLiar(text: string, topic: string): Promise<void> {
      await liar.publish(Buffer.from(text), topic)
      await until(() => validated.fromLiar.includes(text), "the liar's copy has arrived")
    },
    /** Sends a message on the right topic, and returns whether the node has validated it. */
    async sendAsHonest(text: string): Promise<boolean> {
      validated.fromHonest.length = 0
      const marker = crypto.randomUUID()
      await honest.publish(Buffer.from(text), 'prices')
      await honest.publish(Buffer.from(marker), 'prices')
      await until(() => validated.fromHonest.includes(marker), 'the message after the honest copy has arrived')
      return validated.fromHonest.includes(text)
    },
  }
}

describe('an honest message that a liar sends first', { timeout: 300_000 }, () => {
  const cases = [
    { topic: 'refusals', result: reject('malformed'), description: 'on the wrong topic' },
    { topic: 'prices', result: ignore('overload'), description: 'in a full queue' },
  ]
  for (const { topic, result, description } of cases) {
    it(`is validated once, although the liar's copy is waiting ${description}`, async (t) => {
      const resultForLiar = Promise.withResolvers<ValidationResult>()
      const network = await startNetwork(t, resultForLiar.promise)
      await network.sendAsLiar('proposal', topic)
      assert.equal(await network.sendAsHonest('proposal'), true)

      resultForLiar.resolve(result)
      assert.equal(await network.sendAsHonest('proposal'), false)
    })
  }

  it("is validated after the liar's copy was ignored on the wrong topic", async (t) => {
    const network = await startNetwork(t, Promise.resolve(ignore('unknown-statement')))
    await network.sendAsLiar('proposal', 'refusals')
    assert.equal(await network.sendAsHonest('proposal'), true)
  })
})
