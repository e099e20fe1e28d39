import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { NodeEvent } from '../../../../src/api/node-view.ts'
import type { ApiJson } from '../../../../src/api/schemas/api-schemas.ts'
import { toSentence } from '../../../../src/lib/text.ts'
import { getNonMemberWarnings } from '../../../../src/agreements/members/network-descriptions.ts'
import { computeSettingsDigest } from '../../../../src/protocol/typed-data.ts'
import type { ReadinessProblem } from '../../../../src/node/monitoring/health/readiness.ts'
import { createSettingsByRound } from '../../../../src/protocol/trust/round-rules.ts'
import { PEER, createSeenNode } from '../../../helpers/api/test-api.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'
import { SETTINGS, LOCAL_SETTINGS } from '../../../helpers/p2p/test-notices.ts'
import { createTestView } from '../../../helpers/api/test-view.ts'
import {
  HOSTILE_NAMES,
  TEST_CHAIN,
  firstVersion,
  nextVersion,
} from '../../../helpers/agreements/members/version-chains.ts'

const CHECK_MS = 5_000
const PRICE: ReadinessProblem = { code: 'price', reason: 'no price has come' }

const createClockProblem = (reason: string): ReadinessProblem => ({ code: 'clock', reason })
const createPeersProblem = (about: number): ReadinessProblem => ({
  code: 'peers',
  about,
  reason: `connected to ${about}`,
})

function createHealthEvent(...problems: readonly ReadinessProblem[]): NodeEvent {
  const [codes, sentences] = [problems.map(({ code }) => code), problems.map(({ reason }) => toSentence(reason))]
  const ready = problems.length === 0
  return { kind: 'health', data: { ready, sentences, codes, healthy: ready, problems: [], notSigning: [] } }
}

function createView() {
  const clock = new ManualClock()
  const view = createTestView(clock)
  return { clock, view, published: view.published }
}

describe('node readiness', () => {
  it('is published at startup and whenever it changes', async () => {
    const { clock, view, published } = createView()
    view.start()
    assert.deepEqual(published, [createHealthEvent()])
    await clock.advance(10 * CHECK_MS)
    assert.equal(published.length, 1)
    view.getReadinessProblems = () => [PRICE]
    await clock.advance(CHECK_MS)
    assert.deepEqual(published[1], createHealthEvent(PRICE))
    view.getReadinessProblems = () => []
    await clock.advance(CHECK_MS)
    assert.deepEqual(published.slice(2), [createHealthEvent()])
  })

  it('is not published again when only a measured value in the same problem changes', async () => {
    const { clock, view, published } = createView()
    view.start()
    const countEventsAfter = async (...problems: readonly ReadinessProblem[]): Promise<number> => {
      view.getReadinessProblems = () => problems
      const before = published.length
      await clock.advance(CHECK_MS)
      return published.length - before
    }
    assert.equal(await countEventsAfter(createClockProblem('12.1 s behind')), 1)
    assert.equal(await countEventsAfter(createClockProblem('12.2 s behind')), 0)
    assert.equal(await countEventsAfter(createPeersProblem(1), createClockProblem('12.3 s behind')), 1)
    assert.deepEqual(published.at(-1), createHealthEvent(createPeersProblem(1), createClockProblem('12.3 s behind')))
    assert.equal(await countEventsAfter(createPeersProblem(0), createClockProblem('12.3 s behind')), 1)
    assert.equal(await countEventsAfter(createPeersProblem(0)), 1)
    assert.equal(await countEventsAfter(), 1)
  })

  it('is not affected by an overdue price, which makes the node unhealthy and is published once', async () => {
    const { clock, view, published } = createView()
    view.start()
    for (const sentence of ['Overdue in round 1.', 'Overdue in round 2.']) {
      view.otherProblems = [{ code: 'overdue', pairs: ['ETH-USD'], reason: sentence }]
      await clock.advance(CHECK_MS)
    }
    assert.equal(published.length, 2)
    const { ready, sentences, healthy } = view.describe().health
    assert.deepEqual([ready, sentences, healthy, view.getReadinessFailures()], [true, [], false, []])
    view.getReadinessProblems = () => [PRICE]
    assert.deepEqual(await view.checkHealth(), ['No price has come.', 'Overdue in round 2.'])
  })
})

describe('nodes of a network', () => {
  it('are published when they fall behind, go offline, and return', async () => {
    const { clock, view, published } = createView()
    view.start()
    const states: readonly ApiJson<'Node'>['state'][] = ['here', 'behind', 'behind', 'gone', 'here', 'gone']
    for (const state of states) {
      view.shown = () => [createSeenNode({ signer: alice.address }), createSeenNode({ state })]
      await clock.advance(CHECK_MS)
    }
    assert.deepEqual(
      published.flatMap((event) => (event.kind === 'node' ? `${event.data.signer} ${event.data.state}` : [])),
      ['behind', 'gone', 'here', 'gone'].map((state) => `${bob.address} ${state}`),
    )
  })

  it('are not published when they are new or forgotten', async () => {
    const { clock, view, published } = createView()
    view.start()
    view.shown = () => [createSeenNode({ state: 'gone' })]
    await clock.advance(CHECK_MS)
    view.shown = () => []
    await clock.advance(CHECK_MS)
    assert.equal(published.length, 1)
  })
})

describe('network view', () => {
  it('describes the network by its settings', () => {
    const { constants, ...network } = createTestView(new ManualClock()).describe()
    assert.equal(constants?.maxDeviationPercent, '1')
    assert.ok(!('network' in constants) && !('maxDeviation' in constants))
    const { pin, private: isPrivate, self, signers, version, names } = network
    assert.deepEqual(
      [pin, isPrivate, self, version, names],
      [computeSettingsDigest(SETTINGS), false, alice.address, null, {}],
    )
    assert.ok(signers?.includes(bob.address))
  })

  it('describes a private network by its newest version, with the connections that other nodes report', () => {
    const view = createTestView(new ManualClock(), { versions: () => TEST_CHAIN, isPrivate: true })
    view.shown = () => [createSeenNode({ peers: ['other'] }), createSeenNode({ peerId: 'gone', state: 'gone' })]
    const { pin, private: isPrivate, version, names, links } = view.describe()
    const newest = TEST_CHAIN.at(-1) ?? assert.fail()
    assert.deepEqual(
      [pin, isPrivate, version?.id, version?.number],
      [newest.id, true, newest.id, newest.version.number],
    )
    assert.equal(names[alice.address], HOSTILE_NAMES[alice.address])
    assert.deepEqual(links, [{ from: PEER, to: 'other' }])
  })

  it("lists the network's original pair first, whatever pairs were added later", () => {
    const first = firstVersion([[alice, '']], { pairs: ['ETH-USD'] })
    const second = nextVersion(first, { firstRound: 1, pairs: ['BTC-USD', 'ETH-EUR', 'ETH-USD'] }, [alice])
    const chain = [first, second]
    const settings = createSettingsByRound({ chain: () => chain, configured: undefined })
    const view = createTestView(new ManualClock(), { versions: () => chain, settings })
    assert.deepEqual(view.describe().constants?.pairs, ['ETH-USD', 'BTC-USD', 'ETH-EUR'])
  })

  it('tells a node that is not a member how to become one', () => {
    const { version } = firstVersion([[alice, '']])
    assert.deepEqual(getNonMemberWarnings(version, alice.address), [])
    assert.match(
      getNonMemberWarnings(version, bob.address).join(),
      /members replace .* members add 0x[\dA-Fa-f]{40}\.$/,
    )
    assert.deepEqual(getNonMemberWarnings(undefined, bob.address), [], 'the network has no versions')
  })

  it('continues after an error, and logs it', async () => {
    const { clock, view, published } = createView()
    view.start()
    view.getReadinessProblems = () => {
      throw new Error('a mistake')
    }
    await clock.advance(CHECK_MS)
    assert.equal(view.logger.at('error').length, 1)
    view.getReadinessProblems = () => [PRICE]
    await clock.advance(CHECK_MS)
    assert.equal(published.length, 2)
  })

  it('starts once, checks every two seconds, and stops', async () => {
    const { clock, view } = createView()
    view.start()
    view.start()
    await clock.advance(CHECK_MS)
    await clock.advance(CHECK_MS)
    assert.equal(view.checks, 3)
    view.stop()
    await clock.advance(10 * CHECK_MS)
    assert.deepEqual([view.checks, clock.pending], [3, 0])
  })

  it('checks only on the beat without subscribers, and tells a new subscriber only about later changes', async () => {
    const clock = new ManualClock()
    const view = createTestView(clock, { settings: { ...LOCAL_SETTINGS, intervalMs: 600_000 } })
    view.unsubscribe()
    view.start()
    await clock.advance(60_000)
    assert.equal(view.checks, 5)

    const events: NodeEvent[] = []
    view.subscribe((event) => events.push(event))
    await clock.advance(CHECK_MS)
    assert.deepEqual([view.checks, events.length], [6, 0])
    view.getReadinessProblems = () => [PRICE]
    await clock.advance(CHECK_MS)
    assert.deepEqual(events, [createHealthEvent(PRICE)])
  })

  it('publishes a burst of 100 events about unknown peers, then one per second, and never limits other events', async () => {
    const { clock, view, published } = createView()
    for (let i = 0; i < 1_000; i++) view.publish({ kind: 'peer', data: { peerId: `unknown ${i}`, up: true } })
    assert.equal(published.length, 100)
    view.publish({ kind: 'peer', data: { peerId: 'signer', up: true } })
    view.publish(createHealthEvent())
    assert.equal(published.length, 102)
    await clock.advance(3_000)
    for (let i = 0; i < 1_000; i++) view.publish({ kind: 'peer', data: { peerId: `unknown ${i}`, up: false } })
    assert.equal(published.length, 105)
  })

  it('passes events to all subscribers even if one of them throws', () => {
    const { view, published } = createView()
    view.subscribe(() => {
      throw new Error('broken')
    })
    const later: NodeEvent[] = []
    const unsubscribe = view.subscribe((event) => later.push(event))
    view.publish(createHealthEvent())
    unsubscribe()
    view.publish(createHealthEvent({ code: 'table', reason: 'the table is unavailable' }))
    assert.deepEqual([published.length, later.length, view.logger.at('error').length], [2, 1, 2])
  })
})
