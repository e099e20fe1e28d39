import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  CONNECT_JITTER_MS,
  INTERVALS_PER_STRANGER_SYNC,
  PeerSync,
  type PeerSyncComponents,
  MAX_CONCURRENT_SESSIONS,
  MAX_SKIP_MS,
} from '../../../../src/p2p/sync/peer-sync.ts'
import type { Hex } from '../../../../src/protocol/hex.ts'
import { ENGINE_SETTINGS, attestFake } from '../../../helpers/core/test-engine.ts'
import { ALLOWED } from '../../../helpers/core/test-inbox.ts'
import { NO_VERSION_FETCH } from '../../../helpers/no-guards.ts'
import { statement } from '../../../helpers/protocol/statements.ts'
import { type TestSync, createCommittedAttestation, createTestSync } from '../../../helpers/p2p/test-sync.ts'

const INTERVAL_MS = 20_000
const [ONE] = ALLOWED as [(typeof ALLOWED)[number]]

function createPeerSync(
  here: TestSync,
  overrides: Partial<PeerSyncComponents> = {},
  intervalMs = INTERVAL_MS,
): PeerSync {
  return new PeerSync(
    {
      ...here.pending,
      ...NO_VERSION_FETCH,
      streams: here.streams,
      history: here.history,
      isBanned: (peerId) => here.scores.isBanned(peerId),
      isSignerPeer: () => true,
      formatPeer: (peerId) => `<${peerId}>`,
      clock: here.clock,
      random: () => 0.5,
      counters: here.counters,
      logger: here.logger,
      ...overrides,
    },
    { intervalMs },
  )
}

/** Connects peers without any statements. */
function connectPeers(here: TestSync, ...names: readonly string[]): void {
  for (const name of names) {
    const there = createTestSync()
    here.streams.connect(name, (request) => there.respond(request))
  }
}

const getQueriedPeers = ({ streams }: TestSync): string[] => streams.requests.map(({ peerId }) => peerId)

describe('PeerSync', () => {
  it('sends one request to every peer, whether it connected before or after the start', async () => {
    const here = createTestSync()
    connectPeers(here, 'early')
    const syncer = createPeerSync(here)
    syncer.start()
    syncer.start()
    connectPeers(here, 'late')
    assert.deepEqual(getQueriedPeers(here), [])
    await here.clock.advance(CONNECT_JITTER_MS)
    assert.deepEqual(getQueriedPeers(here), ['early', 'late'])
    await syncer.stop()
  })

  it("sends no request until it has the peer's network versions", async () => {
    const here = createTestSync()
    connectPeers(here, 'silent', 'responsive')
    const syncer = createPeerSync(here, { fetchVersions: async (peerId) => peerId === 'responsive' })
    assert.equal(await syncer.syncNow('silent'), undefined)
    assert.notEqual(await syncer.syncNow('responsive'), undefined)
    assert.deepEqual(new Set(getQueriedPeers(here)), new Set(['responsive']))
    assert.equal(here.counters.count('gp_sync_sessions_total', { outcome: 'no-versions' }), 1)
    await syncer.stop()
  })

  it('requests only a summary from a random peer in every interval when nothing is missing', async () => {
    const here = createTestSync()
    connectPeers(here, 'one', 'two')
    let draws = 0
    const syncer = createPeerSync(here, { random: () => (draws++ % 2 === 0 ? 0.1 : 0.9) })
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS + 3 * ENGINE_SETTINGS.quietPeriodMs)
    here.streams.requests.splice(0)
    await here.clock.advance(10 * INTERVAL_MS)
    assert.ok(
      here.streams.requests.length >= 9 && here.streams.requests.length <= 11,
      `${here.streams.requests.length}`,
    )
    assert.deepEqual(new Set(here.streams.kinds), new Set(['summary']))
    await syncer.stop()
  })

  it('skips a peer while the quiet state stays the same, but not forever and not during a split brain', async () => {
    const here = createTestSync()
    connectPeers(here, 'peer')
    let quietState: string | undefined = 'first'
    let isSplitBrain = false
    const syncer = createPeerSync(here, { getQuietState: () => quietState, onServer: () => isSplitBrain })
    const countSessions = async (durationMs: number): Promise<number> => {
      here.streams.requests.splice(0)
      await here.clock.advance(durationMs)
      return here.streams.requests.length
    }
    syncer.start()
    await here.clock.advance(5 * INTERVAL_MS)

    assert.equal(await countSessions(5 * INTERVAL_MS), 0)
    quietState = 'second'
    assert.equal(await countSessions(INTERVAL_MS), 1)
    assert.equal(await countSessions(MAX_SKIP_MS + INTERVAL_MS), 1)
    quietState = undefined
    assert.equal(await countSessions(5 * INTERVAL_MS), 5)
    quietState = 'third'
    isSplitBrain = true
    assert.equal(await countSessions(5 * INTERVAL_MS), 5)
    await syncer.stop()
  })

  it('randomizes the interval so that nodes started together do not sync at the same time', async () => {
    const times = [0, 0.999].map((fixed) => {
      const here = createTestSync()
      createPeerSync(here, { random: () => fixed }).start()
      return here.clock.nextInMs
    })
    assert.deepEqual(
      times.map((ms) => Math.round(ms ?? 0)),
      [18_000, 21_996],
    )
  })

  it('syncs pending statements first, then history', async () => {
    const here = createTestSync()
    const there = createTestSync()
    const attestation = attestFake(statement({ proposer: ONE.address }), ...ALLOWED.slice(0, 2))
    there.engine.handle({ kind: 'received', attestation, reemit: false }, there.clock.now())
    await there.table.write([{ attestation: createCommittedAttestation(10), lastSignedAtMs: 0 }])
    here.streams.connect('there', (request) => there.respond(request))
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    assert.deepEqual(here.streams.kinds, ['summary', 'pending', 'content', 'days', 'leaves', 'attestations'])
    assert.equal(here.engine.pool.get(attestation.id)?.toAttestation().signatures.size, 2)
    assert.deepEqual(here.table.ids, [createCommittedAttestation(10).id])
    assert.equal(here.counters.count('gp_sync_sessions_total', { outcome: 'taken' }), 1)
    await syncer.stop()
  })

  it('syncs with a peer again once the round that had just ended when it connected is part of history', async () => {
    const here = createTestSync()
    const there = createTestSync()
    await there.table.write([{ attestation: createCommittedAttestation(2), lastSignedAtMs: 0 }])
    here.streams.connect('there', (request) => there.respond(request))
    const syncer = createPeerSync(here, {}, Infinity)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    assert.deepEqual([getQueriedPeers(here), here.table.ids], [['there'], []])
    await there.clock.advance(3 * ENGINE_SETTINGS.quietPeriodMs)
    await here.clock.advance(3 * ENGINE_SETTINGS.quietPeriodMs)
    assert.deepEqual(here.table.ids, [createCommittedAttestation(2).id])
    await syncer.stop()
  })

  it('limits the number of concurrent sessions and queues the other peers', async () => {
    const here = createTestSync()
    const waiting = Array.from({ length: MAX_CONCURRENT_SESSIONS + 2 }, (_, index) => {
      const requested = Promise.withResolvers<undefined>()
      here.streams.connect(`peer ${index}`, () => requested.promise)
      return requested
    })
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    assert.equal(here.streams.requests.length, MAX_CONCURRENT_SESSIONS)
    waiting[0]?.resolve(undefined)
    await here.clock.settle()
    assert.equal(here.streams.requests.length, MAX_CONCURRENT_SESSIONS + 1)
    for (const requested of waiting) requested.resolve(undefined)
    await here.clock.settle()
    assert.equal(here.streams.requests.length, waiting.length)
    await syncer.stop()
  })

  it('syncs history with three peers at a time, and pending statements with others meanwhile', async () => {
    const here = createTestSync()
    for (const name of ['one', 'two', 'three', 'four']) here.streams.connect(name, () => new Promise(() => undefined))
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    const ranges = here.streams.requests.flatMap(({ request }) => (request.kind === 'summary' ? [request.range] : []))
    assert.deepEqual(
      ranges.map((range) => range !== undefined),
      [true, true, true, false],
    )
    await syncer.stop()
  })

  it('syncs history with a fourth peer once the other sessions have ended', async () => {
    const [here, there] = [createTestSync(), createTestSync()]
    connectPeers(here, 'one', 'two', 'three')
    const syncer = createPeerSync(here, {}, Infinity)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    await there.table.write([{ attestation: createCommittedAttestation(10), lastSignedAtMs: 0 }])
    here.streams.connect('four', (request) => there.respond(request))
    await here.clock.advance(CONNECT_JITTER_MS)
    assert.deepEqual(here.table.ids, there.table.ids)
    await syncer.stop()
  })

  it('runs a comparison after the session that is already running with that peer', async () => {
    const [here, there] = [createTestSync(), createTestSync()]
    const firstResponse = Promise.withResolvers<void>()
    here.streams.connect('there', (request) => firstResponse.promise.then(() => there.respond(request)))
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    const comparison = syncer.syncNow('there')
    await here.clock.settle()
    assert.deepEqual(here.streams.kinds, ['summary'])
    firstResponse.resolve()
    assert.equal((await comparison)?.history.outcome, 'same')
    await syncer.stop()
  })

  it('compares history with a signer while three other sessions are copying it', async () => {
    const here = createTestSync()
    for (const name of ['one', 'two', 'three']) here.streams.connect(name, () => new Promise(() => undefined))
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    connectPeers(here, 'four')
    assert.equal((await syncer.syncNow('four'))?.history.outcome, 'same')
    await syncer.stop()
  })

  it('completes a session if it copies no history', async () => {
    const here = createTestSync()
    connectPeers(here, 'peer')
    const syncer = createPeerSync(here, { history: undefined })
    await syncer.syncNow('peer')
    assert.equal(here.counters.count('gp_sync_sessions_total', { outcome: 'same' }), 1)
    await syncer.stop()
  })

  it("doesn't skip a quiet peer whose history it has failed to copy", async () => {
    const [here, there] = [createTestSync(), createTestSync()]
    await there.table.write([{ attestation: createCommittedAttestation(10), lastSignedAtMs: 0 }])
    let isFailing = true
    here.streams.connect('there', async (request) =>
      isFailing && here.streams.kinds.at(-1) === 'days' ? undefined : there.respond(request),
    )
    const syncer = createPeerSync(here, { getQuietState: () => 'quiet' })
    syncer.start()
    await here.clock.advance(5 * INTERVAL_MS)
    isFailing = false
    await here.clock.advance(INTERVAL_MS)
    assert.deepEqual(here.table.ids, there.table.ids)
    await syncer.stop()
  })

  it("doesn't keep a comparison waiting for a banned peer", async () => {
    const here = createTestSync()
    connectPeers(here, 'banned')
    const syncer = createPeerSync(here, { isBanned: () => true })
    const stillWaiting = here.clock.settle().then(() => 'still waiting')
    assert.equal(await Promise.race([syncer.syncNow('banned'), stillWaiting]), undefined)
  })

  it('does not compare history with a peer that shares its database', async () => {
    const server: Hex = `0x${'ab'.repeat(16)}`
    const [here, there] = [createTestSync({ server }), createTestSync({ server })]
    await there.table.write([{ attestation: createCommittedAttestation(10), lastSignedAtMs: 0 }])
    here.streams.connect('there', (request) => there.respond(request))
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS + 3 * INTERVAL_MS)
    assert.deepEqual(new Set(here.streams.kinds), new Set(['summary']))
    assert.ok(here.counters.count('gp_sync_history_total', { outcome: 'shared', reason: '' }) > 2)
    await syncer.stop()
  })

  it('sends no requests to banned peers, and none to a peer of another network until it reconnects', async () => {
    const here = createTestSync()
    connectPeers(here, 'banned')
    for (let time = 0; time < 5; time++) here.scores.penalize('banned', { code: 'x', severity: 'grave' })
    here.streams.connectLiar('foreign', () => Uint8Array.of(8, 1, 18, 1, 0x78, 0x1a, 1, 0x78))
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS + 5 * INTERVAL_MS)
    assert.deepEqual(getQueriedPeers(here), ['foreign'])
    connectPeers(here, 'foreign')
    await here.clock.advance(CONNECT_JITTER_MS)
    assert.deepEqual(getQueriedPeers(here), ['foreign', 'foreign'])
    await syncer.stop()
  })

  it('logs one warning about received history without a quorum', async () => {
    const here = createTestSync()
    for (const [index, name] of ['one', 'two'].entries()) {
      const there = createTestSync()
      await there.table.write([
        { attestation: createCommittedAttestation(10 + index, { signers: 2 }), lastSignedAtMs: 0 },
      ])
      here.streams.connect(name, (request) => there.respond(request))
    }
    let draws = 0
    const syncer = createPeerSync(here, { random: () => (draws++ % 2 === 0 ? 0.1 : 0.9) })
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS + 10 * INTERVAL_MS)
    assert.equal(here.logger.at('warn').length, 1)
    assert.equal(here.streams.kinds.filter((kind) => kind === 'leaves').length, 2)
    await syncer.stop()
  })

  it("gives advice about rows without a quorum only once their peer turns out to be a signer's", async () => {
    const [node, peer] = [createTestSync(), createTestSync()]
    await peer.table.write([{ attestation: createCommittedAttestation(10, { signers: 2 }), lastSignedAtMs: 0 }])
    node.streams.connect('peer', (request) => peer.respond(request))
    let isSigner = false
    const syncer = createPeerSync(node, { isSignerPeer: () => isSigner })
    syncer.start()
    await node.clock.advance(CONNECT_JITTER_MS + 2 * INTERVAL_MS)
    assert.ok(node.streams.kinds.includes('attestations'))
    assert.deepEqual(node.logger.at('warn'), [])

    isSigner = true
    await node.clock.advance(2 * INTERVAL_MS)
    assert.match(node.logger.at('warn').join(), /<peer>.*GP_SIGNERS/)
    await syncer.stop()
  })

  it('logs the number of history rows received', async () => {
    const [here, there] = [createTestSync(), createTestSync()]
    const rows = Array.from({ length: 600 }, (_, index) => ({
      attestation: createCommittedAttestation(10 + index),
      lastSignedAtMs: 0,
    }))
    await there.table.write(rows)
    here.streams.connect('there', (request) => there.respond(request))
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS + 50_000)
    assert.match(here.logger.at('info').join('\n'), /^.* 600 rows .*$/)
    await syncer.stop()
  })

  it('releases all timers and sessions on stop, even during a request', async () => {
    const here = createTestSync()
    here.streams.connect('silent', () => new Promise(() => undefined))
    const syncer = createPeerSync(here)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    assert.equal(here.streams.requests.length, 1)
    await syncer.stop()
    await syncer.stop()
    syncer.start()
    assert.equal(here.clock.pending, 0)
    connectPeers(here, 'late')
    await here.clock.advance(10 * INTERVAL_MS)
    assert.equal(here.streams.requests.length, 1)
    assert.deepEqual(here.logger.at('error'), [])
  })
})

describe('PeerSync among strangers', () => {
  const STRANGERS = Array.from({ length: 100 }, (_, index) => `stranger ${index}`)
  const onlyOneSigner = { isSignerPeer: (peerId: string) => peerId === 'signer' }

  it('syncs with a signer in every interval, and with a stranger now and then', async () => {
    const here = createTestSync()
    for (const name of STRANGERS) here.streams.connectLiar(name, () => undefined)
    connectPeers(here, 'signer')
    const syncer = createPeerSync(here, { ...onlyOneSigner, history: undefined })
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    here.streams.requests.splice(0)

    await here.clock.advance(INTERVALS_PER_STRANGER_SYNC * INTERVAL_MS)
    const queried = getQueriedPeers(here)
    assert.equal(queried.filter((peerId) => peerId === 'signer').length, INTERVALS_PER_STRANGER_SYNC)
    assert.equal(queried.filter((peerId) => peerId !== 'signer').length, 1)
    await syncer.stop()
  })

  it("syncs a signer's history while strangers that never respond fill all sessions and the queue", async () => {
    const here = createTestSync()
    const there = createTestSync()
    const row = createCommittedAttestation(10)
    await there.table.write([{ attestation: row, lastSignedAtMs: 0 }])
    for (const name of STRANGERS) here.streams.connect(name, () => new Promise(() => undefined))
    here.streams.connect('signer', (request) => there.respond(request))
    const syncer = createPeerSync(here, onlyOneSigner)
    syncer.start()
    await here.clock.advance(CONNECT_JITTER_MS)
    assert.deepEqual(here.table.ids, [row.id])
    await syncer.stop()
  })
})
