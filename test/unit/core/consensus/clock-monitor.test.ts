import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClockMonitor } from '../../../../src/core/consensus/clock-monitor.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { ANYONE, createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { STATUS_INTERVAL_MS } from '../../../../src/protocol/status.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { signStatus } from '../../../helpers/p2p/test-notices.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { OBSERVED_AT, type TestSigner, testSigners } from '../../../helpers/protocol/statements.ts'
import { NO_CLOCK_REQUESTS } from '../../../helpers/no-guards.ts'

const [localSigner, ...others] = testSigners(10) as [TestSigner, ...TestSigner[]]
const LIFETIME_MS = 45_000
const DAY_MS = 86_400_000

interface Options {
  /** The number of allowed signers, this node included. */
  readonly signers?: number
  readonly minimumSigners?: number
  readonly open?: boolean
}

/** The clock offset of a node that receives statuses of other signers. */
function createOffset({ signers = 5, minimumSigners = 3, open = false }: Options = {}) {
  const clock = new ManualClock()
  const entries = [localSigner, ...others].slice(0, signers).map(({ address }) => {
    return { address, fromRound: undefined, toRound: undefined }
  })
  const offset = new ClockMonitor(
    { clock, counters: new RecordingCounters(), logger: new RecordingLogger() },
    {
      localSigner: localSigner.address,
      settings: createFixedSettings({ ...SETTINGS, minimumSigners, signers: open ? ANYONE : createSignerSet(entries) }),
      ...NO_CLOCK_REQUESTS,
      lifetimeMs: () => LIFETIME_MS,
    },
  )
  /** Receives a status whose signer's clock is ahead of this node's by `networkAheadMs`. */
  const receiveFrom = (signer: TestSigner | undefined, aheadMs: number, sequence?: number): boolean => {
    assert.ok(signer)
    const now = clock.now()
    const sentAt = now.wallMs + aheadMs
    return offset.recordStatus(signStatus(signer, { sentAt, sequence: sequence ?? sentAt }), now)
  }
  /** Receives one status of each other signer, in order. */
  const receive = (...aheadMs: readonly number[]): void =>
    aheadMs.forEach((ms, index) => void receiveFrom(others[index], ms))
  /** Receives the same clock readings in three status intervals. */
  const receiveSteadily = async (...aheadMs: readonly number[]): Promise<void> => {
    for (let interval = 0; interval < 3; interval++) {
      await clock.advance(STATUS_INTERVAL_MS)
      receive(...aheadMs)
    }
  }
  return { offset, clock, receiveFrom, receive, receiveSteadily }
}

describe('the offset of the local clock', () => {
  it("is how far the clock is ahead of the median of the other signers' clocks", async () => {
    const { offset, receiveSteadily } = createOffset()
    await receiveSteadily(-3_200, -3_100, -9_000)
    assert.deepEqual(offset.getOffset(), { ms: 3_200, signers: 3 })
  })

  it('is negative for a clock that is behind', () => {
    const { offset, receive } = createOffset()
    receive(75_000, 75_000, 75_000, 75_000)
    assert.deepEqual(offset.getOffset(), { ms: -75_000, signers: 4 })
  })

  it('is unknown until statuses have arrived from the minimum number of other signers', () => {
    const { offset, receiveFrom, receive } = createOffset()
    receiveFrom(localSigner, 0)
    receive(5_000, 5_000)
    assert.equal(offset.getOffset(), undefined)
    receiveFrom(others[2], 5_000)
    assert.equal(offset.getOffset()?.ms, -5_000)
  })

  it('requires statuses from all other signers if there are fewer than the minimum, and from at least two', () => {
    const three = createOffset({ signers: 3 })
    three.receive(5_000)
    assert.equal(three.offset.getOffset(), undefined)
    three.receive(5_000, 5_000)
    assert.equal(three.offset.getOffset()?.ms, -5_000)

    const two = createOffset({ signers: 2, minimumSigners: 2 })
    two.receive(5_000)
    assert.equal(two.offset.getOffset(), undefined)
  })

  it('is measured against far-off clocks when too few for a quorum are close to the local clock', () => {
    for (const [minimumSigners, ...near] of [[3, 0], [1]] as const) {
      const { offset, receive } = createOffset({ minimumSigners })
      receive(...near, DAY_MS, DAY_MS, DAY_MS)
      assert.equal(offset.getOffset()?.ms, -DAY_MS)
    }
  })

  it('is unknown in an open network, where anybody can create signers', () => {
    const { offset, receive } = createOffset({ open: true })
    receive(5_000, 5_000, 5_000, 5_000)
    assert.equal(offset.getOffset(), undefined)
  })

  it('is 0 unless more than half of the other signers disagree with the local clock', () => {
    const two = createOffset({ signers: 3 })
    two.receive(3_000, 0)
    assert.equal(two.offset.getOffset()?.ms, 0)
    const four = createOffset()
    four.receive(3_000, 3_000, 0, 0)
    assert.equal(four.offset.getOffset()?.ms, 0)
    four.receiveFrom(others[2], 3_000, OBSERVED_AT + DAY_MS)
    assert.equal(four.offset.getOffset()?.ms, -3_000)
  })

  it('changes immediately when the wall clock is set, because samples use the monotonic clock', () => {
    const { offset, clock, receive } = createOffset()
    receive(0, 0, 0)
    clock.jumpWall(3_600_000)
    assert.equal(offset.getOffset()?.ms, 3_600_000)
    clock.jumpWall(-3_600_000)
    assert.equal(offset.getOffset()?.ms, 0)
  })

  it('stays constant over time, and is unknown once all statuses have expired', async () => {
    const { offset, clock, receive } = createOffset()
    receive(2_000, 2_000, 2_000)
    await clock.advance(LIFETIME_MS)
    assert.equal(offset.getOffset()?.ms, -2_000)
    await clock.advance(1)
    assert.equal(offset.getOffset(), undefined)
  })

  it("orders statuses by sequence number, even when the signers' clocks were set back", async () => {
    const { offset, clock, receiveFrom, receive } = createOffset()
    receive(0, 0, 0)
    for (let interval = 1; interval <= 3; interval++) {
      await clock.advance(STATUS_INTERVAL_MS)
      assert.equal(receiveFrom(others[0], -60_000, OBSERVED_AT + interval), true)
      assert.equal(receiveFrom(others[1], -60_000, OBSERVED_AT + interval), true)
      receiveFrom(others[2], 0)
    }
    assert.equal(offset.getOffset()?.ms, 60_000)
  })
})

describe('replayed old statuses', () => {
  it('are ignored when their signers have sent newer ones, even after those have expired', async () => {
    const { offset, clock, receive, receiveFrom } = createOffset()
    const recordedAt = clock.now().wallMs
    await clock.advance(20_000)
    receive(0, 0, 0)
    for (const signer of others.slice(0, 3)) assert.equal(receiveFrom(signer, -20_000, recordedAt), false)
    assert.equal(offset.getOffset()?.ms, 0)
    await clock.advance(LIFETIME_MS + 1)
    for (const signer of others.slice(0, 3)) receiveFrom(signer, -20_000, recordedAt)
    assert.equal(offset.getOffset(), undefined)
  })

  it('count only once, so that a delay is not mistaken for an offset', async () => {
    const { offset, clock, receive, receiveFrom } = createOffset()
    const sentAt = clock.now().wallMs
    receive(0, 0, 0)
    await clock.advance(20_000)
    for (const signer of others.slice(0, 3)) assert.equal(receiveFrom(signer, -20_000, sentAt), false)
    assert.equal(offset.getOffset()?.ms, 0)
  })

  it('have no effect while enough signers for a quorum report the current time', () => {
    const { offset, receiveFrom, receive } = createOffset({ signers: 10 })
    for (const signer of others.slice(3)) receiveFrom(signer, -DAY_MS)
    receive(40, 40, 40)
    assert.deepEqual(offset.getOffset(), { ms: -40, signers: 3 })
    const few = createOffset({ signers: 10 })
    for (const signer of others.slice(2)) few.receiveFrom(signer, -DAY_MS)
    few.receive(40, 40)
    assert.equal(few.offset.getOffset(), undefined)
  })

  it('from more than half of the other signers count only until current statuses arrive', () => {
    const { offset, receive } = createOffset()
    receive(-DAY_MS, -DAY_MS, -DAY_MS)
    assert.equal(offset.getOffset()?.ms, DAY_MS)
    receive(0, 0)
    assert.equal(offset.getOffset(), undefined)
    receive(0, 0, 0)
    assert.equal(offset.getOffset()?.ms, 0)
  })
})

describe('the time of a quorum', () => {
  it('is the local time, even if one signer is far behind and the others are slightly off', () => {
    const { offset, clock, receive } = createOffset()
    receive(-DAY_MS, -2_000, 2_000)
    assert.equal(offset.getQuorumNowMs(), clock.now().wallMs)
  })

  it('is earlier if the local clock is ahead, even if one signer confirms it and the others have gone offline', async () => {
    const { offset, clock, receive } = createOffset()
    receive(0)
    assert.equal(offset.getQuorumNowMs(), undefined)
    receive(0, -DAY_MS)
    await clock.advance(2 * LIFETIME_MS)
    assert.equal(offset.getQuorumNowMs(), clock.now().wallMs - DAY_MS + 10_000)
  })

  it('is earlier if fewer signers than a quorum have shown that the local clock is ahead', () => {
    const { offset, clock, receive } = createOffset({ signers: 4, minimumSigners: 4 })
    receive(-DAY_MS, -DAY_MS)
    assert.equal(offset.getOffset()?.ms, DAY_MS)
    assert.equal(offset.getQuorumNowMs(), clock.now().wallMs - DAY_MS + 10_000)
  })
})
