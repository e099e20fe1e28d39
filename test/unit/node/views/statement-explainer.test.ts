import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type EngineEvent, Engine } from '../../../../src/core/consensus/engine.ts'
import { createEngineSettings } from '../../../../src/core/consensus/statement-state.ts'
import { Emitter } from '../../../../src/lib/emitter.ts'
import type { RowLookupResult } from '../../../../src/api/node-view.ts'
import { formatApiTime } from '../../../../src/api/formats/price-json.ts'
import type { ApiJson } from '../../../../src/api/schemas/api-schemas.ts'
import type { NodeActivity } from '../../../../src/core/events.ts'
import { LateSignatures } from '../../../../src/node/monitoring/late-signatures.ts'
import { measureGossipNode, measureStatements } from '../../../../src/node/monitoring/metrics/node-metrics.ts'
import { StatementExplainer } from '../../../../src/node/views/statement-explainer.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { ANYONE } from '../../../../src/protocol/signer-set.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { createMetrics } from '../../../../src/node/monitoring/metrics/metrics.ts'
import { createSettingsByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { attest, createSettings } from '../../../helpers/core/test-driver.ts'
import { createSignedRefusal } from '../../../helpers/core/test-engine.ts'
import { FakeNode, createCommittedRow, createIdleWriter, createSeenNode } from '../../../helpers/api/test-api.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import {
  INTERVAL_MS,
  OBSERVED_AT,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  price,
  statement,
  testSigner,
} from '../../../helpers/protocol/statements.ts'
import { HOSTILE_NAMES, TEST_CHAIN } from '../../../helpers/agreements/members/version-chains.ts'

const SETTINGS = createSettings([alice, bob, carol, dave, testSigner(5)])

function formatLateReason(at: string): string {
  return `late: it signed late: its signature arrived at ${at}, after the statement had stopped accepting signatures.`
}

/** StatementExplanations of alice's node. */
function createExplained(settings = SETTINGS, explained = statement(), byRound = createFixedSettings(settings)) {
  const clock = new ManualClock()
  const engine = new Engine(createEngineSettings(byRound))
  const { pool } = engine
  const events = new Emitter<NodeActivity>(new RecordingLogger())
  const activities: NodeActivity[] = []
  events.subscribe((activity) => activities.push(activity))
  const metrics = createMetrics({ logger: new RecordingLogger() })
  measureStatements({ events, localSigner: alice.address }, { clock, ...metrics, settings: byRound })
  const nodes = new Map<string, ApiJson<'Node'>>()
  const set = ({ address: signer }: TestSigner, overrides: Partial<ApiJson<'Node'>> = {}): void =>
    void nodes.set(signer, createSeenNode({ signer, heardAgoMs: 0, received: null, ...overrides }))
  set(dave)
  const network: { problem: string | undefined; incompatible: readonly string[] } = {
    problem: undefined,
    incompatible: [],
  }
  /** The peer ID of each signer is its address. */
  const lateSignatures = new LateSignatures({ events, pool, clock, findPeerSigner: (peerId) => peerId as Address })
  const explanations = new StatementExplainer({
    pool,
    node: {
      lateSignatures,
      writer: createIdleWriter('nobody answers there.'),
      findReachProblem: () => (network.problem === undefined ? undefined : { about: '', reason: network.problem }),
      incompatiblePeers: () => network.incompatible,
    },
    nodes: () => [...nodes.values()],
    clock,
    settings: byRound,
    localSigner: alice.address,
  })
  events.subscribe((activity) => explanations.handle(activity))
  const handle = (event: EngineEvent): void =>
    events.emit({ kind: 'engine', event, effects: engine.handle(event, clock.now()) })
  const receive = (...signers: readonly TestSigner[]): void =>
    handle({ kind: 'received', attestation: attest(explained, ...signers), reemit: false })
  const getExplanation = (row: RowLookupResult = 'no table') => explanations.explain(attest(explained, alice).id, row)
  return {
    explanations,
    clock,
    engine,
    lateSignatures,
    activities,
    metrics,
    handle,
    receive,
    getExplanation,
    set,
    network,
  }
}

const { id } = attest(statement(), alice)

describe('StatementExplainer and statement metrics', () => {
  it("shows the signers' member names in quotes after their addresses", async () => {
    const byRound = createSettingsByRound({ chain: () => TEST_CHAIN })
    const { engine, clock, metrics, receive, getExplanation } = createExplained(SETTINGS, statement(), byRound)
    const names = Object.entries(HOSTILE_NAMES)
    receive(alice)
    const { sentences, missing } = getExplanation()
    const text = [...sentences, ...missing.map(({ sentence }) => sentence)].join('\n')
    for (const [signer, name] of names) assert.ok(text.includes(`${signer} ${JSON.stringify(name)}`), name)

    const node = { engine, writer: createIdleWriter() }
    measureGossipNode(node, new FakeNode(), { clock, ...metrics, settings: byRound })
    // In the text format of Prometheus, quotes and backslashes are escaped as in JSON.
    for (const [signer, name] of names) {
      const line = `gp_signer_info{signer="${signer}",name=${JSON.stringify(name)}} 1\n`
      assert.ok((await metrics.text()).includes(line), line)
    }
  })

  it("drops an exchange's price once it is overdue, but keeps its time", async () => {
    const { engine, clock, metrics } = createExplained()
    const view = new FakeNode()
    const time = new Date(clock.now().wallMs).toISOString()
    view.described = { sources: [{ name: 'coinbase', pair: 'ETH-USD', price: '3000', time, problem: null }] }
    const settings = createSettingsByRound({ chain: () => TEST_CHAIN })
    measureGossipNode({ engine, writer: createIdleWriter() }, view, { clock, ...metrics, settings })
    const listSeries = async () => (await metrics.text()).match(/^gp_source_price\w*(?={)/gm)

    assert.deepEqual(await listSeries(), ['gp_source_price', 'gp_source_price_timestamp_seconds'])
    await clock.advance(16 * 60_000)
    assert.deepEqual(await listSeries(), ['gp_source_price_timestamp_seconds'])
  })

  it('counts received, missing and late signatures and measures the time to quorum', async () => {
    const { clock, handle, receive, metrics } = createExplained()
    receive(alice)
    await clock.advance(2_000)
    receive(alice, bob, carol)
    await clock.advance(SETTINGS.quietPeriodMs)
    handle({ kind: 'tick' })
    receive(alice, bob, carol, dave)
    receive(alice, bob, carol, dave)
    handle({ kind: 'outcome', id, outcome: { kind: 'written' } })
    const text = await metrics.text()
    assert.match(text, /^gp_quorum_seconds_sum\{pair="ETH-USD"\} 2$/m)
    assert.match(text, new RegExp(`^gp_late_signatures_total\\{signer="${dave.address}"\\} 1$`, 'm'))
    assert.match(text, new RegExp(`^gp_signatures_total\\{signer="${carol.address}"\\} 1$`, 'm'))
    assert.match(text, new RegExp(`^gp_signatures_missing_total\\{signer="${dave.address}"\\} 1$`, 'm'))
    assert.match(text, new RegExp(`^gp_signatures_missing_total\\{signer="${carol.address}"\\} 0$`, 'm'))
  })

  it('initializes the counters of all known signers, pairs and reasons to 0', async () => {
    const text = await createExplained().metrics.text()
    for (const { address } of [alice, dave]) {
      for (const name of ['gp_signatures_total', 'gp_signatures_missing_total', 'gp_late_signatures_total']) {
        assert.match(text, new RegExp(`^${name}\\{signer="${address}"\\} 0$`, 'm'))
      }
    }
    for (const sample of [
      'gp_statements_proposed_total{pair="ETH-USD"} 0',
      'gp_statements_moved_total{to="expired"} 0',
      'gp_refusals_total{code="deviation"} 0',
      'gp_rows_total{outcome="slot-taken"} 0',
      'gp_commit_conflicts_total{outcome="present"} 0',
    ]) {
      assert.ok(text.includes(`\n${sample}\n`), sample)
    }
  })

  it('explains why a statement has no quorum while it is collecting and after it has expired', async () => {
    const { clock, handle, receive, getExplanation } = createExplained()
    assert.equal(getExplanation().phase, 'unknown')
    receive(alice)
    handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer: carol, reason: 'feed-down' }) })
    const { phase, missing, wouldPass } = getExplanation()
    assert.equal(phase, 'collecting')
    const reasons = new Map(missing.map(({ signer, reason }) => [signer, reason]))
    assert.deepEqual(
      [bob, carol, dave].map(({ address }) => reasons.get(address)),
      ['never-heard', 'feed-down', 'silent'],
    )
    assert.match(wouldPass ?? '', /^2 more signatures: 3 signers can sign for another 60 s\.$/)
    await clock.advance(2 * INTERVAL_MS)
    handle({ kind: 'tick' })
    assert.equal(getExplanation().phase, 'expired')
    assert.equal(getExplanation().wouldPass, null)
    assert.equal(getExplanation().missing.length, 4)
  })

  it('returns the same explanation an hour later, regardless of later connections', async () => {
    const { clock, engine, handle, receive, getExplanation, set } = createExplained()
    receive(alice)
    handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer: carol, reason: 'outside-window' }) })
    await clock.advance(2 * INTERVAL_MS)
    handle({ kind: 'tick' })
    const then = getExplanation()
    set(bob)
    await clock.advance(3_600_000)
    handle({ kind: 'tick' })
    assert.equal(engine.pool.get(id)?.phase, undefined)
    assert.deepEqual(getExplanation(), then)
    assert.equal(then.missing.find(({ signer }) => signer === bob.address)?.reason, 'never-heard')
    const refused = then.missing.find(({ signer }) => signer === carol.address)
    assert.equal(
      refused?.sentence,
      `${carol.address} refused: it considered the statement too old or too new, according to its own clock.`,
    )
    assert.match(then.sentences.join(' '), /expired at .* without reaching a quorum/)
  })

  it('reports the remaining time for signatures, limited by the end of the collect window', () => {
    const intervalMs = 10_000
    const short = statement({ round: getRoundAt(OBSERVED_AT, intervalMs) })
    const { receive, getExplanation } = createExplained({ ...SETTINGS, intervalMs }, short)
    receive(alice)
    assert.match(getExplanation().wouldPass ?? '', / can sign for another 20 s\.$/)
  })

  it('does not call a signer silent if the proposer may have kept the statement from it', () => {
    const { receive, getExplanation } = createExplained(SETTINGS, statement({ proposer: bob.address }))
    const getReasonOfDave = () => getExplanation().missing.find(({ signer }) => signer === dave.address)?.reason
    receive(bob)
    assert.equal(getReasonOfDave(), 'maybe-not-received')
    receive(bob, alice)
    assert.equal(getReasonOfDave(), 'silent')
  })

  it('does not attribute a late signature to a signer that refused, and only forwarded it', () => {
    const { handle, receive, lateSignatures } = createExplained()
    receive(alice, bob, carol)
    handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer: dave, reason: 'deviation' }) })
    lateSignatures.recordUnverified(id, dave.address)
    assert.equal(lateSignatures.getArrivalTimes(id).size, 0)
  })

  it('includes a refusal that is received after the row is committed', () => {
    const { handle, receive, getExplanation } = createExplained()
    receive(alice, bob, carol)
    handle({ kind: 'outcome', id, outcome: { kind: 'present' } })
    const getDaveReason = () => getExplanation().missing.find(({ signer }) => signer === dave.address)?.reason
    assert.deepEqual([getExplanation().phase, getDaveReason()], ['committed', 'silent'])
    handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer: dave, reason: 'feed-down' }) })
    assert.equal(getDaveReason(), 'feed-down')
  })

  it('reports late signatures and their time before and after the row is committed', async () => {
    const { clock, handle, receive, lateSignatures, getExplanation, activities } = createExplained()
    const getMissingReasons = () =>
      getExplanation().missing.map(({ signer, reason, sentence }) => `${reason}: ${sentence.replaceAll(signer, 'it')}`)
    receive(alice, bob, carol)
    await clock.advance(SETTINGS.quietPeriodMs)
    handle({ kind: 'tick' })
    lateSignatures.recordUnverified(id, dave.address)
    assert.equal(
      getMissingReasons().filter((reason) => reason === formatLateReason('2025-01-01T00:00:30Z')).length,
      1,
      getMissingReasons().join('\n'),
    )
    await clock.advance(1_000)
    receive(alice, bob, carol, dave)
    assert.equal(activities.filter(({ kind }) => kind === 'late-signature').length, 1, 'one event per signer')
    handle({ kind: 'outcome', id, outcome: { kind: 'written' } })
    receive(testSigner(5))
    assert.deepEqual(getMissingReasons().toSorted(), [
      formatLateReason('2025-01-01T00:00:30Z'),
      formatLateReason('2025-01-01T00:00:31Z'),
    ])
  })

  it('keeps the refusal of a signer when an unverified late signature is received from it', async () => {
    const { clock, handle, receive, lateSignatures, getExplanation } = createExplained()
    const getMissingReason = (member: TestSigner) =>
      getExplanation().missing.find(({ signer }) => signer === member.address)?.reason
    receive(alice, bob, carol)
    handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer: dave, reason: 'deviation' }) })
    handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer: testSigner(5), reason: 'feed-down' }) })
    await clock.advance(SETTINGS.quietPeriodMs)
    handle({ kind: 'tick' })
    lateSignatures.recordUnverified(id, dave.address)
    assert.equal(getMissingReason(dave), 'deviation')
    handle({ kind: 'outcome', id, outcome: { kind: 'written' } })
    lateSignatures.recordUnverified(id, testSigner(5).address)
    assert.equal(getMissingReason(testSigner(5)), 'feed-down')
  })

  it('reports a missing signer as not needed if the signature set is full', () => {
    const { receive, getExplanation } = createExplained({ ...SETTINGS, maximumSigners: 3 })
    receive(alice, bob, carol)
    const bySigner = new Map(
      getExplanation().missing.map(({ signer, reason, sentence }) => [signer, `${reason}: ${sentence}`]),
    )
    assert.equal(
      bySigner.get(dave.address),
      `not-needed: ${dave.address} was not needed, because the statement already has the maximum number of signatures.`,
    )
    assert.match(bySigner.get(testSigner(5).address) ?? '', /^never-heard: /)
  })

  it('stores at most 256 late signers of a statement, and none of an unknown statement', () => {
    const { receive, lateSignatures, activities } = createExplained()
    receive(alice)
    lateSignatures.recordUnverified(id, alice.address)
    for (let number = 1; number <= 300; number++) lateSignatures.recordUnverified(id, `0x${number}`)
    lateSignatures.recordUnverified(attest(statement({ pair: 'BTC-USD' }), alice).id, dave.address)
    assert.equal(activities.filter(({ kind }) => kind === 'late-signature').length, 256)
  })

  it('reports the time of the last status of each missing signer', () => {
    const { receive, getExplanation, set } = createExplained()
    receive(alice)
    set(bob, { state: 'gone', connection: 'none', heardAgoMs: 90_000 })
    set(dave, { heardAgoMs: 9_000 })
    const bySigner = new Map(
      getExplanation().missing.map(({ signer, reason, sentence }) => [signer, `${reason}: ${sentence}`]),
    )
    assert.deepEqual(
      [bob, carol, dave].map(({ address }) => bySigner.get(address)?.replace(address, 'it')),
      [
        'not-connected: it is not connected, and has sent no status message since 2024-12-31T23:58:30Z.',
        'never-heard: it has sent no status message since this node started.',
        'silent: it is connected directly, sent its last status message at 2024-12-31T23:59:51Z, and has neither signed nor refused.',
      ],
    )
  })

  it('reports the disconnect time of a missing signer before its next status is due', () => {
    const { clock, receive, getExplanation, set } = createExplained()
    receive(alice)
    const atMs = clock.now().wallMs
    set(dave, { connection: 'none', heardAgoMs: 9_000, lostTime: formatApiTime(atMs - 2_000) })
    const { reason, sentence } = getExplanation().missing.find(({ signer }) => signer === dave.address) ?? assert.fail()
    assert.deepEqual(
      [reason, sentence.replace(dave.address, 'it')],
      ['not-connected', 'it disconnected at 2024-12-31T23:59:58Z, and has sent no status message since.'],
    )
  })

  it('reports the connection type of each missing signer', () => {
    const { receive, getExplanation, set } = createExplained()
    set(bob, { connection: 'relayed', received: [] })
    set(carol, { connection: 'none' })
    set(dave, { connection: 'indirect' })
    set(testSigner(5), { state: 'gone', connection: 'relayed' })
    receive(alice)
    const bySigner = new Map(
      getExplanation().missing.map(({ signer, reason, sentence }) => [signer, `${reason}: ${sentence}`]),
    )
    assert.deepEqual(
      [bob, carol, dave, testSigner(5)].map(({ address }) => bySigner.get(address)?.replace(address, 'it')),
      [
        'silent: it is connected through a relay, sent its last status message at 2025-01-01T00:00:00Z, had received nothing from the proposer by then, and has neither signed nor refused.',
        'not-connected: it is known but not connected: its status message arrived at 2025-01-01T00:00:00Z, but no node forwards prices between it and this node.',
        'silent: it is reached through other nodes, sent its last status message at 2025-01-01T00:00:00Z, and has neither signed nor refused.',
        'silent: it is connected through a relay, and has sent no status message since 2025-01-01T00:00:00Z.',
      ],
    )
  })

  it('reports that a quorum is out of reach as long as the statement has no quorum', async () => {
    const { clock, handle, receive, getExplanation, network } = createExplained()
    network.problem = 'this node is connected to no other'
    receive(alice)
    assert.match(getExplanation().sentences.join(' '), / 3: 0x\w+\. This node is connected to no other\. /)
    await clock.advance(2 * INTERVAL_MS)
    handle({ kind: 'tick' })
    network.problem = undefined
    assert.match(getExplanation().sentences.join(' '), / connected to no other\. /)
    const signed = createExplained()
    signed.network.problem = network.problem
    signed.receive(alice, bob, carol)
    assert.doesNotMatch(signed.getExplanation().sentences.join(' '), /connected to no other/)
  })

  it('reports incompatible peers instead of calling a missing signer disconnected', () => {
    const { receive, getExplanation, set, network } = createExplained()
    const message = 'Peer 12D3KooWOther speaks wire version 9, and this node version 1: update the older one.'
    network.incompatible = [message]
    set(bob, { state: 'gone', connection: 'none' })
    receive(alice)
    const { sentences, missing } = getExplanation()
    assert.equal(sentences.filter((other) => other === message).length, 1)
    const bySigner = new Map(missing.map((entry) => [entry.signer, entry]))
    const shown = [bob, carol].map(({ address }) => bySigner.get(address))
    assert.deepEqual(
      shown.map((entry) => entry?.reason),
      ['silent', 'never-heard'],
    )
    for (const entry of shown) assert.match(entry?.sentence ?? '', /: it may be a connected peer /)
    receive(alice, bob, carol, dave, testSigner(5))
    assert.ok(!getExplanation().sentences.includes(message), 'no signer is missing')
  })

  it('reports recently seen signers as missing in an open network', () => {
    const { receive, getExplanation, set, clock } = createExplained({ ...SETTINGS, signers: ANYONE })
    set(bob, { connection: 'none', lostTime: formatApiTime(clock.now().wallMs) })
    set(carol, { state: 'gone', heardAgoMs: 3_600_001 })
    receive(alice)
    const reasons = new Map(getExplanation().missing.map(({ signer, reason }) => [signer, reason]))
    assert.deepEqual([reasons.get(bob.address), reasons.get(dave.address)], ['not-connected', 'silent'])
    assert.equal(reasons.size, 2)
  })

  it('reports the missing signers of a committed statement', async () => {
    const { clock, handle, receive, getExplanation } = createExplained()
    receive(alice, bob, carol)
    await clock.advance(SETTINGS.quietPeriodMs)
    handle({ kind: 'tick' })
    handle({ kind: 'outcome', id, outcome: { kind: 'present' } })
    const { phase, missing, wouldPass } = getExplanation()
    assert.deepEqual([phase, missing.length, wouldPass], ['committed', 2, null])
  })

  it('reports that a statement will expire if too many signers have refused', () => {
    const { handle, receive, getExplanation } = createExplained()
    receive(alice)
    for (const signer of [bob, carol, dave]) {
      handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer, reason: 'deviation' }) })
    }
    assert.equal(
      getExplanation().wouldPass,
      '2 more signatures, but only 1 signer can still sign, so the statement will expire.',
    )
  })

  it('reports when the only missing signer has refused', () => {
    const { handle, receive, getExplanation } = createExplained(createSettings([alice, bob, carol]))
    receive(alice, bob)
    handle({ kind: 'refused', refusal: createSignedRefusal(id, { signer: carol, reason: 'deviation' }) })
    assert.equal(
      getExplanation().wouldPass,
      '1 more signature, but nobody can still sign, so the statement will expire.',
    )
  })

  it('uses the singular if only one signer can still sign', () => {
    const { receive, getExplanation } = createExplained(createSettings([alice, bob, carol]))
    receive(alice, bob)
    assert.match(getExplanation().wouldPass ?? '', /^1 more signature: 1 signer can sign for/)
  })

  it('reports that a row is waiting for the table', async () => {
    const { clock, handle, receive, getExplanation } = createExplained()
    receive(alice, bob, carol)
    assert.match(getExplanation().sentences.join(' '), / row is due in \d+ s/)
    await clock.advance(SETTINGS.quietPeriodMs)
    handle({ kind: 'tick' })
    assert.match(getExplanation().sentences.join(' '), / row is due, .*: nobody answers there\.$/)
  })

  it('includes the pair, price, proposer and signers of a statement that is not in the table', async () => {
    const { clock, handle, receive, getExplanation } = createExplained()
    assert.deepEqual([getExplanation().phase, getExplanation().statement], ['unknown', undefined])
    receive(alice, bob)
    const { pair, round, proposer } = statement()
    const signedStatement = {
      pair,
      price: '3021.455',
      round,
      observedTime: formatApiTime(OBSERVED_AT),
      source: 'coinbase',
      proposer,
    }
    const expected = { ...signedStatement, signers: [alice.address, bob.address].toSorted(), minimum: 3 }
    assert.deepEqual(getExplanation().statement, expected)
    await clock.advance(2 * INTERVAL_MS)
    handle({ kind: 'tick' })
    assert.deepEqual([getExplanation().phase, getExplanation().statement], ['expired', expected])
  })

  it("prefers the table's row to what this node knows about a statement", async () => {
    const { clock, handle, receive, getExplanation } = createExplained()
    const row = createCommittedRow()
    const { signatures } = row.attestation
    assert.deepEqual([...signatures.keys()].toSorted(), getExplanation(row).statement?.signers)
    assert.equal(getExplanation(row).statement?.minimum, undefined, 'this node has not seen it')
    receive(alice)
    await clock.advance(2 * INTERVAL_MS)
    handle({ kind: 'tick' })
    const { phase, price: stored, sentences, missing, wouldPass } = getExplanation(row)
    assert.deepEqual([phase, stored?.id, wouldPass], ['committed', id, null])
    assert.ok(!missing.some(({ signer }) => signatures.has(signer as Address)))
    assert.match(sentences.join(' '), /: 0x[^.]+\. Committed at \S+ with 3 signatures\.$/)
    assert.equal(getExplanation({ ...row, excluded: true }).phase, 'disputed')
  })

  it('reports that a committed row was deleted, or that the database is not responding', () => {
    const { handle, receive, getExplanation } = createExplained()
    assert.match(getExplanation('no row').sentences.join(' '), /The table has no row for it\.$/)
    assert.match(getExplanation('unavailable').sentences.join(' '), /cannot tell whether it was committed\.$/)
    receive(alice, bob, carol)
    handle({ kind: 'outcome', id, outcome: { kind: 'written' } })
    assert.match(getExplanation('no row').sentences.join(' '), /It was committed,.* deleted or changed\.$/)
    assert.match(getExplanation('unavailable').sentences.join(' '), /It was committed\. .*database/)
  })
})

describe('a refusal with the reason deviation, in a round without a price', () => {
  for (const [ownPrice, expected, explainsRule] of [
    ['3000', /evidence .* this high/, true],
    ['3040', /evidence .* this low/, true],
    ['3021', /at the edge/, false],
    ['2000', /deviation 51/, false],
  ] as const) {
    it(`is explained by the signer's price: ${ownPrice}`, () => {
      const { handle, receive, getExplanation } = createExplained()
      receive(alice)
      const refusal = createSignedRefusal(id, { signer: dave, reason: 'deviation', ownPrice: price(ownPrice) })
      handle({ kind: 'refused', refusal })
      const { missing, sentences } = getExplanation()
      assert.equal(missing[0]?.reason, 'deviation')
      assert.match(missing[0]?.sentence ?? '', expected)
      assert.equal(/proposals from 2 signers/.test(sentences.join(' ')), explainsRule)
    })
  }
})

/** Alice proposes with these fields, after bob, carol and dave have agreed on 3021.455. */
async function createLeftOut(fields: Parameters<typeof statement>[0]) {
  const node = createExplained(SETTINGS, statement(fields))
  const signers = [bob, carol, dave]
  for (const { address } of signers) {
    node.handle({
      kind: 'received',
      attestation: attest(statement({ proposer: address }), ...signers),
      reemit: false,
    })
  }
  await node.clock.advance(30_000)
  node.receive(alice)
  const expire = async () => {
    await node.clock.advance(2 * INTERVAL_MS)
    node.handle({ kind: 'tick' })
  }
  const countMissing = async () => {
    const samples = (await node.metrics.text()).matchAll(/^gp_signatures_missing_total\{.*\} (\d+)$/gm)
    return [...samples].reduce((sum, [, count]) => sum + Number(count), 0)
  }
  return { ...node, expire, countMissing }
}

describe('a proposal without a quorum in a round that has a price', () => {
  for (const [reason, fields, cause] of [
    ['edge', { price: price('3000') }, /left out because its price is at the edge .* This is normal/],
    ['late', { observedAt: OBSERVED_AT + 30_000 }, /left out because it was observed after .* This is normal/],
  ] as const) {
    it(`is explained as normal, and counts against no signer: ${reason}`, async () => {
      const { getExplanation, expire, countMissing } = await createLeftOut(fields)
      const pending = getExplanation()
      await expire()
      for (const story of [pending, getExplanation()]) {
        assert.deepEqual([story.leftOut, story.wouldPass], [reason, null])
        assert.match(story.sentences.join(' '), cause)
      }
      assert.equal(await countMissing(), 0)
    })
  }

  it('is late if a signer had closed the round, which blames no clock', async () => {
    const { handle, getExplanation } = await createLeftOut({})
    assert.equal(getExplanation().leftOut, undefined)
    handle({
      kind: 'refused',
      refusal: createSignedRefusal(getExplanation().id as typeof id, { signer: dave, reason: 'old-round' }),
    })
    assert.equal(getExplanation().leftOut, 'late')
    assert.doesNotMatch(JSON.stringify(getExplanation()), /clock/)
  })

  it('is not called normal if it is further from that price than the allowed deviation', async () => {
    const { getExplanation, expire, countMissing } = await createLeftOut({ price: price('1') })
    await expire()
    assert.deepEqual(
      [getExplanation().phase, getExplanation().leftOut, await countMissing()],
      ['expired', undefined, 0],
    )
  })

  it('does not count against a signer that left it out while nodes of earlier releases signed it', async () => {
    const { handle, receive, getExplanation, countMissing } = await createLeftOut({ price: price('3000') })
    const { id: edge } = getExplanation()
    const refusal = createSignedRefusal(edge as typeof id, {
      signer: dave,
      reason: 'deviation',
      ownPrice: price('3021.455'),
    })
    handle({ kind: 'refused', refusal })
    receive(alice, bob, carol, testSigner(5))
    handle({ kind: 'outcome', id: edge as typeof id, outcome: { kind: 'written' } })
    assert.match(getExplanation().missing[0]?.sentence ?? '', /observed 3021\.455 and had too little evidence/)
    assert.equal(await countMissing(), 0)
  })
})
