import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClockMonitor, type ClockOffset } from '../../../../src/core/consensus/clock-monitor.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { signStatus } from '../../../helpers/p2p/test-notices.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { alice, bob } from '../../../helpers/protocol/statements.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { NO_CLOCK_REQUESTS } from '../../../helpers/no-guards.ts'

/** Creates a monitor whose offset is set with `setOffset`. An undefined offset means that too few signers are known. */
function createMonitor() {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const counters = new RecordingCounters()
  const measured: { offset: ClockOffset | undefined; isNewest: boolean } = { offset: undefined, isNewest: true }
  const options = {
    localSigner: bob.address,
    settings: createFixedSettings(SETTINGS),
    ...NO_CLOCK_REQUESTS,
    lifetimeMs: () => 45_000,
  }
  const monitor = new ClockMonitor({ clock, counters, logger }, options)
  monitor.recordStatus = () => measured.isNewest
  monitor.getOffset = () => measured.offset
  const setOffset = (ms: number | undefined): void => {
    measured.offset = ms === undefined ? undefined : { ms, signers: 4 }
    monitor.update(signStatus(alice), clock.now())
  }
  return { monitor, clock, logger, counters, measured, setOffset }
}

/** Returns how far the other signers' clocks were ahead according to each log line, in milliseconds. */
function getLoggedOffsets(logger: RecordingLogger, wantedLevel: 'info' | 'warn'): readonly unknown[] {
  return logger.lines.filter(({ level }) => level === wantedLevel).map(({ facts }) => facts?.['clockOffsetMs'])
}

describe('an inaccurate clock', () => {
  it('causes one warning once the offset reaches one second', () => {
    const { setOffset, logger, counters } = createMonitor()
    for (const ms of [0, -999, -3_200, -3_300, -2_500]) setOffset(ms)
    assert.deepEqual(logger.at('warn').length, 1)
    assert.match(logger.at('warn')[0] ?? '', / 3\.2 s behind .* 4 signers/)
    assert.equal(logger.lines.at(-1)?.facts?.['clockOffsetMs'], 3_200)
    assert.equal(counters.count('gp_clock_warnings_total'), 1)
  })

  it('causes another warning when the offset changes considerably', () => {
    const { setOffset, logger } = createMonitor()
    for (const ms of [1_500, 2_499, 2_500, 3_749, 3_750, 3_600_000, -1_000]) setOffset(ms)
    assert.deepEqual(getLoggedOffsets(logger, 'warn'), [-1_500, -2_500, -3_750, -3_600_000, 1_000])
    const shown = logger.at('warn').map((line) => / \d\S+ (?:s|min) /.exec(line)?.[0].trim())
    assert.deepEqual(shown, ['1.5 s', '2.5 s', '3.8 s', '60 min', '1.0 s'])
  })

  it('is reported as correct again, once, when the offset falls below half a second', () => {
    const { setOffset, logger } = createMonitor()
    for (const ms of [-3_200, -600, -499, 0, -700]) setOffset(ms)
    assert.deepEqual(getLoggedOffsets(logger, 'info'), [499])
    setOffset(-3_200)
    assert.equal(logger.at('warn').length, 2)
  })

  it('is not reported as correct when statuses arrive from too few other signers', () => {
    const { setOffset, logger, monitor } = createMonitor()
    for (const ms of [-75_000, undefined, -75_000]) setOffset(ms)
    assert.equal(logger.lines.length, 1)
    setOffset(undefined)
    assert.equal(monitor.getProblem(), undefined)
    assert.equal(monitor.getOthersAheadMs(), undefined)
    setOffset(-3_200)
    assert.equal(monitor.getOthersAheadMs(), 3_200)
  })

  it('is not reported on the basis of old statuses', () => {
    const { setOffset, logger, measured } = createMonitor()
    measured.isNewest = false
    setOffset(-3_200)
    assert.deepEqual(logger.lines, [])
  })
})

describe('a price observed with an inaccurate clock', () => {
  for (const [ms, isRejected] of [
    [10_000, false],
    [10_001, true],
    [-60_000, false],
    [-60_001, true],
  ] as const) {
    it(`${isRejected ? 'would not' : 'would'} be signed by others at an offset of ${ms} ms`, () => {
      const { monitor, setOffset } = createMonitor()
      setOffset(ms)
      assert.equal(monitor.getProblem() !== undefined, isRejected)
    })
  }

  it('is judged by its age at the time of the check', async () => {
    const { monitor, setOffset, clock } = createMonitor()
    const observedAtMs = clock.now().wallMs
    setOffset(-59_000)
    assert.equal(monitor.getProblem(observedAtMs), undefined)
    await clock.advance(1_001)
    assert.match(monitor.getProblem(observedAtMs) ?? '', / 59\.0 s behind .* 4 signers/)
    assert.equal(monitor.getProblem(), undefined)
  })

  it('causes a warning once others would no longer sign it, even if the offset has hardly changed', () => {
    const { setOffset, logger } = createMonitor()
    for (const ms of [9_900, 10_100, 9_900, 10_100]) setOffset(ms)
    assert.deepEqual(getLoggedOffsets(logger, 'warn'), [-9_900, -10_100])
  })
})
