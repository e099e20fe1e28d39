import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { VersionCheck } from '../../../../src/core/write/version-check.ts'
import { getVersionSettings } from '../../../../src/protocol/members/network-version.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { getRoundAt } from '../../../../src/protocol/statement.ts'
import { firstVersion } from '../../../helpers/agreements/members/version-chains.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { INTERVAL_MS, alice, bob, carol, dave, round, testSigner } from '../../../helpers/protocol/statements.ts'

const MEMBERS = [alice, bob, carol, dave].map((signer) => [signer, ''] as const)
const settings = createFixedSettings(getVersionSettings(firstVersion(MEMBERS, { minimum: 3 }).version))

/** Alice's check, at the start of a round. */
function createCheck(t: TestContext) {
  const clock = new ManualClock()
  clock.jumpWall(INTERVAL_MS - (clock.now().wallMs % INTERVAL_MS))
  const stopping = new AbortController()
  t.after(() => stopping.abort())
  const state = { doPeersRespond: false, releaseCount: 0 }
  const check = new VersionCheck({
    clock,
    settings,
    localSigner: alice.address,
    signal: stopping.signal,
    onChecked: () => state.releaseCount++,
    findPeer: () => undefined,
    listPeers: () => new Set(['bob', 'carol']),
    fetchVersions: async () => state.doPeersRespond,
    dial: () => undefined,
  })
  const confirm = (signers: readonly (typeof bob)[], sentAtMs = clock.now().wallMs): void => {
    for (const { address } of signers) check.confirm(address, sentAtMs)
  }
  return { check, clock, state, confirm, first: getRoundAt(clock.now().wallMs, INTERVAL_MS) }
}

describe('the check for network versions', () => {
  it('covers a round once enough other signers for a quorum have sent a status in it', (t) => {
    const { check, state, confirm, first } = createCheck(t)
    check.request(first)
    confirm([alice, bob, bob, testSigner(9)])
    assert.equal(check.covers(first), false)
    confirm([carol])
    assert.deepEqual([check.covers(first), state.releaseCount], [true, 1])
  })

  it("ignores the statuses from before the round's first row, even if they arrive later", async (t) => {
    const { check, clock, confirm, first } = createCheck(t)
    const earlyMs = clock.now().wallMs
    confirm([bob, carol])
    await clock.advance(1_000)
    check.request(first)
    confirm([bob, carol], earlyMs)
    assert.equal(check.covers(first), false)
  })

  it('lets statuses cover no other round, because a change may have been made and undone', (t) => {
    const { check, clock, confirm, first } = createCheck(t)
    const second = round(first + 1)
    check.request(first)
    clock.jumpWall(INTERVAL_MS)
    check.request(second)
    confirm([bob, carol])
    assert.deepEqual([check.covers(first), check.covers(second), check.covers(round(first + 2))], [false, true, false])
  })

  it('counts no earlier request while the clock is set back, until a new one succeeds', async (t) => {
    const { check, clock, state, first } = createCheck(t)
    const later = round(first + 1)
    state.doPeersRespond = true
    check.request(first)
    await clock.advance(1)
    assert.equal(check.covers(first), true)

    state.doPeersRespond = false
    clock.jumpWall(-3 * INTERVAL_MS)
    assert.equal(check.covers(later), false)
    check.request(later)
    await clock.advance(5_000)
    assert.equal(check.covers(later), false)

    state.doPeersRespond = true
    await clock.advance(5_000)
    assert.equal(check.covers(later), true)
  })
})

const ROW_SIGNERS = [alice, bob, carol].map(({ address }) => address)

/** Alice's check. A signer's peer id is its address, and `respond` decides the outcome of a request. */
function createRequests(t: TestContext, { minimum = 3, respond = async (_peerId: string) => true } = {}) {
  const clock = new ManualClock()
  const stopping = new AbortController()
  t.after(() => stopping.abort())
  const requested: string[] = []
  const dialed: string[] = []
  const check = new VersionCheck({
    clock,
    settings: createFixedSettings(getVersionSettings(firstVersion(MEMBERS, { minimum }).version)),
    localSigner: alice.address,
    signal: stopping.signal,
    onChecked: () => undefined,
    findPeer: (signer) => (signer === alice.address ? undefined : signer),
    listPeers: () => new Set([bob, carol, dave].map(({ address }) => address)),
    fetchVersions(peerId) {
      requested.push(peerId)
      return respond(peerId)
    },
    dial: (peerId) => void dialed.push(peerId),
  })
  return { check, clock, stopping, requested, dialed, first: getRoundAt(clock.now().wallMs, INTERVAL_MS) }
}

describe('the requests for network versions', () => {
  it("go only to the row's other signers if they respond", async (t) => {
    const { check, clock, requested, first } = createRequests(t)
    check.request(first, ROW_SIGNERS)
    await clock.advance(10_000)
    assert.deepEqual([check.covers(first), requested], [true, [bob.address, carol.address]])
  })

  it("go to the others at once if a row's signer fails, without dialing it", async (t) => {
    const { check, clock, dialed, first } = createRequests(t, { respond: async (peerId) => peerId !== bob.address })
    check.request(first, ROW_SIGNERS)
    await clock.advance(1)
    assert.equal(check.covers(first), true)
    await clock.advance(10_000)
    assert.deepEqual(dialed, [])
  })

  it("go to the others after two seconds if a row's signer hangs", async (t) => {
    const { check, clock, first } = createRequests(t, {
      respond: async (peerId) => peerId !== bob.address || new Promise<boolean>(() => undefined),
    })
    check.request(first, ROW_SIGNERS)
    await clock.advance(1)
    assert.equal(check.covers(first), false)
    await clock.advance(2_000)
    assert.equal(check.covers(first), true)
  })

  it("go to all signers if the quorum is so small that a row's signers may not know of a change", async (t) => {
    const { check, clock, requested, first } = createRequests(t, { minimum: 2 })
    check.request(first, [alice.address, bob.address])
    await clock.advance(1)
    assert.deepEqual(requested, [bob.address, carol.address, dave.address])
  })

  it('end when the node stops', async (t) => {
    const { check, clock, stopping, requested, dialed, first } = createRequests(t, { respond: async () => false })
    check.request(first, ROW_SIGNERS)
    stopping.abort()
    await clock.advance(10_000)
    assert.deepEqual([requested, dialed], [[bob.address, carol.address], []])
  })
})
