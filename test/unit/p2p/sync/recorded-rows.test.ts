import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type DayRecords, RecordedRows } from '../../../../src/p2p/sync/recorded-rows.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { ALLOWED, UNLISTED_SIGNER } from '../../../helpers/core/test-inbox.ts'
import {
  SETTINGS,
  advanceUntilSettled,
  createCommittedAttestation,
  createTestSync,
} from '../../../helpers/p2p/test-sync.ts'

const ROUNDS_AGO = 288
const GENUINE = createCommittedAttestation(ROUNDS_AGO, { signers: 2 })
const STRIPPED = createCommittedAttestation(ROUNDS_AGO, { signers: 1 })
const PADDED = attestFake(GENUINE.statement, ...ALLOWED.slice(0, 2), UNLISTED_SIGNER)

/** A new node of a network whose four signers have raised the quorum from 2 to 3. It gets the record from its first peer. */
function createNewNode(changes: Partial<DayRecords> = {}) {
  const node = createTestSync()
  const settings = createFixedSettings({ ...SETTINGS, signers: createSignerSet(SETTINGS.signers.entries.slice(0, 4)) })
  let hasRecord = false
  const records: DayRecords = {
    readSignedIds: async () => (hasRecord ? new Set([GENUINE.id]) : undefined),
    copyFrom: async () => (hasRecord = true),
    count: () => Number(hasRecord),
    ...changes,
  }
  const signerPeers = new Set(['first', 'second', 'liar'])
  const getSigners = (peerId: string): readonly string[] => (signerPeers.has(peerId) ? [peerId] : [])
  const recordedRows = new RecordedRows({ clock: node.clock, settings, getSigners, getRecords: () => records })
  const history = node.openHistory({ settings, recordedRows })

  /** Syncs with a peer that has only this row, and returns what has become of it. */
  async function receive(peerId: string, attestation: Attestation): Promise<string> {
    const peer = createTestSync()
    await peer.table.write([{ attestation, lastSignedAtMs: peer.clock.now().wallMs }])
    node.streams.connect(peerId, (request) => peer.respond(request))
    const { written, reason } = await advanceUntilSettled(history.sync(node.peer(peerId)), node)
    return written > 0 ? 'written' : (reason ?? 'skipped')
  }
  return { receive, signerPeers }
}

describe("syncing a row below today's quorum", () => {
  for (const [change, copy] of Object.entries({ removed: STRIPPED, added: PADDED })) {
    it(`never stores a copy in which one signer or any stranger has ${change} signatures`, async () => {
      const { receive } = createNewNode()
      assert.equal(await receive('first', GENUINE), 'postponed')
      for (const peerId of ['liar', 'liar', 'stranger', 'another stranger']) {
        assert.equal(await receive(peerId, copy), 'postponed')
      }
      assert.equal(await receive('second', GENUINE), 'written')
    })
  }

  it('is not blocked by a signer that shows a better copy only once', async () => {
    const { receive } = createNewNode()
    assert.equal(await receive('liar', GENUINE), 'postponed')
    assert.equal(await receive('first', STRIPPED), 'postponed')
    assert.equal(await receive('second', STRIPPED), 'written')
  })

  it('skips a row that the record does not list', async () => {
    const { receive } = createNewNode()
    const unlisted = createCommittedAttestation(ROUNDS_AGO + 1, { signers: 2 })
    for (const peerId of ['first', 'second']) assert.equal(await receive(peerId, unlisted), 'skipped')
  })

  it('finishes no session while the record cannot be copied', async () => {
    const { receive } = createNewNode({ copyFrom: async () => false })
    for (const peerId of ['first', 'second']) assert.equal(await receive(peerId, GENUINE), 'postponed')
  })

  it('does not pass the rows of a signer whose status arrives after the first session', async () => {
    const { receive, signerPeers } = createNewNode()
    await receive('late', GENUINE)
    signerPeers.add('late')
    assert.equal(await receive('late', GENUINE), 'postponed')
  })
})
