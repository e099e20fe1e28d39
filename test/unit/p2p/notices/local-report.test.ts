import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { Emitter } from '../../../../src/lib/emitter.ts'
import type { NodeActivity } from '../../../../src/core/events.ts'
import { createReporter } from '../../../../src/p2p/notices/local-report.ts'
import { MAX_FULL_MESH_SIZE } from '../../../../src/p2p/peers/peer-selection.ts'
import { StatusMessage, encodeStatusMessage, parseStatus } from '../../../../src/p2p/notices/status-message.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { MAX_REPORTED_PEERS, MAX_REPORTED_SIGNERS } from '../../../../src/protocol/status.ts'
import { attestFake as attest } from '../../../helpers/core/test-engine.ts'
import { createTestInbox } from '../../../helpers/core/test-inbox.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { signStatus } from '../../../helpers/p2p/test-notices.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { FIRST_REPORT } from '../../../helpers/p2p/signed-notices.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  alice,
  bob,
  carol,
  statement,
  testSigners,
} from '../../../helpers/protocol/statements.ts'

const ROOT = `0x${'8e'.repeat(32)}` as const

/** Creates the status report of alice's node. */
function createReport({
  peers = [] as readonly string[],
  offsetMs = undefined as number | undefined,
  peerId = 'A',
} = {}) {
  const clock = new ManualClock()
  const events = new Emitter<NodeActivity>(new RecordingLogger())
  const known: { rows: number; root: typeof ROOT | undefined; newestObservedMs: number | undefined } = {
    rows: 0,
    root: undefined,
    newestObservedMs: undefined,
  }
  const reporter = createReporter({
    events,
    clock,
    localSigner: alice.address,
    peerId,
    connectedPeers: () => peers,
    scores: { isSignerPeer: (peer) => peer.startsWith('signer') },
    clockOffsetMs: () => offsetMs,
    pendingRows: () => known.rows,
    history: known,
    historyRoot: () => known.root,
  })
  const receive = (attestation: Attestation): void =>
    events.emit({ kind: 'engine', event: { kind: 'received', attestation, reemit: false }, effects: [] })
  const emitRow = (kind: 'committed' | 'disputed', attestation: Attestation): void =>
    events.emit({ kind: 'table', event: { kind, rows: [{ id: attestation.id, attestation }] } })
  return { reporter, clock, known, receive, emitRow }
}

const createSignerCounts = (...counts: readonly (readonly [Address, number, number])[]) =>
  counts
    .map(([signer, statements, signatures]) => ({ signer, statements, signatures }))
    .toSorted((a, b) => (a.signer < b.signer ? -1 : 1))

describe('status report of a node', () => {
  it('contains no values that are unknown', () => {
    assert.deepEqual(createReport().reporter(), FIRST_REPORT)
  })

  it('contains uptime, number of pending rows and history root, with integer values', async () => {
    const { reporter, clock, known } = createReport()
    await clock.advance(1_234.5)
    Object.assign(known, { rows: 3, root: ROOT })
    const { uptimeMs, outbox, historyRoot } = reporter()
    assert.deepEqual([uptimeMs, outbox, historyRoot], [1_234, 3, ROOT])
  })

  it('contains the clock offset as an integer', () => {
    const offsets = [12.4, -7.6, 0, -0.2].map((offsetMs) => createReport({ offsetMs }).reporter().clockOffsetMs)
    assert.deepEqual(offsets, [12, -8, 0, 0])
  })

  it('lists connected peers sorted and without duplicates, up to the limit', () => {
    assert.deepEqual(createReport({ peers: ['Qb', 'Qa', 'Qb'] }).reporter().peers, ['Qa', 'Qb'])
    const many = Array.from({ length: 40 }, (_, index) => `Q${99 - index}`)
    const { peers } = createReport({ peers: many }).reporter()
    assert.deepEqual(peers, many.toReversed().slice(0, MAX_REPORTED_PEERS))
  })

  it('lists peers of signers in preference to unknown peers', () => {
    const unknownPeers = Array.from({ length: 40 }, (_, index) => `Q${10 + index}`)
    const { peers } = createReport({ peers: [...unknownPeers, 'signer2', 'signer1'] }).reporter()
    assert.deepEqual(peers, [...unknownPeers.slice(0, MAX_REPORTED_PEERS - 2), 'signer1', 'signer2'])
  })

  it('lists every connection of the largest full mesh at one of its ends', () => {
    const ids = Array.from({ length: MAX_FULL_MESH_SIZE }, (_, index) => `signer${index}`)
    const reports = new Map(
      ids.map((peerId) => [
        peerId,
        createReport({ peerId, peers: ids.filter((id) => id !== peerId) }).reporter().peers,
      ]),
    )
    const isListed = (a: string, b: string) => reports.get(a)?.includes(b) === true
    const unlisted = ids.flatMap((a) => ids.filter((b) => a !== b && !isListed(a, b) && !isListed(b, a)))
    assert.deepEqual(unlisted, [])
  })

  it('counts received statements and signatures by signer, except for its own', () => {
    const { reporter, receive } = createReport()
    receive(attest(statement({ proposer: bob.address }), bob, carol))
    receive(attest(statement({ proposer: bob.address, observedAt: OBSERVED_AT + INTERVAL_MS }), bob))
    receive(attest(statement({ proposer: alice.address }), alice, carol))
    assert.deepEqual(reporter().received, createSignerCounts([bob.address, 2, 2], [carol.address, 0, 2]))
  })

  it('counts each statement and signature from the inbox once', async () => {
    const { reporter, receive } = createReport()
    const node = createTestInbox()
    const signed = statement({ proposer: bob.address })
    for (const signers of [[bob], [bob], [bob, carol], [bob, carol], [bob]])
      await node.receive(attest(signed, ...signers))
    for (const { attestations } of node.deliveries) attestations.forEach(receive)
    assert.deepEqual(reporter().received, createSignerCounts([bob.address, 1, 1], [carol.address, 0, 1]))
  })

  it('lists the signers with the most signatures', () => {
    const { reporter, receive } = createReport()
    const signers = testSigners(MAX_REPORTED_SIGNERS + 3).slice(1)
    for (const [index, signer] of signers.entries()) {
      for (let round = 0; round < index; round++) {
        const observedAt = OBSERVED_AT + round * INTERVAL_MS
        receive(attest(statement({ proposer: bob.address, observedAt }), signer))
      }
    }
    const expected = signers.slice(-MAX_REPORTED_SIGNERS).map(({ address }) => address)
    assert.deepEqual(
      reporter().received.map(({ signer }) => signer),
      expected.toSorted(),
    )
  })

  it('contains the observation time of the newest row in the database, regardless of which node wrote it', () => {
    const { reporter, known, emitRow } = createReport()
    const [older, newer] = [OBSERVED_AT, OBSERVED_AT + INTERVAL_MS].map((observedAt) =>
      attest(statement({ observedAt }), alice),
    )
    assert.ok(older && newer)
    emitRow('disputed', newer)
    assert.equal(reporter().lastCommittedAtMs, undefined)
    emitRow('committed', newer)
    emitRow('committed', older)
    assert.equal(reporter().lastCommittedAtMs, OBSERVED_AT + INTERVAL_MS)
    known.newestObservedMs = OBSERVED_AT + 2 * INTERVAL_MS
    assert.equal(reporter().lastCommittedAtMs, OBSERVED_AT + 2 * INTERVAL_MS, 'the value in the table')
  })

  it('is valid for other nodes', async () => {
    const peers = Array.from({ length: 40 }, (_, index) => `Q${index}`)
    const { reporter, clock, receive } = createReport({ peers, offsetMs: -0.2 })
    await clock.advance(0.7)
    for (const signer of testSigners(40)) receive(attest(statement({ proposer: bob.address }), signer))
    const report = reporter()
    const wire = StatusMessage.decode(encodeStatusMessage(signStatus(alice, { report })))
    const shaped = parseStatus(wire)
    assert.deepEqual('status' in shaped && shaped.status.report, report)
  })
})
