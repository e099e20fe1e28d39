import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TableUnavailableError } from '../../../../src/core/consensus/price-rows.ts'
import { LISTING_LIFETIME_MS, MAX_UNKNOWN_PEER_LISTINGS } from '../../../../src/p2p/sync/history-listings.ts'
import {
  BYTES_PER_REQUEST,
  DATABASE_TIMEOUT_MS,
  MAX_CONCURRENT_HISTORY_QUERIES,
  UNKNOWN_PEERS_REQUEST_RATE,
  PEER_REQUEST_RATE,
  REQUESTS_PER_LISTING,
} from '../../../../src/p2p/sync/sync-server.ts'
import { type SyncResponse, type SyncRequest, encodeSyncRequest } from '../../../../src/p2p/sync/sync-messages.ts'
import type { Hex } from '../../../../src/protocol/hex.ts'
import type { LeafList, UtcDay } from '../../../../src/protocol/history.ts'
import type { StatementId } from '../../../../src/protocol/statement.ts'
import { attestFake } from '../../../helpers/core/test-engine.ts'
import { ALLOWED } from '../../../helpers/core/test-inbox.ts'
import { statement } from '../../../helpers/protocol/statements.ts'
import { SETTINGS, type TestSync, decodeResponse, createTestSync } from '../../../helpers/p2p/test-sync.ts'

const [ONE] = ALLOWED as [(typeof ALLOWED)[number]]
const PENDING: SyncRequest = { kind: 'pending', after: undefined, ownProposals: false }
const RANGE = { fromDay: 1 as UtcDay, untilMs: statement().observedAt + 172_800_000 }
const DAYS: SyncRequest = { kind: 'days', range: RANGE }

async function sendRequest(
  node: Pick<TestSync, 'respond'>,
  request: SyncRequest = PENDING,
  { peerId = 'peer', network = SETTINGS.network } = {},
): Promise<SyncResponse | undefined> {
  const bytes = await node.respond(encodeSyncRequest(request, { network }), peerId)
  return bytes && decodeResponse(bytes)
}

async function getResponseCode(response: ReturnType<typeof sendRequest>): Promise<string> {
  const given = await response
  return given === undefined ? 'none' : given.kind === 'refused' ? given.code : 'answered'
}

describe('SyncServer', () => {
  it('lists pending statements and returns them with their signatures', async () => {
    const node = createTestSync()
    const attestation = attestFake(statement({ proposer: ONE.address }), ...ALLOWED.slice(0, 2))
    node.engine.handle({ kind: 'received', attestation, reemit: false }, node.clock.now())
    const page = await sendRequest(node)
    assert.deepEqual(page, {
      kind: 'pending',
      entries: [{ id: attestation.id, signers: [...attestation.signatures.keys()].toSorted() }],
      more: false,
    })
    const other = createTestSync()
    const content = await sendRequest(node, { kind: 'content', ids: [attestation.id, attestation.id] })
    assert.ok(content?.kind === 'statements')
    for (const message of content.messages) await other.inbox.receive(message)
    assert.deepEqual(other.engine.pool.get(attestation.id)?.toAttestation(), attestation)
  })

  it('returns nothing for unknown statement IDs', async () => {
    const ids = [`0x${'12'.repeat(32)}` as StatementId]
    for (const kind of ['content', 'attestations'] as const) {
      assert.deepEqual(await sendRequest(createTestSync(), { kind, ids }), { kind: 'statements', messages: [] })
    }
  })

  it('does not query the database for a summary if it is shared, unavailable or not requested', async () => {
    const history = Object.assign(createTestSync().table, { readDays: () => assert.fail('the database was queried') })
    const mark: Hex = `0x${'ab'.repeat(16)}`
    const serving = { history }
    const summaryRequest = { kind: 'summary', range: RANGE, mark } as const
    for (const [options, request] of [
      [{ serving, server: mark }, summaryRequest],
      [{ serving: { history: undefined } }, summaryRequest],
      [{ serving }, { ...summaryRequest, range: undefined }],
    ] as const) {
      const node = createTestSync(options)
      node.clock.jumpWall(129_600_000)
      const response = await sendRequest(node, request)
      assert.ok(response?.kind === 'summary' && response.range === undefined)
      assert.deepEqual(node.logger.at('error'), [])
    }
  })

  it('refuses other versions, other networks and unknown requests without banning the peer', async () => {
    const node = createTestSync()
    const sendBytes = async (bytes: Uint8Array): Promise<SyncResponse | undefined> => {
      const response = await node.respond(bytes)
      return response && decodeResponse(response)
    }
    assert.deepEqual(await sendBytes(Uint8Array.of(8, 2)), { kind: 'refused', code: 'version' })
    assert.equal(await getResponseCode(sendRequest(node, PENDING, { network: 'another' })), 'wrong-network')
    const unknown = Buffer.concat([encodeSyncRequest(PENDING, SETTINGS).subarray(0, -2), Uint8Array.of(0x7a, 0)])
    assert.deepEqual(await sendBytes(unknown), { kind: 'refused', code: 'unknown-question' })
    for (let time = 0; time < 50; time++) await sendBytes(Uint8Array.of(8, 2))
    assert.equal(node.scores.isBanned('peer'), false)
  })

  it('bans a peer after five malformed requests', async () => {
    for (const garbage of [Uint8Array.of(8, 1, 0xff), Buffer.from('GET / HTTP/1.1')]) {
      const node = createTestSync()
      let requestCount = 0
      while (!node.scores.isBanned('peer') && requestCount < 10) {
        assert.equal(await node.respond(garbage), undefined)
        requestCount += 1
      }
      assert.equal(requestCount, 5)
      assert.equal(node.counters.count('gp_sync_answers_total', { question: 'any', outcome: 'malformed' }), 5)
      assert.equal(await getResponseCode(sendRequest(node)), 'none')
    }
  })
})

const addSignerPeers = (node: TestSync, ...peers: readonly string[]): TestSync => {
  for (const peer of peers) node.signerPeers.add(peer)
  return node
}

describe('SyncServer: rate limits', () => {
  it('refuses requests beyond the limit of a peer until the limit refills', async () => {
    const node = addSignerPeers(createTestSync(), 'peer')
    for (let time = 0; time < PEER_REQUEST_RATE.capacity; time++)
      assert.equal(await getResponseCode(sendRequest(node)), 'answered')
    assert.equal(await getResponseCode(sendRequest(node)), 'flood')
    await node.clock.advance(1_000)
    for (let time = 0; time < PEER_REQUEST_RATE.refillPerSecond; time++) {
      assert.equal(await getResponseCode(sendRequest(node)), 'answered')
    }
    assert.equal(await getResponseCode(sendRequest(node)), 'flood')
  })

  it('does not limit other signer peers', async () => {
    const node = addSignerPeers(createTestSync(), 'peer', 'other')
    for (let time = 0; time < 200; time++) await sendRequest(node)
    assert.equal(await getResponseCode(sendRequest(node, PENDING, { peerId: 'other' })), 'answered')
  })

  it('refuses requests after too many response bytes until the limit refills', async () => {
    const leaves = Array.from({ length: 2_048 }, (_, index) => {
      return { id: `0x${String(index).padStart(64, '0')}` as StatementId, disputed: false }
    })
    const history = Object.assign(createTestSync().table, { readLeaves: async () => leaves })
    const node = addSignerPeers(createTestSync({ serving: { history } }), 'peer')
    const request: SyncRequest = { kind: 'leaves', range: RANGE, day: RANGE.fromDay, after: undefined }
    const bytes = (await node.respond(encodeSyncRequest(request, SETTINGS)))?.length ?? assert.fail('an answer')
    const cost = bytes / BYTES_PER_REQUEST
    const allowedCount = 1 + Math.floor((PEER_REQUEST_RATE.capacity - 1) / cost)
    assert.ok(allowedCount < PEER_REQUEST_RATE.capacity)
    for (let time = 1; time < allowedCount - 1; time++) await node.respond(encodeSyncRequest(request, SETTINGS))
    assert.equal(await getResponseCode(sendRequest(node, request)), 'answered')
    assert.equal(await getResponseCode(sendRequest(node, request)), 'flood')
    await node.clock.advance((1_000 * (cost + 1)) / PEER_REQUEST_RATE.refillPerSecond)
    assert.equal(await getResponseCode(sendRequest(node, request)), 'answered')
  })

  it('bans a peer that continues to send refused requests', async () => {
    const node = addSignerPeers(createTestSync(), 'peer')
    const { scores, counters } = node
    let requestCount = 0
    for (; !scores.isBanned('peer') && requestCount < 1_000; requestCount++) await sendRequest(node)
    assert.equal(requestCount, PEER_REQUEST_RATE.capacity + 128 + 1)
    assert.equal(counters.count('gp_peers_expelled_total', { reason: 'flood' }), 1)
    assert.equal(await getResponseCode(sendRequest(node)), 'none')
  })

  it('applies one shared limit to unknown peers, without banning them or affecting signer peers', async () => {
    const node = addSignerPeers(createTestSync(), 'known')
    for (let time = 0; time < UNKNOWN_PEERS_REQUEST_RATE.capacity; time++) {
      assert.equal(await getResponseCode(sendRequest(node, PENDING, { peerId: `unknown ${time}` })), 'answered')
    }
    for (let time = 0; time < 100; time++) {
      assert.equal(await getResponseCode(sendRequest(node, PENDING, { peerId: 'newcomer' })), 'overload')
    }
    assert.equal(node.scores.isBanned('newcomer'), false)
    assert.equal(await getResponseCode(sendRequest(node, PENDING, { peerId: 'known' })), 'answered')
  })

  it('does not keep a peer waiting when the history is slow to read', async () => {
    const days = Promise.withResolvers<readonly []>()
    const history = Object.assign(createTestSync().table, { readDays: () => days.promise })
    const node = createTestSync({ serving: { history } })
    const summary = sendRequest(node, { kind: 'summary', range: RANGE, mark: undefined })
    const page = getResponseCode(sendRequest(node, DAYS))
    await node.clock.advance(DATABASE_TIMEOUT_MS.summary)
    const response = await summary
    assert.ok(response?.kind === 'summary' && response.range === undefined)
    await node.clock.advance(DATABASE_TIMEOUT_MS.other)
    assert.equal(await page, 'overload')
    days.resolve([])
    assert.equal(await getResponseCode(sendRequest(node, DAYS)), 'answered')
    assert.equal(node.clock.pending, 0)
  })

  it('limits the number of concurrent database queries', async () => {
    const waiting = Promise.withResolvers<readonly []>()
    const history = Object.assign(createTestSync().table, { readDays: () => waiting.promise })
    const node = createTestSync({ serving: { history } })
    const responseCodes = Array.from({ length: MAX_CONCURRENT_HISTORY_QUERIES + 1 }, () =>
      getResponseCode(sendRequest(node, DAYS)),
    )
    assert.equal(await responseCodes.at(-1), 'overload')
    assert.equal(await getResponseCode(sendRequest(node)), 'answered')
    waiting.resolve([])
    assert.equal(await responseCodes[0], 'answered')
    assert.equal(await getResponseCode(sendRequest(node, DAYS)), 'answered')
  })
})

describe('SyncServer: listing a day', () => {
  const firstPage = {
    kind: 'leaves',
    range: { ...RANGE, untilMs: 864_000_000 },
    day: RANGE.fromDay,
    after: undefined,
  } as const
  const laterPage = { ...firstPage, after: `0x${'12'.repeat(32)}` as StatementId }
  const emptyList: LeafList = { getPage: () => [] }

  function createServer(read = async (): Promise<LeafList> => emptyList): { node: TestSync; countReads: () => number } {
    let readCount = 0
    const readLeafList = (): Promise<LeafList> => {
      readCount += 1
      return read()
    }
    const history = Object.assign(createTestSync().table, { readLeafList })
    return { node: addSignerPeers(createTestSync({ serving: { history } }), 'peer'), countReads: () => readCount }
  }

  it('reads the day once for all later pages, and anew when the peer starts over', async () => {
    for (const peerId of ['peer', 'observer']) {
      const { node, countReads } = createServer()
      for (const expectedReads of [1, 2]) {
        for (const page of [firstPage, laterPage, laterPage]) await sendRequest(node, page, { peerId })
        assert.equal(countReads(), expectedReads)
      }
    }
  })

  it('uses no listing of another day or range, and none that has expired', async () => {
    const { node, countReads } = createServer()
    const otherDay = { ...laterPage, day: 2 as UtcDay }
    const otherRange = { ...otherDay, range: { ...RANGE, untilMs: 200_000_000 } }
    for (const page of [laterPage, otherDay, otherRange]) await sendRequest(node, page)
    await node.clock.advance(LISTING_LIFETIME_MS)
    await sendRequest(node, otherRange)
    assert.equal(countReads(), 4)
  })

  it("lets strangers evict each other's listings, but not a signer's", async () => {
    const { node, countReads } = createServer()
    await sendRequest(node, laterPage)
    for (let index = 0; index <= MAX_UNKNOWN_PEER_LISTINGS; index++) {
      for (const page of [firstPage, laterPage]) await sendRequest(node, page, { peerId: `stranger ${index}` })
    }
    const readsBefore = countReads()
    await sendRequest(node, laterPage)
    assert.equal(countReads(), readsBefore)
    await sendRequest(node, laterPage, { peerId: 'stranger 0' })
    assert.equal(countReads(), readsBefore + 1)
  })

  it('charges strangers for each day that it reads', async () => {
    const { node, countReads } = createServer()
    const { capacity } = UNKNOWN_PEERS_REQUEST_RATE
    for (let index = 0; index < capacity; index++) await sendRequest(node, laterPage, { peerId: `stranger ${index}` })
    assert.equal(countReads(), Math.ceil(capacity / (REQUESTS_PER_LISTING + 1)))
    assert.equal(await getResponseCode(sendRequest(node, laterPage)), 'answered')
  })

  it('serves a retry from the query that was too slow for the first request', async () => {
    const query = Promise.withResolvers<LeafList>()
    const { node, countReads } = createServer(() => query.promise)
    const response = sendRequest(node, laterPage)
    await node.clock.advance(DATABASE_TIMEOUT_MS.other)
    assert.equal(await getResponseCode(response), 'overload')
    query.resolve(emptyList)
    assert.deepEqual([await getResponseCode(sendRequest(node, laterPage)), countReads()], ['answered', 1])
  })

  it('repeats a query that has failed', async () => {
    const { node, countReads } = createServer(() => Promise.reject(new TableUnavailableError('unreachable', 'down')))
    for (const expectedReads of [1, 2]) {
      assert.deepEqual(
        [await getResponseCode(sendRequest(node, laterPage)), countReads()],
        ['unavailable', expectedReads],
      )
    }
  })
})
