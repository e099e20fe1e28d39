import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClockMonitor } from '../../../../src/core/consensus/clock-monitor.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { STATUS_INTERVAL_MS } from '../../../../src/protocol/status.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { signStatus } from '../../../helpers/p2p/test-notices.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { alice, bob, carol, dave } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'

/** @param reportedBehindMs - how far behind the time is that the other signers report on request. Undefined if they report none */
function createMonitor(reportedBehindMs: number | undefined) {
  const clock = new ManualClock()
  const askedPeers: string[] = []
  const monitor = new ClockMonitor(
    { clock, counters: new RecordingCounters(), logger: new RecordingLogger() },
    {
      localSigner: alice.address,
      settings: createFixedSettings(SETTINGS),
      lifetimeMs: () => 3 * STATUS_INTERVAL_MS,
      async readClock(peerId) {
        askedPeers.push(peerId)
        return reportedBehindMs === undefined ? undefined : clock.now().wallMs - reportedBehindMs
      },
    },
  )

  function receiveStatuses(ageMs: number): void {
    const sentAt = clock.now().wallMs - ageMs
    for (const signer of [bob, carol, dave])
      monitor.update(signStatus(signer, { sentAt, sequence: sentAt }), clock.now())
  }

  async function receiveSteadily(ageMs: number): Promise<void> {
    for (let interval = 0; interval < 3; interval++) {
      await clock.advance(STATUS_INTERVAL_MS)
      receiveStatuses(ageMs)
      await clock.settle()
    }
  }
  return { monitor, clock, askedPeers, receiveStatuses, receiveSteadily }
}

describe('statuses that seem late', () => {
  it("don't make the clock look ahead if their authors report the right time", async () => {
    for (const delayMs of [1_000, 20_000, 3_600_000]) {
      const { monitor, receiveSteadily } = createMonitor(0)
      await receiveSteadily(delayMs)
      assert.deepEqual([monitor.getOffset()?.ms, monitor.getProblem()], [0, undefined])
    }
  })

  it('show that the clock is ahead if their authors confirm it, or report no time', async () => {
    for (const reportedBehindMs of [20_000, undefined]) {
      const { monitor, receiveSteadily } = createMonitor(reportedBehindMs)
      await receiveSteadily(20_000)
      assert.equal(monitor.getOffset()?.ms, 20_000)
      assert.notEqual(monitor.getProblem(), undefined)
    }
  })

  it('cause one request per signer, however many arrive together', async () => {
    const { clock, askedPeers, receiveStatuses } = createMonitor(0)
    for (let count = 0; count < 10; count++) {
      receiveStatuses(20_000)
      await clock.advance(100)
    }
    assert.equal(askedPeers.length, 3)
  })
})

describe('statuses that are punctual or early', () => {
  it('cause no request', async () => {
    for (const ageMs of [999, 0, -20_000]) {
      const { askedPeers, receiveSteadily } = createMonitor(0)
      await receiveSteadily(ageMs)
      assert.deepEqual(askedPeers, [])
    }
  })
})
