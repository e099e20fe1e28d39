import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import {
  BYTES_PER_REQUEST,
  DATABASE_TIMEOUT_MS,
  MAX_CONCURRENT_HISTORY_QUERIES,
  UNKNOWN_PEERS_REQUEST_RATE,
  PEER_REQUEST_RATE,
} from '../../../../src/p2p/sync/sync-server.ts'
import { type SyncResponse, type SyncRequest, encodeSyncRequest } from '../../../../src/p2p/sync/sync-messages.ts'
import type { Hex } from '../../../../src/protocol/hex.ts'
import type { UtcDay } from '../../../../src/protocol/history.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { ALLOWED } from '../../../helpers/core/test-inbox.ts'
import { statement } from '../../../helpers/protocol/statements.ts'
import { SETTINGS, type TestSync, answerIn, createTestSync } from '../../../helpers/p2p/test-sync.ts'

const [ONE] = ALLOWED as [(typeof ALLOWED)[number]]
const PENDING: SyncRequest = { kind: 'pending', after: undefined }
const RANGE = { fromDay: 1 as UtcDay, untilMs: statement().observedAt + 172_800_000 }
const DAYS: SyncRequest = { kind: 'days', range: RANGE }

async function ask(
  node: Pick<TestSync, 'respond'>,
  question: SyncRequest = PENDING,
  { peerId = 'peer', network = SETTINGS.network } = {},
): Promise<SyncResponse | undefined> {
  const bytes = await node.respond(encodeSyncRequest(question, { network }), peerId)
  return bytes && answerIn(bytes)
}

async function getResponseCode(answer: ReturnType<typeof ask>): Promise<string> {
  const given = await answer
  return given === undefined ? 'none' : given.kind === 'refused' ? given.code : 'answered'
}

describe('SyncServer', () => {
  it('lists pending statements and returns them with their signatures', async () => {
    const node = createTestSync()
    const attestation = attestFake(statement({ proposer: ONE.address }), ...ALLOWED.slice(0, 2))
    node.engine.handle({ kind: 'received', attestation, reemit: false }, node.clock.now())
    const page = await ask(node)
    assert.deepEqual(page, {
      kind: 'pending',
      entries: [{ id: attestation.id, signers: [...attestation.signatures.keys()].toSorted() }],
      more: false,
    })
    const other = createTestSync()
    const content = await ask(node, { kind: 'content', ids: [attestation.id, attestation.id] })
    assert.ok(content?.kind === 'statements')
    for (const message of content.messages) await other.inbox.receive(message)
    assert.deepEqual(other.engine.pool.get(attestation.id)?.toAttestation(), attestation)
  })

  it('returns nothing for unknown statement IDs', async () => {
    const ids = [`0x${'12'.repeat(32)}` as StatementId]
    for (const kind of ['content', 'attestations'] as const) {
      assert.deepEqual(await ask(createTestSync(), { kind, ids }), { kind: 'statements', messages: [] })
    }
  })

  it('does not query the database for a summary if it is shared, unavailable or not requested', async () => {
    const history = Object.assign(createTestSync().table, { readDays: () => assert.fail('the database was queried') })
    const mark: Hex = `0x${'ab'.repeat(16)}`
    const serving = { history }
    const asking = { kind: 'summary', range: RANGE, mark } as const
    for (const [options, question] of [
      [{ serving, server: mark }, asking],
      [{ serving: { history: undefined } }, asking],
      [{ serving }, { ...asking, range: undefined }],
    ] as const) {
      const node = createTestSync(options)
      node.clock.jumpWall(129_600_000)
      const answer = await ask(node, question)
      assert.ok(answer?.kind === 'summary' && answer.range === undefined)
      assert.deepEqual(node.logger.at('error'), [])
    }
  })

  it('refuses other versions, other networks and unknown requests without banning the peer', async () => {
    const node = createTestSync()
    const refusal = async (bytes: Uint8Array): Promise<SyncResponse | undefined> => {
      const answer = await node.respond(bytes)
      return answer && answerIn(answer)
    }
    assert.deepEqual(await refusal(Uint8Array.of(8, 2)), { kind: 'refused', code: 'version' })
    assert.equal(await getResponseCode(ask(node, PENDING, { network: 'another' })), 'wrong-network')
    const unknown = Buffer.concat([encodeSyncRequest(PENDING, SETTINGS).subarray(0, -2), Uint8Array.of(0x7a, 0)])
    assert.deepEqual(await refusal(unknown), { kind: 'refused', code: 'unknown-question' })
    for (let time = 0; time < 50; time++) await refusal(Uint8Array.of(8, 2))
    assert.equal(node.scores.isBanned('peer'), false)
  })

  it('bans a peer after five malformed requests', async () => {
    for (const garbage of [Uint8Array.of(8, 1, 0xff), Buffer.from('GET / HTTP/1.1')]) {
      const node = createTestSync()
      let asked = 0
      while (!node.scores.isBanned('peer') && asked < 10) {
        assert.equal(await node.respond(garbage), undefined)
        asked += 1
      }
      assert.equal(asked, 5)
      assert.equal(node.counters.count('gp_sync_answers_total', { question: 'any', outcome: 'malformed' }), 5)
      assert.equal(await getResponseCode(ask(node)), 'none')
    }
  })
})

const signerPeer = (node: TestSync, ...peers: readonly string[]): TestSync => {
  for (const peer of peers) node.signerPeers.add(peer)
  return node
}

describe('SyncServer: rate limits', () => {
  it('refuses requests beyond the limit of a peer until the limit refills', async () => {
    const node = signerPeer(createTestSync(), 'peer')
    for (let time = 0; time < PEER_REQUEST_RATE.capacity; time++)
      assert.equal(await getResponseCode(ask(node)), 'answered')
    assert.equal(await getResponseCode(ask(node)), 'flood')
    await node.clock.advance(1_000)
    for (let time = 0; time < PEER_REQUEST_RATE.refillPerSecond; time++) {
      assert.equal(await getResponseCode(ask(node)), 'answered')
    }
    assert.equal(await getResponseCode(ask(node)), 'flood')
  })

  it('does not limit other signer peers', async () => {
    const node = signerPeer(createTestSync(), 'peer', 'other')
    for (let time = 0; time < 200; time++) await ask(node)
    assert.equal(await getResponseCode(ask(node, PENDING, { peerId: 'other' })), 'answered')
  })

  it('refuses requests after too many response bytes until the limit refills', async () => {
    const leaves = Array.from({ length: 2_048 }, (_, index) => {
      return { id: `0x${String(index).padStart(64, '0')}` as StatementId, disputed: false }
    })
    const history = Object.assign(createTestSync().table, { readLeaves: async () => leaves })
    const node = signerPeer(createTestSync({ serving: { history } }), 'peer')
    const question: SyncRequest = { kind: 'leaves', range: RANGE, day: RANGE.fromDay, after: undefined }
    const bytes = (await node.respond(encodeSyncRequest(question, SETTINGS)))?.length ?? assert.fail('an answer')
    const cost = bytes / BYTES_PER_REQUEST
    const answers = 1 + Math.floor((PEER_REQUEST_RATE.capacity - 1) / cost)
    assert.ok(answers < PEER_REQUEST_RATE.capacity)
    for (let time = 1; time < answers - 1; time++) await node.respond(encodeSyncRequest(question, SETTINGS))
    assert.equal(await getResponseCode(ask(node, question)), 'answered')
    assert.equal(await getResponseCode(ask(node, question)), 'flood')
    await node.clock.advance((1_000 * (cost + 1)) / PEER_REQUEST_RATE.refillPerSecond)
    assert.equal(await getResponseCode(ask(node, question)), 'answered')
  })

  it('bans a peer that continues to send refused requests', async () => {
    const node = signerPeer(createTestSync(), 'peer')
    const { scores, counters } = node
    let asked = 0
    for (; !scores.isBanned('peer') && asked < 1_000; asked++) await ask(node)
    assert.equal(asked, PEER_REQUEST_RATE.capacity + 128 + 1)
    assert.equal(counters.count('gp_peers_expelled_total', { reason: 'flood' }), 1)
    assert.equal(await getResponseCode(ask(node)), 'none')
  })

  it('applies one shared limit to unknown peers, without banning them or affecting signer peers', async () => {
    const node = signerPeer(createTestSync(), 'known')
    for (let time = 0; time < UNKNOWN_PEERS_REQUEST_RATE.capacity; time++) {
      assert.equal(await getResponseCode(ask(node, PENDING, { peerId: `unknown ${time}` })), 'answered')
    }
    for (let time = 0; time < 100; time++) {
      assert.equal(await getResponseCode(ask(node, PENDING, { peerId: 'newcomer' })), 'overload')
    }
    assert.equal(node.scores.isBanned('newcomer'), false)
    assert.equal(await getResponseCode(ask(node, PENDING, { peerId: 'known' })), 'answered')
  })

  it('does not keep a peer waiting when the history is slow to read', async () => {
    const days = Promise.withResolvers<readonly []>()
    const history = Object.assign(createTestSync().table, { readDays: () => days.promise })
    const node = createTestSync({ serving: { history } })
    const summary = ask(node, { kind: 'summary', range: RANGE, mark: undefined })
    const page = getResponseCode(ask(node, DAYS))
    await node.clock.advance(DATABASE_TIMEOUT_MS.summary)
    const answer = await summary
    assert.ok(answer?.kind === 'summary' && answer.range === undefined)
    await node.clock.advance(DATABASE_TIMEOUT_MS.other)
    assert.equal(await page, 'overload')
    days.resolve([])
    assert.equal(await getResponseCode(ask(node, DAYS)), 'answered')
    assert.equal(node.clock.pending, 0)
  })

  it('limits the number of concurrent database queries', async () => {
    const waiting = Promise.withResolvers<readonly []>()
    const history = Object.assign(createTestSync().table, { readDays: () => waiting.promise })
    const node = createTestSync({ serving: { history } })
    const answers = Array.from({ length: MAX_CONCURRENT_HISTORY_QUERIES + 1 }, () => getResponseCode(ask(node, DAYS)))
    assert.equal(await answers.at(-1), 'overload')
    assert.equal(await getResponseCode(ask(node)), 'answered')
    waiting.resolve([])
    assert.equal(await answers[0], 'answered')
    assert.equal(await getResponseCode(ask(node, DAYS)), 'answered')
  })
})
