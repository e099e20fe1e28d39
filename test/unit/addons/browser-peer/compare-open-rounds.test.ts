import assert from 'node:assert/strict'
import { it } from 'node:test'
import { compareOpenRounds } from '../../../../src/addons/browser-peer/compare-open-rounds.ts'
import { CompleteRounds } from '../../../../src/addons/browser-peer/complete-rounds.ts'
import { PeerDatabase } from '../../../../src/addons/browser-peer/database.ts'
import { PriceStore } from '../../../../src/addons/browser-peer/price-store.ts'
import type { PendingSyncComponents } from '../../../../src/p2p/sync/pending-sync.ts'
import { encodeSyncResponse } from '../../../../src/p2p/sync/sync-messages.ts'
import { createSettingsByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { OBSERVED_AT, alice, bob, carol } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters } from '../../../helpers/recorders.ts'

it("a browser peer counts a round as complete only once a node lists all of the page's proposals", async () => {
  const database = new PeerDatabase()
  const chain = [firstVersion([alice, bob, carol].map((signer) => [signer, '']))]
  const settings = createSettingsByRound({ chain: () => chain, configured: undefined })
  const store = await PriceStore.open(database, () => undefined)
  const completeRounds = await CompleteRounds.open(database, settings)
  const rows = [alice, bob].map(({ address }) => priceRow({ proposer: address }))
  await store.write(rows)
  const proposals = rows.map(({ attestation }) => attestation)
  const allEntries = proposals
    .map(({ id }) => id)
    .toSorted()
    .map((id) => ({ id, signers: undefined }))

  let entries = allEntries.slice(0, 1)
  const clock = new ManualClock({ wallMs: OBSERVED_AT + 60_000 })
  void compareOpenRounds({
    clock,
    counters: new RecordingCounters(),
    settings,
    store,
    completeRounds,
    pending: { get: () => ({ phase: 'committed' }) } as unknown as PendingSyncComponents['pending'],
    receive: () => assert.fail(),
    penalize: () => assert.fail(),
    streams: {
      peers: () => ['node'],
      request: async () => encodeSyncResponse({ kind: 'pending', entries, more: false }, settings),
    },
  })

  await clock.advance(5_000)
  assert.deepEqual(
    proposals.map((proposal) => completeRounds.isComplete([proposal])),
    [false, false],
  )
  entries = allEntries
  await clock.advance(5_000)
  assert.equal(completeRounds.isComplete(proposals), true)
})
