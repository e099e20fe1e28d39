import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MAX_STALL_MS } from '../../../../src/core/finality/finality-reporter.ts'
import { CONNECT_JITTER_MS, PeerSync } from '../../../../src/p2p/sync/peer-sync.ts'
import { compareWithSigners } from '../../../../src/p2p/sync/signer-comparison.ts'
import { encodeSyncResponse } from '../../../../src/p2p/sync/sync-messages.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { NO_VERSION_FETCH } from '../../../helpers/no-guards.ts'
import {
  SETTINGS,
  type TestSync,
  type TestSyncOptions,
  advanceUntilSettled,
  createCommittedAttestation,
  createTestSync,
  decodeResponse,
} from '../../../helpers/p2p/test-sync.ts'

const SIGNER_PEERS = ['first', 'second', 'third']
const OVERLOAD = encodeSyncResponse({ kind: 'refused', code: 'overload' }, SETTINGS)

function createPeer(serving: TestSyncOptions['serving'] = {}): TestSync {
  return createTestSync({ server: `0x${'ab'.repeat(16)}`, serving })
}

async function write({ table }: TestSync, roundsAgo: number): Promise<void> {
  await table.write([{ attestation: createCommittedAttestation(roundsAgo), lastSignedAtMs: 0 }])
}

/** Creates a node that is connected to these peers, and needs comparisons with two signers. */
function createNode(peers: Record<string, Pick<TestSync, 'respond'>>) {
  const here = createTestSync()
  for (const [peerId, peer] of Object.entries(peers)) here.streams.connect(peerId, (bytes) => peer.respond(bytes))
  const { streams, history, logger } = here
  const sessions = new PeerSync(
    {
      ...here.pending,
      ...NO_VERSION_FETCH,
      streams,
      history,
      logger,
      random: () => 0,
      isBanned: () => false,
      isSignerPeer: () => true,
      formatPeer: String,
    },
    { intervalMs: 600_000 },
  )
  const dialed: string[] = []
  const components = {
    streams,
    sessions,
    settings: createFixedSettings(SETTINGS),
    listPeers: () => new Set(SIGNER_PEERS),
    dial: (peerId: string) => dialed.push(peerId),
  }
  return { here, sessions, dialed, compare: () => advanceUntilSettled(compareWithSigners(components, 2), here) }
}

describe('compareWithSigners', () => {
  it('copies the rows of every connected signer, and counts no other peer', async () => {
    const third = createPeer()
    await write(third, 10)
    const { here, compare } = createNode({ first: createPeer(), second: createPeer(), third, stranger: createPeer() })
    assert.equal((await compare()).length, 3)
    assert.deepEqual(here.table.ids, third.table.ids)
  })

  it('counts no signer that is behind with writing, or whose database fails', async () => {
    const [second, third] = [createPeer({ getFirstUnwrittenRound: () => 1 }), createPeer()]
    third.table.isDown = true
    assert.equal((await createNode({ first: createPeer(), second, third }).compare()).length, 1)
  })

  it('counts nobody while an unfinished session still yields rows', async () => {
    const source = createPeer()
    for (const roundsAgo of [10, 1_000]) await write(source, roundsAgo)
    const respond: TestSync['respond'] = async (bytes) =>
      here.table.ids.length === 0 ? source.respond(bytes) : undefined
    const { here, compare } = createNode({ first: createPeer(), second: createPeer(), third: { respond } })
    assert.equal((await compare()).length, 0)
    assert.equal((await compare()).length, 2)
  })

  it("covers only the time on a signer's clock, and dials others in case that is a lie", async () => {
    const liar = createPeer()
    const respond: TestSync['respond'] = async (bytes) => {
      const summary = decodeResponse((await liar.respond(bytes)) ?? assert.fail())
      assert.equal(summary.kind, 'summary')
      return encodeSyncResponse({ ...summary, time: 1 }, SETTINGS)
    }
    const { compare, dialed } = createNode({ first: { respond }, second: createPeer() })
    assert.partialDeepStrictEqual(await compare(), [{ startedAtMs: 1, historyBefore: 0 }])
    assert.ok(dialed.includes('third'))
  })

  it('ends before the health check fails, even if a signer drags out every session', async () => {
    const staller = createPeer()
    await write(staller, 10)
    const respond: TestSync['respond'] = async (bytes) => {
      const response = (await staller.respond(bytes)) ?? assert.fail()
      return decodeResponse(response).kind === 'summary' ? response : OVERLOAD
    }
    const { here, sessions, compare } = createNode({ first: createPeer(), second: createPeer(), third: { respond } })
    sessions.start()
    await here.clock.advance(CONNECT_JITTER_MS)

    const startedAtMs = here.clock.now().monoMs
    assert.equal((await compare()).length, 2)
    assert.ok(here.clock.now().monoMs - startedAtMs < MAX_STALL_MS)
    await sessions.stop()
  })
})
