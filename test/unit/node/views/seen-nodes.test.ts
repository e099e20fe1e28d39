import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { formatApiTime } from '../../../../src/api/formats/price-json.ts'
import type { ApiJson } from '../../../../src/api/schemas/api-schemas.ts'
import { SeenNodes } from '../../../../src/node/views/seen-nodes.ts'
import { NodeDirectory } from '../../../../src/p2p/notices/node-directory.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { type NodeReport, STATUS_INTERVAL_MS } from '../../../../src/protocol/status.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { LOCAL_SETTINGS, SETTINGS, signStatus } from '../../../helpers/p2p/test-notices.ts'
import { FIRST_REPORT, report } from '../../../helpers/p2p/signed-notices.ts'
import { INTERVAL_MS, OBSERVED_AT, alice, bob, carol, dave, testSigners } from '../../../helpers/protocol/statements.ts'
import { createTestView } from '../../../helpers/api/test-view.ts'

/** The view of alice's node, with helpers that receive statuses of other nodes. */
function createSeen(timing = SETTINGS) {
  const clock = new ManualClock()
  const directory = new NodeDirectory({ clock }, { open: false })
  const own = { report: FIRST_REPORT }
  const connections = new Map<string, 'direct' | 'relayed'>()
  const settings = { ...LOCAL_SETTINGS }
  const nodes = new SeenNodes({
    settings,
    directory,
    peerList: { connections: () => connections },
    clock,
    localSigner: alice.address,
    getTiming: () => timing,
    getLocalNode() {
      const { monoMs, wallMs } = clock.now()
      const status = { peerId: 'own', agent: 'x', sentAt: wallMs, ...own }
      return { signer: alice.address, listed: true, receivedAtMs: monoMs, status }
    },
  })
  const view = createTestView(clock)
  view.shown = () => nodes.listRecent()
  const receive = (signer = bob, nodeReport: NodeReport = FIRST_REPORT, listed = true): ApiJson<'Node'> | undefined => {
    const { wallMs } = clock.now()
    const signed = signStatus(signer, { report: nodeReport, sentAt: wallMs, sequence: wallMs, peerId: signer.address })
    directory.add(signed, { listed })
    nodes.record(signed, { listed })
    return nodes.describe(signed, { listed })
  }
  const findNode = ({ address } = bob): ApiJson<'Node'> | undefined =>
    nodes.listRecent().find(({ signer }) => signer === address)
  const getState = (signer = bob): string | undefined => findNode(signer)?.state
  return { clock, directory, connections, nodes, view, receive, findNode, getState, own, settings }
}

/** How often the view checks what changes without an event. */
const CHECK_MS = 5_000

describe('SeenNodes', () => {
  it('shows a removed member as an observer while it is online, and never as offline', async () => {
    const { clock, settings, receive, findNode, getState } = createSeen()
    const toRound = getRoundAt(clock.now().wallMs, INTERVAL_MS)
    settings.signers = createSignerSet([
      { address: bob.address, fromRound: undefined, toRound },
      { address: carol.address, fromRound: undefined, toRound: undefined },
    ])
    receive(carol)
    assert.equal(receive(bob)?.listed, true)
    await clock.advance(INTERVAL_MS)
    assert.deepEqual([getState(bob), getState(carol)], [undefined, 'gone'])
    assert.deepEqual([receive(bob)?.listed, findNode(bob)?.listed, getState(bob)], [false, false, 'here'])
  })

  it('marks a node as behind after a missed status, then as offline, and deletes it after a day', async () => {
    const { clock, nodes, receive, findNode, getState } = createSeen()
    assert.equal(findNode(), undefined)
    receive()
    assert.equal(getState(), 'here')
    await clock.advance(1.5 * STATUS_INTERVAL_MS + 1)
    assert.equal(getState(), 'behind')
    assert.match(findNode()?.behindBecause ?? '', / status .* 23 s ago, .* 15 s\.$/)
    await clock.advance(1.5 * STATUS_INTERVAL_MS)
    assert.equal(getState(), 'gone')
    await clock.advance(24 * 3_600_000)
    assert.equal(getState(), undefined)
    const remembered = nodes.listAll().find(({ signer }) => signer === bob.address)
    assert.equal(remembered?.heardAgoMs, 24 * 3_600_000 + 3 * STATUS_INTERVAL_MS + 1)
  })

  it('keeps a node online when more nodes are seen than can be stored', async () => {
    const { clock, directory, receive, findNode } = createSeen()
    receive(bob)
    await clock.advance(1_000)
    for (const signer of testSigners(264).slice(4)) receive(signer)
    assert.ok(directory.getNodes().some(({ signer }) => signer === bob.address))
    assert.deepEqual([findNode(bob)?.state, findNode(bob)?.heardAgoMs], ['here', 1_000])
  })

  it('marks a node as lost on disconnect until a status is received or it reconnects', async () => {
    const { clock, nodes, receive, findNode } = createSeen()
    const getLostTime = () => findNode()?.lostTime
    nodes.recordConnection(bob.address, true)
    receive()
    assert.equal(getLostTime(), null)
    await clock.advance(1_000)
    nodes.recordConnection(bob.address, false)
    assert.equal(getLostTime(), formatApiTime(clock.now().wallMs))
    await clock.advance(STATUS_INTERVAL_MS)
    receive()
    assert.equal(getLostTime(), null)
    nodes.recordConnection(bob.address, false)
    nodes.recordConnection(bob.address, true)
    assert.equal(getLostTime(), null)
  })

  it('marks a node as offline when its connection has ended and its next status is overdue', async () => {
    const { clock, nodes, receive, getState } = createSeen()
    receive()
    await clock.advance(1_000)
    nodes.recordConnection(bob.address, false)
    assert.equal(getState(), 'here', 'it may still be connected to others')
    await clock.advance(1.5 * STATUS_INTERVAL_MS)
    assert.equal(getState(), 'gone')
    receive()
    assert.equal(getState(), 'here')
  })

  it('keeps the disconnect time of a node when many unknown peers connect and disconnect', () => {
    const { clock, nodes, receive, findNode } = createSeen()
    receive()
    nodes.recordConnection(bob.address, false)
    for (let index = 0; index < 1_000; index++) {
      nodes.recordConnection(`unknown${index}`, true)
      nodes.recordConnection(`unknown${index}`, false)
    }
    assert.equal(findNode()?.lostTime, formatApiTime(clock.now().wallMs))
  })

  it('lists this node first and only once', () => {
    const { nodes, receive } = createSeen()
    assert.equal(receive(alice), undefined)
    receive(bob)
    assert.deepEqual(
      nodes.listRecent().map(({ signer }) => signer),
      [alice.address, bob.address],
    )
  })

  it('publishes one event when a node is behind, when it is offline and when the readiness changes', async () => {
    const { clock, view, receive } = createSeen()
    receive()
    view.start()
    await clock.advance(1.5 * STATUS_INTERVAL_MS + 4_000)
    await clock.advance(1.5 * STATUS_INTERVAL_MS + 4_000)
    view.getReadinessProblems = () => [{ code: 'price', reason: 'no price was received' }]
    await clock.advance(6_000)
    view.stop()
    const states = view.published.map((event) => (event.kind === 'node' ? event.data.state : event.kind))
    assert.deepEqual(states, ['health', 'behind', 'gone', 'health'])
    await clock.advance(60_000)
    assert.equal(view.published.length, 4)
  })
})

/** A report whose newest row was observed the given number of rounds before {@link OBSERVED_AT}. */
const createReport = (rounds: number): NodeReport => report({ lastCommittedAtMs: OBSERVED_AT - rounds * INTERVAL_MS })

/** Why a node without any row is behind two nodes that have the newest row. */
function getBehindReasonAfter(uptimeMs: number): string | null | undefined {
  const { receive, findNode } = createSeen()
  for (const signer of [carol, dave]) receive(signer, createReport(0))
  receive(bob, { ...FIRST_REPORT, uptimeMs })
  return findNode()?.behindBecause
}

describe('SeenNodes: state of a node', () => {
  it('contains all values of the status report', () => {
    const { receive, findNode } = createSeen()
    const expected = report()
    receive(bob, expected)
    const { uptimeMs, peers, clockOffsetMs, received, outbox, lastCommittedTime, historyRoot } =
      findNode() ?? assert.fail()
    const lastCommittedAtMs = Date.parse(lastCommittedTime ?? '')
    assert.deepEqual({ uptimeMs, peers, clockOffsetMs, received, outbox, lastCommittedAtMs, historyRoot }, expected)
  })

  it('has a direct, relayed, indirect or no connection', () => {
    const { connections, receive, findNode, nodes } = createSeen()
    connections.set(bob.address, 'direct').set(carol.address, 'relayed').set('bootstrap', 'direct')
    receive(bob)
    receive(carol)
    assert.equal(receive(dave, report({ peers: ['bootstrap'] }))?.connection, 'none')
    assert.deepEqual([findNode(bob)?.connection, findNode(carol)?.connection], ['direct', 'relayed'])
    assert.equal(nodes.listRecent()[0]?.connection, null, 'this node itself')
    const { connections: others, receive: receiveAgain, findNode: shownAnew } = createSeen()
    others.set(bob.address, 'direct')
    receiveAgain(bob, report({ peers: [carol.address] }))
    receiveAgain(carol)
    receiveAgain(dave, report({ peers: [carol.address] }))
    assert.deepEqual([shownAnew(carol)?.connection, shownAnew(dave)?.connection], ['indirect', 'indirect'])
  })

  it('is behind if its newest row is more than one round older than the newest row that half of the other nodes have', () => {
    const { receive, findNode, getState } = createSeen()
    receive(carol, createReport(0))
    receive(dave, createReport(0))
    assert.equal(receive(bob, createReport(1))?.state, 'here', 'nodes receive rows at different times')
    const late = createSeen()
    late.receive(carol, createReport(0))
    late.receive(dave, createReport(0))
    const received = late.receive(bob, createReport(2))
    assert.equal(received?.state, 'behind')
    assert.match(received.behindBecause ?? '', / 2 /)
    assert.deepEqual(late.findNode(), received)
    assert.deepEqual([getState(carol), findNode(carol)?.behindBecause], ['here', null])
  })

  it('is not behind when rounds are so short that the status interval explains the missing rows', () => {
    // A round, three quiet periods and one and a half intervals of statuses: 29 s.
    const states = [5, 6].map((rounds) => {
      const { receive } = createSeen({ ...SETTINGS, intervalMs: 5_000, quietPeriodMs: 500 })
      for (const signer of [carol, dave]) receive(signer, createReport(0))
      return receive(bob, report({ lastCommittedAtMs: OBSERVED_AT - rounds * 5_000 }))?.state
    })
    assert.deepEqual(states, ['here', 'behind'])
  })

  it('does not mark other nodes as behind because of rows that are rare, in the future or from unlisted signers', () => {
    const { receive, getState } = createSeen()
    for (const signer of [bob, carol]) receive(signer, createReport(9))
    receive(dave, createReport(0))
    assert.deepEqual([bob, carol, dave].map(getState), ['here', 'here', 'here'])
    const futureRows = createSeen()
    futureRows.receive(bob, createReport(9))
    for (const signer of [carol, dave]) futureRows.receive(signer, createReport(-2))
    assert.equal(futureRows.getState(bob), 'here')
    const unlisted = createSeen()
    unlisted.receive(bob, createReport(9))
    for (const signer of [carol, dave]) unlisted.receive(signer, createReport(0), false)
    assert.equal(unlisted.getState(bob), 'here', 'anyone can create keys')
    const withoutRows = createSeen()
    const longRunning = { ...FIRST_REPORT, uptimeMs: 9 * INTERVAL_MS }
    for (const signer of [bob, carol]) withoutRows.receive(signer, longRunning)
    withoutRows.receive(dave, createReport(0))
    assert.deepEqual([bob, carol].map(withoutRows.getState), ['here', 'here'], 'only one node reports a row')
  })

  it("is evaluated with this node's round length, not the reported one", () => {
    const { clock, directory, receive, findNode } = createSeen()
    receive(carol, createReport(0))
    receive(dave, createReport(0))
    const constants = { ...SETTINGS, intervalMs: 1, quietPeriodMs: 1 }
    const { wallMs } = clock.now()
    directory.add(signStatus(bob, { report: createReport(1), constants, sentAt: wallMs }), { listed: true })
    assert.equal(findNode(bob)?.state, 'here')
  })

  it('is behind without any rows only if other nodes have committed rows long after it started', () => {
    assert.equal(getBehindReasonAfter(60_000), null)
    assert.match(getBehindReasonAfter(2 * INTERVAL_MS + 1) ?? '', / 3 /)
  })
})

describe('SeenNodes of a node that publishes no status', () => {
  it('lists only the other nodes and detects which one is behind, without a signer set', () => {
    const clock = new ManualClock()
    const directory = new NodeDirectory({ clock }, { open: false })
    const nodes = new SeenNodes({
      directory,
      peerList: { connections: () => new Map() },
      clock,
      settings: LOCAL_SETTINGS,
    })
    const rounds = [0, 0, 3]
    for (const [index, signer] of [bob, carol, dave].entries()) {
      const signed = signStatus(signer, { report: createReport(rounds[index] ?? 0), peerId: signer.address })
      directory.add(signed, { listed: false })
    }
    const states = new Map(nodes.listRecent().map(({ signer, state }) => [signer, state]))
    assert.deepEqual(
      [bob, carol, dave].map(({ address }) => states.get(address)),
      ['here', 'here', 'behind'],
    )
    assert.equal(states.size, 3)
  })
})

describe('SeenNodes: this node', () => {
  it('publishes an event when its table is behind and another when it has caught up', async () => {
    const { clock, own, receive, nodes, view } = createSeen()
    own.report = createReport(0)
    for (const signer of [bob, carol, dave]) receive(signer, createReport(0))
    view.start()
    own.report = createReport(3)
    await clock.advance(CHECK_MS)
    const [self] = nodes.listRecent()
    assert.deepEqual([self?.signer, self?.state], [alice.address, 'behind'])
    assert.match(self?.behindBecause ?? '', / 3 /)
    own.report = createReport(0)
    await clock.advance(CHECK_MS)
    view.stop()
    const states = view.published.flatMap((event) => (event.kind === 'node' ? event.data.state : []))
    assert.deepEqual(states, ['behind', 'here'])
  })
})
