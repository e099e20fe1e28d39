import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ClockMonitor } from '../../../../src/core/consensus/clock-monitor.ts'
import { FIRST_CLOCK_CHECK_TIMEOUT_MS, checkClockAtStartup } from '../../../../src/core/consensus/first-clock-check.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSignerSet } from '../../../../src/protocol/signer-set.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { SETTINGS } from '../../../helpers/p2p/test-sync.ts'
import { alice, testSigners } from '../../../helpers/protocol/statements.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { NO_CLOCK_REQUESTS } from '../../../helpers/no-guards.ts'

const ROUND_TRIP_MS = 100
const AGREES = { behindMs: 0, delayMs: ROUND_TRIP_MS }
const OBJECTS = { behindMs: 300_000, delayMs: ROUND_TRIP_MS }
const SILENT = { behindMs: 0, delayMs: Infinity }
const SLOW = { behindMs: 0, delayMs: 15_000 }

/** The first three peers belong to the other signers, and any further ones to strangers. */
async function check(...peers: readonly (typeof AGREES)[]): Promise<{ waitedMs: number; mayPropose: boolean }> {
  const clock = new ManualClock({ monoMs: 0 })
  const logger = new RecordingLogger()
  const addresses = testSigners(4).map(({ address }) => address)
  const signers = createSignerSet(addresses.map((address) => ({ address, fromRound: undefined, toRound: undefined })))
  const identity = { settings: createFixedSettings({ ...SETTINGS, signers }), localSigner: alice.address }
  const clockMonitor = new ClockMonitor(
    { clock, logger, counters: new RecordingCounters() },
    { ...identity, ...NO_CLOCK_REQUESTS, lifetimeMs: () => 45_000 },
  )
  const checked = checkClockAtStartup(
    {
      ...identity,
      clock,
      logger,
      clockMonitor,
      listPeers: () => Object.keys(peers),
      findPeer: (signer) => String(addresses.indexOf(signer) - 1),
      async readClock(peerId) {
        const { behindMs, delayMs } = peers[Number(peerId)] ?? SILENT
        const reportedMs = clock.now().wallMs - behindMs
        await clock.sleep(delayMs)
        return reportedMs
      },
    },
    new AbortController().signal,
  ).then(() => clock.now().monoMs)
  await clock.advance(20_000)
  return { waitedMs: await checked, mayPropose: clockMonitor.getProblem() === undefined }
}

describe('the clock check before the first proposal', () => {
  it('finds a clock that is ahead in one round trip, whatever one signer does', async () => {
    for (const liar of [OBJECTS, SILENT, { ...AGREES, delayMs: 1 }]) {
      assert.deepEqual(await check(liar, OBJECTS, OBJECTS), { waitedMs: ROUND_TRIP_MS, mayPropose: false })
    }
  })

  it('is not delayed by one signer, even while others are down', async () => {
    for (const liar of [OBJECTS, SILENT]) {
      assert.deepEqual(await check(liar, AGREES, AGREES), { waitedMs: ROUND_TRIP_MS, mayPropose: true })
      assert.deepEqual(await check(liar, AGREES), { waitedMs: ROUND_TRIP_MS, mayPropose: true })
      assert.deepEqual(await check(liar), { waitedMs: 0, mayPropose: true })
    }
  })

  it('ignores strangers', async () => {
    const result = await check(AGREES, AGREES, OBJECTS, OBJECTS, OBJECTS, SILENT)
    assert.deepEqual(result, { waitedMs: ROUND_TRIP_MS, mayPropose: true })
  })

  it('does not mistake slow responses for a wrong clock', async () => {
    assert.deepEqual(await check(SLOW, SLOW, SLOW), { waitedMs: FIRST_CLOCK_CHECK_TIMEOUT_MS, mayPropose: true })
  })
})
