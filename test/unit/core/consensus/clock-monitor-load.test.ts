import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClockMonitor } from '../../../../src/core/consensus/clock-monitor.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { STATUS_INTERVAL_MS, STATUS_INTERVAL_PER_NODE_MS } from '../../../../src/protocol/status.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { seededRandom } from '../../../helpers/seeded-random.ts'
import { alice, testSigners } from '../../../helpers/protocol/statements.ts'
import { signStatus } from '../../../helpers/p2p/test-notices.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { NO_CLOCK_REQUESTS } from '../../../helpers/no-guards.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const STEP_MS = 1_000
const { status: exampleStatus } = signStatus(alice)

/** A clock monitor that receives the statuses of all other signers at the real interval, with its jitter. */
function createNetwork(size: number, { localAheadMs = 0 } = {}) {
  const generator = seededRandom(size)
  const random = (): number => generator.below(1_000) / 1_000
  const clock = new ManualClock()
  const trueWallMinusMonoMs = clock.now().wallMs - clock.now().monoMs
  clock.jumpWall(localAheadMs)
  const addresses = testSigners(size).map(({ address }) => address)
  const signers = createSignerSet(addresses.map((address) => ({ address, fromRound: undefined, toRound: undefined })))
  const intervalMs = Math.max(STATUS_INTERVAL_MS, STATUS_INTERVAL_PER_NODE_MS * size)
  const logger = new RecordingLogger()
  const monitor = new ClockMonitor(
    { clock, counters: new RecordingCounters(), logger },
    {
      localSigner: addresses[0],
      settings: createFixedSettings({ ...SETTINGS, signers, minimumSigners: Math.floor((2 * size) / 3) + 1 }),
      ...NO_CLOCK_REQUESTS,
      lifetimeMs: () => 3 * intervalMs,
    },
  )
  const senders = addresses.slice(1).map((signer) => ({
    signer,
    aheadMs: 0,
    isSilent: false,
    sequence: 0,
    nextAtMs: clock.now().monoMs + random() * intervalMs,
  }))
  let inFlight: { sender: (typeof senders)[number]; sequence: number; sentAt: number; arrivesAtMs: number }[] = []

  /** Runs the network, and returns the number of seconds for which the node would not have proposed. */
  function run(durationMs: number, getDelayMs: (sentAtMs: number) => number = () => 100 * random()): number {
    let stoppedSeconds = 0
    for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += STEP_MS) {
      const stepEndMs = clock.now().monoMs + STEP_MS
      for (const sender of senders.filter(({ nextAtMs }) => nextAtMs <= stepEndMs)) {
        const sentAt = trueWallMinusMonoMs + sender.nextAtMs + sender.aheadMs
        const arrivesAtMs = sender.nextAtMs + getDelayMs(sender.nextAtMs)
        if (!sender.isSilent) inFlight.push({ sender, sequence: ++sender.sequence, sentAt, arrivesAtMs })
        sender.nextAtMs += intervalMs * (0.9 + 0.2 * random())
      }
      const arriving = inFlight.filter(({ arrivesAtMs }) => arrivesAtMs <= stepEndMs)
      inFlight = inFlight.filter(({ arrivesAtMs }) => arrivesAtMs > stepEndMs)
      for (const { sender, sequence, sentAt, arrivesAtMs } of arriving.toSorted(
        (a, b) => a.arrivesAtMs - b.arrivesAtMs,
      )) {
        clock.compute(arrivesAtMs - clock.now().monoMs)
        monitor.update({ signer: sender.signer, status: { ...exampleStatus, sequence, sentAt } }, clock.now())
      }
      clock.compute(stepEndMs - clock.now().monoMs)
      if (monitor.getProblem() !== undefined) stoppedSeconds += 1
    }
    return stoppedSeconds
  }
  return { monitor, clock, logger, senders, random, run }
}

for (const size of [4, 31, 64]) {
  describe(`a correct clock among ${size} signers`, () => {
    it('is not blamed for an overload that delays every status since startup', () => {
      const { run, random, logger } = createNetwork(size)
      assert.equal(
        run(5 * MINUTE_MS, () => 10_000 + 20_000 * random()),
        0,
      )
      assert.deepEqual(logger.lines, [])
    })

    it('is not blamed for a backlog that keeps growing', () => {
      const { run, logger } = createNetwork(size)
      assert.equal(
        run(2 * MINUTE_MS, (sentAtMs) => 11_000 + sentAtMs / 2),
        0,
      )
      assert.deepEqual(logger.lines, [])
    })

    it('is not blamed for an event loop that is blocked for 40 s at a time', () => {
      const { run, logger } = createNetwork(size)
      assert.equal(
        run(5 * MINUTE_MS, (sentAtMs) => 40_000 - (sentAtMs % 40_000)),
        0,
      )
      assert.deepEqual(logger.lines, [])
    })

    it('is not blamed for a busy machine that delays statuses by a few seconds', () => {
      const { run, random, logger } = createNetwork(size)
      assert.equal(
        run(5 * MINUTE_MS, () => 4_000 * random()),
        0,
      )
      assert.deepEqual(logger.lines, [])
    })
  })

  describe(`a wrong clock among ${size} signers`, () => {
    for (const localAheadMs of [1_500, -1_500]) {
      it(`is reported within a minute of startup if it is off by ${localAheadMs} ms`, () => {
        const { run, logger } = createNetwork(size, { localAheadMs })
        assert.equal(run(MINUTE_MS), 0)
        assert.equal(logger.at('warn').length, 1)
      })
    }

    for (const localAheadMs of [11_000, -61_000, DAY_MS, -DAY_MS]) {
      it(`stops proposals within a minute of startup if it is off by ${localAheadMs} ms, until it is corrected`, () => {
        const { run, clock, logger } = createNetwork(size, { localAheadMs })
        run(MINUTE_MS)
        assert.equal(run(MINUTE_MS), 60)
        assert.equal(logger.at('warn').length, 1)
        clock.jumpWall(-localAheadMs)
        assert.equal(run(MINUTE_MS), 0)
        assert.match(logger.at('info').join('\n'), /^the clock of this machine is correct again/)
      })
    }

    for (const jumpMs of [11_000, -61_000]) {
      it(`stops proposals immediately when it jumps by ${jumpMs} ms, even shortly after startup`, () => {
        const { run, clock } = createNetwork(size)
        run(20_000)
        clock.jumpWall(jumpMs)
        assert.equal(run(2 * MINUTE_MS), 120)
        clock.jumpWall(-jumpMs)
        assert.equal(run(MINUTE_MS), 0)
      })
    }

    it('is noticed within a minute when the other clocks are set back', () => {
      const { run, senders, monitor } = createNetwork(size)
      run(MINUTE_MS)
      for (const sender of senders) sender.aheadMs = -20_000
      run(MINUTE_MS)
      assert.match(monitor.getProblem() ?? '', / 20\.\d s ahead /)
    })

    it('is noticed on a busy machine if the offset is much larger than the delays', () => {
      const { run, random, monitor } = createNetwork(size, { localAheadMs: 30_000 })
      run(MINUTE_MS, () => 3_000 * random())
      assert.match(monitor.getProblem() ?? '', / ahead /)
    })
  })
}

describe('one dishonest signer in four', () => {
  const behaviors = {
    'is silent': { isSilent: true },
    'reports a time that is 30 s in the past': { aheadMs: -30_000 },
    'reports a time that is 90 s in the future': { aheadMs: 90_000 },
    'reports another day': { aheadMs: DAY_MS },
  }
  for (const [name, behavior] of Object.entries(behaviors)) {
    it(`cannot discredit a correct clock when it ${name}`, () => {
      const { run, senders, logger } = createNetwork(4)
      Object.assign(senders[0] ?? {}, behavior)
      assert.equal(run(3 * MINUTE_MS), 0)
      assert.deepEqual(logger.lines, [])
    })

    it(`cannot hide a wrong clock when it ${name}`, () => {
      for (const localAheadMs of [20_000, -70_000, DAY_MS]) {
        const { run, senders } = createNetwork(4, { localAheadMs })
        Object.assign(senders[0] ?? {}, behavior)
        run(MINUTE_MS)
        assert.equal(run(MINUTE_MS), 60)
      }
    })
  }
})
