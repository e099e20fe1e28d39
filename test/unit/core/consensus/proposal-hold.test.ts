import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClockMonitor } from '../../../../src/core/consensus/clock-monitor.ts'
import { ProposalHold } from '../../../../src/core/consensus/proposal-hold.ts'
import type { Address } from '../../../../src/protocol/address.ts'
import { type NetworkSettings, createFixedSettings } from '../../../../src/protocol/network.ts'
import { type PriceStatement, getRoundAt } from '../../../../src/protocol/statement.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { alice, bob, carol, dave, statement, testSigner } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { NO_CLOCK_REQUESTS } from '../../../helpers/no-guards.ts'

const SAMPLE_LIFETIME_MS = 45_000

/** Alice has no peers, and a round has just begun. */
function createHold(overrides: Partial<NetworkSettings> = {}, signers = [alice, bob, carol, dave]) {
  const clock = new ManualClock({ wallMs: Date.UTC(2025, 0, 1) })
  const settings = createFixedSettings({
    ...createSettings(signers),
    intervalMs: 600_000,
    minimumSigners: 3,
    ...overrides,
  })
  const localSigner = alice.address
  const clockMonitor = new ClockMonitor(
    { clock, counters: new RecordingCounters(), logger: new RecordingLogger() },
    { localSigner, settings, ...NO_CLOCK_REQUESTS, lifetimeMs: () => SAMPLE_LIFETIME_MS },
  )
  const state = { peers: 0, onlineKeys: [] as Address[], proposals: [] as PriceStatement[], needsFirstSync: false }
  const hold = new ProposalHold({
    clock,
    settings,
    localSigner,
    clockMonitor,
    countPeers: () => state.peers,
    listOnlineKeys: () => state.onlineKeys,
    listProposals: () => state.proposals,
    needsFirstSync: () => state.needsFirstSync,
  })

  const check = () => hold.check(getRoundAt(clock.now().wallMs, settings.intervalMs))
  async function checkAfter(ms: number) {
    await clock.advance(ms)
    return check()
  }
  function compareClocks(aheadMs: number, others = [bob, carol, dave]): void {
    const response = { reportedMs: clock.now().wallMs - aheadMs, requestedAt: clock.now() }
    for (const { address } of others) clockMonitor.recordResponse(address, response)
  }
  return { clock, state, check, checkAfter, compareClocks }
}

describe('a hold for peers', () => {
  it('ends with enough peers, even if no status has arrived', () => {
    const { state, check } = createHold()
    state.peers = 1
    assert.equal(check(), 'peers')
    state.peers = 2
    assert.equal(check(), undefined)
  })

  it('ends if one peer forwards the statuses of enough other signers', () => {
    const { state, check } = createHold({}, [alice, bob, carol])
    state.onlineKeys = [bob.address, carol.address]
    assert.equal(check(), 'peers')
    state.peers = 1
    assert.equal(check(), undefined)
    state.onlineKeys = [alice.address, bob.address, dave.address]
    assert.equal(check(), 'peers')
  })

  it('also applies in an open network', () => {
    assert.equal(createHold({}, []).check(), 'peers')
  })

  it('lasts until a signer with a new history has synced', () => {
    const { state, check } = createHold()
    Object.assign(state, { peers: 3, needsFirstSync: true })
    assert.equal(check(), 'peers')
  })

  it('lasts up to 10 s after that sync, so that a wrong clock is noticed first', async () => {
    const { state, check, checkAfter } = createHold()
    Object.assign(state, { peers: 3, needsFirstSync: true })
    check()
    state.needsFirstSync = false
    assert.deepEqual([await checkAfter(9_999), await checkAfter(1)], ['peers', undefined])
  })

  it('ends with that sync if the clock is confirmed', () => {
    const { state, check, compareClocks } = createHold()
    Object.assign(state, { peers: 3, needsFirstSync: true })
    compareClocks(0)
    assert.equal(check(), 'peers')
    state.needsFirstSync = false
    assert.equal(check(), undefined)
  })

  it('ends with a proposal from the last 60 s', () => {
    const { clock, state, check } = createHold()
    state.proposals = [statement({ observedAt: clock.now().wallMs - 60_001 })]
    assert.equal(check(), 'peers')
    state.proposals = [statement({ observedAt: clock.now().wallMs - 60_000 })]
    assert.equal(check(), undefined)
  })

  it("ends in the round's last minute, and can begin again in the next round", async () => {
    const { checkAfter } = createHold()
    assert.deepEqual(
      [await checkAfter(539_999), await checkAfter(1), await checkAfter(60_000)],
      ['peers', undefined, 'peers'],
    )
  })

  it('lasts at most 540 s in a long round', async () => {
    const { check, checkAfter } = createHold({ intervalMs: 3_600_000 })
    assert.deepEqual([check(), await checkAfter(539_999), await checkAfter(1)], ['peers', 'peers', undefined])
  })
})

describe('a hold for the clock', () => {
  for (const aheadMs of [120_000, -120_000]) {
    it(`outlasts expired samples and the last minute, until a comparison succeeds (offset ${aheadMs} ms)`, async () => {
      const { state, check, checkAfter, compareClocks } = createHold()
      state.peers = 3
      compareClocks(aheadMs)
      assert.deepEqual([check(), await checkAfter(100_000), await checkAfter(490_000)], ['clock', 'clock', 'clock'])
      compareClocks(0)
      assert.equal(check(), undefined)
    })
  }

  it("doesn't end because the sample of one disagreeing signer expires", async () => {
    const { clock, state, check, checkAfter, compareClocks } = createHold()
    state.peers = 3
    compareClocks(120_000, [bob])
    await clock.advance(SAMPLE_LIFETIME_MS)
    compareClocks(120_000, [carol])
    compareClocks(0, [dave])
    assert.deepEqual([check(), await checkAfter(1)], ['clock', 'clock'])
  })

  it('ends with its round', async () => {
    const { state, check, checkAfter, compareClocks } = createHold()
    state.peers = 3
    compareClocks(120_000)
    assert.deepEqual([check(), await checkAfter(600_000)], ['clock', undefined])
  })
})

describe('nothing is held', () => {
  const cases = {
    'if the quorum is half of the signers': () => createHold({ minimumSigners: 2 }),
    'if a dishonest signer could complete a second quorum': () =>
      createHold({}, [alice, bob, carol, dave, testSigner(5)]),
    'in rounds of 60 s': () => createHold({ intervalMs: 60_000 }),
    'by an observer': () => createHold({}, [bob, carol, dave]),
  }
  for (const [name, create] of Object.entries(cases)) {
    it(name, () => {
      const { check, compareClocks } = create()
      compareClocks(120_000)
      assert.equal(check(), undefined)
    })
  }

  it('by a single node', () => {
    assert.equal(createHold({ minimumSigners: 1 }, [alice]).check(), undefined)
  })
})
