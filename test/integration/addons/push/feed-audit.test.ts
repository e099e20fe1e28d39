import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Hex } from '../../../../src/protocol/hex.ts'
import { createPushRegistry } from '../../../../src/addons/push/health-server.ts'
import { requestNode } from '../../../../src/addons/push/node-requests.ts'
import { lookUpPrice } from '../../../../src/addons/push/signed-price-lookup.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { readCompiledContract } from '../../../helpers/chain/compiled-contract.ts'
import { readRepositoryFile } from '../../../helpers/documents.ts'
import { THIEF } from '../../../helpers/chain/forge-price.ts'
import { SIGNERS, createProposal, serve, getClosedServerUrl } from '../../../helpers/client/price-nodes.ts'
import { INTERVAL_MS, price } from '../../../helpers/protocol/statements.ts'
import { toProvedPriceJson } from '../../../../src/api/formats/price-json.ts'
import { FIRST_ROUND, MINUTE_MS, getUnsigned, prepare } from '../../../helpers/addons/push/audited-feed.ts'

/** This release emits no `AnswerUpdated`. */
const RELEASE_0_4 = {
  ...readCompiledContract('GossipPriceFeed'),
  bytecode: readRepositoryFile('test/helpers/chain/feed-of-release-0.4.hex').trim() as Hex,
}

describe('the audit of gossip-price push', () => {
  for (const [name, options] of Object.entries({
    'without --pin': {},
    'with --pin': { pin: true },
    'in a feed of release 0.4': { contract: RELEASE_0_4 },
  })) {
    it(`reports a forged price ${name}, replaces it, and keeps the alert until it is acknowledged`, async (t) => {
      const { world, feed, sender, start, forge } = await prepare(t, options)
      // The price is too close to the real one to trigger an update by itself.
      await forge(1, { value: price('3001') })
      await world.run(2 * MINUTE_MS)
      assert.match(sender.errors.join(), /did not sign: 3001 for round/)
      assert.match(sender.alarms.join(), new RegExp(`set the feed's signers to ${THIEF.address}`))

      await world.run(INTERVAL_MS - 2 * MINUTE_MS)
      assert.equal((await world.readStoredPrice(feed))?.price, world.getPrice(2))
      assert.equal(sender.errors.length, 1)
      assert.match(sender.pusher.status.problems.join(), new RegExp(`--acknowledge ${FIRST_ROUND + 1}$`))
      assert.match(await createPushRegistry(sender.feeds).metrics(), /^gp_push_unsigned_prices\{.*\} 1$/m)

      sender.stop()
      const restarted = await start()
      const acknowledged = await start({ acknowledgedRound: FIRST_ROUND + 1 })
      const mistyped = await start({ acknowledgedRound: 10 * FIRST_ROUND })
      await world.run(2 * MINUTE_MS)
      assert.deepEqual([restarted, acknowledged, mistyped].map(getUnsigned), [[1], [], [1]])
      assert.deepEqual(acknowledged.pusher.status.problems, [])
      assert.match(mistyped.alarms.join(), /ignoring --acknowledge/)

      await world.run(INTERVAL_MS - 2 * MINUTE_MS)
      await forge(3)
      await world.run(2 * MINUTE_MS)
      assert.deepEqual(getUnsigned(acknowledged), [3])
    })
  }

  it('reports a price as unverified, not as forged, while no node responds', async (t) => {
    const { world, sender, submit } = await prepare(t)
    world.hasNodes = false
    await submit(world.getProposal(1))
    await world.run(2 * INTERVAL_MS)
    assert.deepEqual([sender.errors, sender.pusher.audit.unverifiedPrices.length], [[], 1])
    assert.match(sender.pusher.status.warnings.join(), /no node can prove or refute/)
    world.hasNodes = true
    await world.run(3 * MINUTE_MS)
    assert.deepEqual([sender.errors, sender.pusher.status.warnings], [[], []])
  })
})

describe('lookUpPrice', () => {
  const row = createProposal('3021.455')
  const { round, observedAt } = row.attestation.statement
  const lookup = {
    feed: { network: 'test-network', pair: 'ETH-USD', source: 'coinbase', intervalMs: INTERVAL_MS, maxAgeMs: 0 },
    price: { price: price('3021.455'), round, timeMs: observedAt },
    getRules: () => ({ signers: parseReportedSigners(SIGNERS), minimumSigners: 3 }),
  }

  it('finds a price on a node that runs release 0.1', async (t) => {
    const node = await serve(t, { prices: [toProvedPriceJson(row)], provisional: [], isFirstRelease: true })
    assert.equal(await lookUpPrice(requestNode, node, lookup), 'signed')
  })

  it('draws no conclusion from a node that is down or returns garbage', async () => {
    assert.equal(await lookUpPrice(requestNode, await getClosedServerUrl(), lookup), 'unknown')
    for (const response of [null, { prices: [null] }, { prices: [{ proof: { typedData: { message: {} } } }] }]) {
      assert.equal(await lookUpPrice(async () => response, 'node', lookup), 'unknown')
    }
  })
})
