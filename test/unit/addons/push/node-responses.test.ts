import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { describe, it } from 'node:test'
import type { FeedOptions } from '../../../../src/addons/push/feed-options.ts'
import { type FeedComponents, FeedState } from '../../../../src/addons/push/feed-state.ts'
import { fetchPriceSigners, requestNode } from '../../../../src/addons/push/node-requests.ts'
import { type PriceLookup, lookUpPrice } from '../../../../src/addons/push/signed-price-lookup.ts'
import { toProvisionalFields } from '../../../../src/api/formats/price-json.ts'
import { latestPrice } from '../../../../src/client/index.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { startListening } from '../../../../src/lib/http/http-server.ts'
import { MAX_SIGNATURES } from '../../../../src/protocol/network.ts'
import { verificationCurve } from '../../../../src/protocol/recover-address.ts'
import { parseReportedSigners } from '../../../../src/protocol/signer-set.ts'
import { listSignatures } from '../../../../src/protocol/statement.ts'
import { defer } from '../../../helpers/defer.ts'
import {
  INTERVAL_MS,
  alice,
  attest,
  bob,
  carol,
  dave,
  round,
  statement,
  testSigner,
} from '../../../helpers/protocol/statements.ts'

const SIGNED = attest(statement(), alice, bob, carol)
const { proof: PROOF } = toProvisionalFields(SIGNED)
const LOOKUP: PriceLookup = {
  feed: { network: 'test-network', pair: 'ETH-USD', source: 'coinbase', intervalMs: INTERVAL_MS, maxAgeMs: 0 },
  price: { price: SIGNED.statement.price, round: SIGNED.statement.round, timeMs: SIGNED.statement.observedAt },
  getRules: () => ({
    signers: parseReportedSigners([alice, bob, carol].map(({ address }) => address)),
    minimumSigners: 3,
  }),
}

/** Well-formed signatures of another price, by members and by a stranger. */
const WRONG_SIGNATURES = listSignatures(attest(statement({ proposer: bob.address }), alice, bob, dave).signatures)
const MANY_WRONG_SIGNATURES = Array.from({ length: 200 }, () => WRONG_SIGNATURES).flat()

describe('a dishonest node', () => {
  it("can't make push verify more signatures than a price can have", async (t) => {
    const recover = t.mock.method(verificationCurve, 'recover')
    const signers = await fetchPriceSigners(['node'], SIGNED.id, async () => ({ signatures: MANY_WRONG_SIGNATURES }))
    assert.deepEqual([signers, recover.mock.callCount()], [[], MAX_SIGNATURES])
  })

  it("can't make the audit verify more than one signature per signer in a few rows", async (t) => {
    const recover = t.mock.method(verificationCurve, 'recover')
    const prices = Array.from({ length: 20 }, () => ({ proof: { ...PROOF, signatures: MANY_WRONG_SIGNATURES } }))
    assert.equal(await lookUpPrice(async () => ({ prices }), 'node', LOOKUP), 'unknown')
    assert.equal(recover.mock.callCount(), 8)
  })

  it("can't prove a price with signatures from keys of its own", async () => {
    const { proof } = toProvisionalFields(attest(statement(), alice, dave, testSigner(5)))
    assert.equal(await lookUpPrice(async () => ({ prices: [{ proof }] }), 'node', LOOKUP), 'unknown')
    assert.equal(await lookUpPrice(async () => ({ prices: [{ proof: PROOF }] }), 'node', LOOKUP), 'signed')
  })

  it("can't end the audit with a malformed row", async () => {
    const prices = [{ id: { toString: 1 } }]
    assert.equal(await lookUpPrice(async () => ({ prices }), 'node', LOOKUP), 'unknown')
  })

  it("can't make push parse a huge response", async (t) => {
    const listener = createServer((_request, response) => response.end(`[]${' '.repeat(8_000_000)}`))
    const server = await startListening(listener, 'the node', { host: '127.0.0.1', port: 0 })
    defer(t, () => server.close())
    await assert.rejects(requestNode(server.url, '/v1/network/versions'), { code: 'request-failed' })

    const components = { clock: systemClock, latestPrice } as FeedComponents
    const state = new FeedState(components, { nodes: [server.url] as readonly string[] } as FeedOptions)
    state.constants = { ...LOOKUP.feed, maxAgeMs: INTERVAL_MS }
    state.signers = { signers: [alice.address], minimum: 1, owner: alice.address }
    await state.readNodes()
    assert.match(state.problems.get('nodes')?.message ?? '', /larger than 8000000 bytes/)
  })
})

describe('a round that is too large for a date', () => {
  it('does not end the audit', async () => {
    const lookup = { ...LOOKUP, price: { ...LOOKUP.price, round: round(2 ** 40) } }
    assert.equal(await lookUpPrice(async () => ({ prices: [] }), 'node', lookup), 'unknown')
  })
})
