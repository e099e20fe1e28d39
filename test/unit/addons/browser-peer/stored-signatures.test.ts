import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { PeerDatabase } from '../../../../src/addons/browser-peer/database.ts'
import { PriceStore } from '../../../../src/addons/browser-peer/price-store.ts'
import { copyStoredSignatures } from '../../../../src/addons/browser-peer/stored-signatures.ts'
import { SignatureVerifier } from '../../../../src/core/gossip/signature-verifier.ts'
import { createRowRules } from '../../../../src/protocol/trust/round-rules.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { createCommittedAttestation, createTestSync } from '../../../helpers/p2p/test-sync.ts'

const createRow = (signers: number) => ({ attestation: createCommittedAttestation(1, { signers }), lastSignedAtMs: 0 })

async function openPage() {
  const node = createTestSync()
  const { pending, streams, logger, blamed } = createTestSync()
  streams.connect('node', (request) => node.respond(request))
  const store = await PriceStore.open(new PeerDatabase(), () => undefined)
  const components = {
    ...pending,
    streams,
    logger,
    store,
    history: store,
    table: store,
    rowRules: createRowRules(pending.settings),
    verifier: new SignatureVerifier({ curve: createKeyedHashCurve(), yieldToEventLoop: () => Promise.resolve() }),
    budget: undefined,
    getDisplayedPrices: () => store.all,
  }
  return {
    streams,
    blamed,
    receive: (signers: number) => store.write([createRow(signers)]),
    writeToDatabase: (signers: number) => node.table.write([createRow(signers)]),
    copy: (peerId = 'node') => copyStoredSignatures(components, peerId),
    countSignatures: () => store.all[0]?.signatures.size,
  }
}

describe('the signatures of a price on the browser peer', () => {
  it('grow with further copies, and never shrink with them', async () => {
    const { receive, countSignatures } = await openPage()
    for (const signers of [3, 4, 3]) await receive(signers)
    assert.equal(countSignatures(), 4)
  })

  for (const [received, stored] of [
    [3, 4],
    [4, 3],
  ] as const) {
    it(`become the ${stored} in a node's database if the page has received ${received}`, async () => {
      const { streams, blamed, receive, writeToDatabase, copy, countSignatures } = await openPage()
      await receive(received)
      await copy('unreachable')
      await copy()
      assert.deepEqual([countSignatures(), blamed], [received, []])

      await writeToDatabase(stored)
      await copy()
      await receive(received)
      assert.equal(countSignatures(), stored)

      const requestCount = streams.requests.length
      await copy()
      assert.equal(streams.requests.length, requestCount)
    })
  }

  it('stay if a node sends a row without a quorum', async () => {
    const { receive, writeToDatabase, copy, countSignatures } = await openPage()
    await receive(3)
    await writeToDatabase(1)
    await copy()
    assert.equal(countSignatures(), 3)
  })
})
