import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { type Socket, connect } from 'node:net'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Connection } from '@libp2p/interface'
import { type Equivocation, validateEquivocation } from '../../../src/core/consensus/equivocation.ts'
import { getEvidenceDirectory, listEvidenceFiles, parseEvidence } from '../../../src/db/disk/evidence.ts'
import { loadSigningKey } from '../../../src/core/keys/signing-key.ts'
import { writeOnlyMessage } from '../../../src/p2p/connection/message-stream.ts'
import { PriceMessage } from '../../../src/core/gossip/price-message.ts'
import { RefusalMessage } from '../../../src/p2p/notices/refusal-message.ts'
import { SYNC_PROTOCOL } from '../../../src/p2p/sync/sync-messages.ts'
import { equalBytes, toHex } from '../../../src/protocol/hex.ts'
import { nobleSecp256k1 } from '../../../src/protocol/noble-secp256k1.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { responders } from '../../helpers/core/sources/coinbase-mock.ts'
import { floodWithDuplicates, startKeylessPeer } from '../../helpers/p2p/duplicate-flood.ts'
import {
  floodUntilBanned,
  measureMemory,
  createForgedMessage,
  withUnlistedSigners,
} from '../../helpers/p2p/hostile-flood.ts'
import {
  type HonestNode,
  TOPICS,
  UNPRICED_PAIR,
  announceSignerPeer,
  countBannedPeers,
  openHostileNetwork,
  createStatusForPeer,
  takeExpectedErrors,
  countValidatedMessages,
  waitUntilConnected,
} from '../../helpers/p2p/hostile-network.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import type { RawPeer } from '../../helpers/p2p/raw-peer.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'
import { requestWithRetry } from '../../helpers/api/request-with-retry.ts'
import { chooseLongRoundLength } from '../../helpers/cluster/round-length.ts'
import { type TableRow, prove, readTableRows } from '../../helpers/protocol/row-proof.ts'
import { attest, price, testSigner, testSigners } from '../../helpers/protocol/statements.ts'
import { encodeMessage } from '../../helpers/core/test-inbox.ts'

/** Differs from the price that honest nodes observe: they do not co-sign it. */
const DEVIATING_PRICE = price('2500')
/** Almost equal to the price that honest nodes observe. */
const SIMILAR_PRICE = price('3021.5')
const UNLISTED_SIGNER = testSigner(99)
/** Several times the measured growth, and less than the data sent to all nodes. */
const MEMORY_LIMIT_BYTES = 48 * 1024 * 1024
/** Far more than a ban takes. */
const ATTEMPTS_LIMIT = 100

/** Opens a connection that sends nothing. */
async function openSilentSocket({ address }: HonestNode): Promise<Socket> {
  const [, , host = '', , port = ''] = address.split('/')
  const socket = connect(Number(port), host)
  socket.on('error', () => undefined)
  socket.resume()
  await once(socket, 'connect')
  return socket
}

/** Sends a few sync requests that are no such requests, unless the node closes the connection before. */
async function sendMalformedRequests(connection: Connection): Promise<void> {
  for (let count = 0; count < 10 && connection.status === 'open'; count++) {
    // Requests that fail immediately must not starve the nodes, which run in the same process.
    await nextTurn()
    try {
      const stream = await connection.newStream(SYNC_PROTOCOL.name)
      await writeOnlyMessage(stream, Buffer.from('GET / HTTP/1.1'))
      for await (const chunk of stream) if (chunk.byteLength === 0) break
    } catch {
      // The node may reset the stream.
    }
  }
}

/** The equivocation proofs that a node stored. */
async function readEvidence({ dataDir }: HonestNode): Promise<Equivocation[]> {
  const directory = getEvidenceDirectory(dataDir)
  const names = await listEvidenceFiles(directory)
  return Promise.all(names.map(async (name) => parseEvidence(await readFile(join(directory, name), 'utf8'))))
}

interface Explanation {
  readonly missing: readonly { readonly signer: string; readonly reason: string; readonly sentence: string }[]
}

describe('dishonest peers and signers', { timeout: 480_000 }, () => {
  it('can neither stop honest nodes nor get invalid rows into the table', async (t) => {
    const insiders = testSigners(7)
    const [alice, bob, carol, dave, erin, grace, heidi] = insiders
    assert.ok(alice && bob && carol && dave && erin && grace && heidi)
    const hostile = await openHostileNetwork(t, {
      intervalMs: chooseLongRoundLength() * 1_000,
      insiders,
      envByNode: { node1: { GP_HTTPADDR: '127.0.0.1:0' }, node4: { GP_QUIETPERIOD: '2' } },
    })
    const { network, nodes, databaseUrl, rawPeer } = hostile
    const [node1, , , node4] = nodes
    assert.ok(node1 && node4)
    const [listener, dishonest, flooding, wasteful, malformed] = await Promise.all([
      rawPeer({ topics: [TOPICS.prices, TOPICS.refusals] }),
      rawPeer(),
      // Each node bans peers on its own.
      rawPeer({ addresses: [node1.address] }),
      rawPeer({ addresses: [node1.address] }),
      rawPeer({ addresses: [node1.address] }),
    ])
    // A late signature is attributed to the signer whose peer sends it.
    await announceSignerPeer(hostile, { peer: listener, signer: grace })
    const sockets = await Promise.all(nodes.map(openSilentSocket))
    const wasReceived = (bytes: Uint8Array): boolean => listener.received.some((other) => equalBytes(other, bytes))
    const untilCommitted = (...statements: readonly Attestation[]): Promise<readonly TableRow[]> =>
      network.until(async () => {
        const rows = await readTableRows(databaseUrl)
        return statements.every(({ id }) => rows.some((row) => row.id === id)) && rows
      }, 'valid statements are committed')
    const readIds = async (table: string): Promise<readonly string[]> =>
      (await query<{ id: string }>(databaseUrl, `SELECT id FROM ${table} ORDER BY id`)).map(({ id }) => id)
    const isBannedFor = (reason: string) => (): boolean => countBannedPeers(node1, reason) === 1

    // The round already has a price, so honest nodes may find these too late to co-sign. They bring their own quorum.
    const good = attest(hostile.statement(alice), alice, bob, carol)
    const valid = attest(hostile.statement(bob), bob, alice, carol)

    await t.test(
      'invalid messages are counted by reason and not forwarded, but their valid contents are forwarded',
      async () => {
        const forged = attest(hostile.statement(carol), UNLISTED_SIGNER)
        const invalid = {
          malformed: Uint8Array.of(0xff, 0xff, 0xff),
          'proposer-signature': encodeMessage([forged]),
          'wrong-network': encodeMessage([valid], { network: 'another' }),
        }
        for (const bytes of Object.values(invalid)) await dishonest.publish(bytes)
        for (const code of Object.keys(invalid)) {
          const isCounted = (): boolean => nodes.every((node) => countValidatedMessages(node, { codes: [code] }) > 0)
          await network.until(isCounted, `a message is counted as ${code}`)
        }
        const mixed = encodeMessage([good, attest(hostile.statement(alice, { pair: 'LTC-USD' }), alice)])
        await listener.publish(mixed)
        for (let attempt = 0; attempt < 20; attempt++) await listener.publish(encodeMessage([valid], { attempt }))
        const rows = await untilCommitted(good, valid)
        for (const row of rows) assert.ok((await prove(row)).length >= 3)
        const listForwarded = () =>
          listener.receivedOn(TOPICS.prices).flatMap((bytes) => PriceMessage.decode(bytes).attestations)
        const [signature = assert.fail()] = good.signatures.values()
        const isForwarded = (): boolean =>
          listForwarded().some(({ signatures: [first] }) => first !== undefined && equalBytes(first, signature))
        await network.until(isForwarded, 'the valid statement of the mixed message is forwarded')
        assert.ok(listForwarded().every(({ pair }) => pair === 'ETH-USD'))
        for (const bytes of Object.values(invalid)) assert.ok(!wasReceived(bytes))
        const countCommits = ({ logger }: HonestNode): number =>
          logger.lines.filter(({ message: line, facts }) => line.startsWith('committed: ') && facts['id'] === valid.id)
            .length
        await network.until(() => nodes.every((node) => countCommits(node) > 0), 'every node knows the row')
        assert.ok(
          nodes.every((node) => countCommits(node) === 1),
          'a repeated statement is committed once',
        )
      },
    )

    await t.test('a signature that arrives after its row was committed is reported as late, and counted', async () => {
      await listener.publish(encodeMessage([attest(valid.statement, bob, grace)]))
      const { httpUrl = assert.fail() } = node1
      const late = await network.until(async () => {
        const explanation = (await requestWithRetry(httpUrl, `/v1/statements/${valid.id}/why`)).json() as Explanation
        return explanation.missing.find(({ signer, reason }) => signer === grace.address && reason === 'late') ?? false
      }, 'the signature was late')
      assert.match(late.sentence, /signed late: .* at \S+Z/)
      const { body } = await requestWithRetry(httpUrl, '/metrics')
      assert.match(body, new RegExp(`^gp_late_signatures_total\\{signer="${grace.address}"\\} 1$`, 'm'))
    })

    await t.test(
      'two statements for one slot are refused, recorded as evidence by every node, and excluded from all views',
      async () => {
        const contested = [attest(hostile.statement(dave), dave)]
        contested.push(attest(hostile.statement(dave, { price: SIMILAR_PRICE }), dave))
        await listener.publish(encodeMessage(contested))
        // Messages that arrive over several paths are counted once.
        const getRefusals = (): ReadonlySet<string> =>
          new Set(
            listener
              .receivedOn(TOPICS.refusals)
              .flatMap((bytes) => RefusalMessage.decode(bytes).refusals)
              .filter(({ reason }) => reason === 'slot-contested')
              .map(({ signature }) => toHex(signature)),
          )
        await network.until(() => getRefusals().size === 2 * nodes.length, 'all nodes refuse both statements')

        // Three signers are a quorum, also if they are dishonest.
        const disputed = [DEVIATING_PRICE, price('2501')].map((deviatingPrice) =>
          attest(hostile.statement(erin, { price: deviatingPrice }), erin, alice, bob),
        )
        for (const one of disputed) await listener.publish(encodeMessage([one]))
        const [first] = await network.until(async () => {
          const ids = await readIds('equivocations')
          return ids.length > 0 && ids
        }, 'an equivocation is stored')
        const inTable = await readIds('prices')
        assert.deepEqual(
          disputed.map(({ id }) => id === first || inTable.includes(id)),
          [true, true],
        )
        assert.deepEqual(
          await readIds('undisputed_prices'),
          inTable.filter((id) => !disputed.some((one) => one.id === id)),
        )
        assert.ok(contested.every(({ id }) => !inTable.includes(id)))

        const dishonestSigners = [dave, erin, alice, bob].map(({ address }) => address).toSorted()
        for (const node of nodes) {
          const evidence = await network.until(async () => {
            const proofs = await readEvidence(node)
            return proofs.length >= dishonestSigners.length && proofs
          }, `${node.name} has proof`)
          for (const proof of evidence) assert.equal(validateEquivocation(nobleSecp256k1, proof), undefined)
          assert.deepEqual(evidence.map(({ signer }) => signer).toSorted(), dishonestSigners)
          assert.equal(takeExpectedErrors(node, /^equivocation: /).length, dishonestSigners.length)
          await network.until(
            () => node.line('error', /^disputed slot: /) !== undefined,
            `${node.name} reports the disputed slot`,
          )
          takeExpectedErrors(node, /^disputed slot: /)
        }
      },
    )

    await t.test(
      "a node with different settings and a second process using a node's key are both reported",
      async () => {
        const warning = `${node4.signer} uses different network settings, which must be the same on all nodes: GP_QUIETPERIOD is 2 s there, 1 s here`
        await network.until(() => node1.logger.at('warn').includes(warning), 'other settings are reported')
        const key = await loadSigningKey({ kind: 'data-dir', directory: node4.dataDir }, new RecordingLogger())
        await listener.publish(createStatusForPeer(hostile, { peer: listener, signer: key }), TOPICS.status)
        const shared = /^another process signs with this node's key 0x\w{40}: stop one of the two/
        await network.until(() => node4.line('error', shared) ?? false, 'the node reports it')
        takeExpectedErrors(node4, shared)
        for (const node of nodes) assert.equal(node.line('error', shared), undefined)
      },
    )

    await t.test('a signer that sends invalid messages is put on probation, and is still heard', async () => {
      const countRejected = () => countValidatedMessages(node1, { codes: ['empty'] })
      // Five are enough for a ban, and also for gossipsub to stop reading from a peer. But node4's key may still claim this peer
      // too, which doubles its allowance.
      for (let attempt = 1; attempt <= 12; attempt++) {
        await listener.publish(encodeMessage([], { attempt }))
        await network.until(() => countRejected() === attempt, 'the message is rejected')
      }
      assert.equal(node1.counters.count('gp_peer_probations_total', { reason: 'lies' }), 1)
      assert.equal(countBannedPeers(node1), 0)
      assert.ok(listener.connections().some(({ remotePeer }) => node1.address.endsWith(String(remotePeer))))
    })

    await t.test('unknown peers are banned for wasted signatures, malformed requests and floods', async () => {
      const known = attest(hostile.statement(carol, { price: DEVIATING_PRICE }), carol)
      await listener.publish(encodeMessage([known]))
      await untilBanned(wasteful, isBannedFor('waste'), async () => {
        const before = countValidatedMessages(node1)
        await wasteful.publish(withUnlistedSigners([known], 15))
        await network.until(
          () => countValidatedMessages(node1) > before || wasteful.connected() === 0,
          'the message is validated',
        )
      })
      await untilBanned(malformed, isBannedFor('lies'), () =>
        Promise.all(malformed.connections().map(sendMalformedRequests)),
      )
      const memoryBefore = measureMemory()
      const unlisted = attest(hostile.statement(UNLISTED_SIGNER), UNLISTED_SIGNER)
      await untilBanned(flooding, isBannedFor('flood'), () =>
        floodUntilBanned(
          flooding,
          () => createForgedMessage(unlisted),
          () => countValidatedMessages(node1),
        ),
      )
      const grownBytes = measureMemory() - memoryBefore
      assert.ok(grownBytes < MEMORY_LIMIT_BYTES, `memory has grown by ${grownBytes} bytes`)
      for (const peer of [wasteful, malformed, flooding]) {
        await peer.reconnect().catch(() => undefined)
        await network.until(() => peer.connected() === 0, 'the banned peer is rejected')
      }
    })

    await t.test(
      "a new signer's first status arrives while an unknown peer floods a node with duplicates",
      async () => {
        const peer = await startKeylessPeer()
        const stopping = new AbortController()
        const flood = floodWithDuplicates(peer, {
          address: node4.address,
          topic: TOPICS.prices,
          signal: stopping.signal,
        })
        try {
          const isLimited = (): boolean => node4.logger.lines.some(({ facts }) => 'waitingConnections' in facts)
          await network.until(isLimited, 'the unknown peers have used up their budget')
          const newcomer = await rawPeer({ addresses: [node4.address], topics: [TOPICS.status] })
          await announceSignerPeer({ ...hostile, nodes: [node4] }, { peer: newcomer, signer: heidi })
        } finally {
          stopping.abort()
          await flood
          await peer.stop()
        }
      },
    )

    await t.test(
      "other signers' statements are still co-signed and committed, and every node stays ready",
      async () => {
        network.coinbase.setPrice(UNPRICED_PAIR, '2800')
        network.coinbase.always(responders.ok())
        const honest = attest(hostile.statement(grace, { pair: UNPRICED_PAIR, price: price('2800') }), grace)
        await listener.publish(encodeMessage([honest]))
        const rows = await untilCommitted(honest)
        await Promise.all(rows.map(prove))
        assert.ok(rows.every(({ proposer }) => proposer !== UNLISTED_SIGNER.address))
        await network.until(() => sockets.every(({ destroyed }) => destroyed), 'silent connections are closed')
        await network.until(() => nodes.every((node) => node.readiness().length === 0), 'every node is ready')
        assert.deepEqual(
          nodes.map((node) => countBannedPeers(node)),
          [3, 0, 0, 0],
          'no other peer with this address is banned',
        )
        for (const peer of [listener, dishonest]) await waitUntilConnected(hostile, peer)
      },
    )
  })
})

/** Repeats `abuse` until the peer is banned. Connections that fail for other reasons are reopened. */
async function untilBanned(peer: RawPeer, isBanned: () => boolean, abuse: () => Promise<unknown>): Promise<void> {
  for (let attempt = 0; !isBanned(); attempt++) {
    if (attempt === ATTEMPTS_LIMIT) throw new Error('the peer is not banned')
    await abuse()
    if (peer.connected() === 0 && !isBanned()) await peer.reconnect().catch(() => undefined)
  }
}
