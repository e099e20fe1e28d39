import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { FinalityReporter } from '../../../../src/core/finality/finality-reporter.ts'
import type { Comparison, StoredProposal } from '../../../../src/core/finality/finality-rule.ts'
import type { FinalityReport } from '../../../../src/core/finality/finality-table.ts'
import { createFixedSettings } from '../../../../src/protocol/network.ts'
import { createSettings } from '../../../helpers/core/test-driver.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import {
  INTERVAL_MS,
  type TestSigner,
  alice,
  bob,
  carol,
  dave,
  round,
  statement,
} from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const ROUND = round(1_000)
const START_MS = ROUND * INTERVAL_MS
/** By this time, a round with three rows is past its short deadline. */
const LATE_MS = START_MS + 200_000
const SIGNERS = [alice, bob, carol, dave]

/** Starts a reporter whose table has rows of these proposers. The table's cursor stays at {@link ROUND}. */
function start(t: TestContext, proposers: readonly TestSigner[]) {
  const clock = new ManualClock({ wallMs: LATE_MS })
  const rows: StoredProposal[] = proposers.map(({ address }) => ({
    ...statement({ proposer: address, observedAt: START_MS }),
    isDisputed: false,
  }))
  const state = {
    areSettingsConfirmed: true,
    sourceLagMs: 0,
    comparedAtMs: LATE_MS,
    onRead: (): void => undefined,
  }
  const reports: FinalityReport[] = []
  const reporter = new FinalityReporter({
    clock,
    random: () => 0,
    logger: new RecordingLogger(),
    settings: createFixedSettings(createSettings(SIGNERS)),
    areSettingsConfirmed: () => state.areSettingsConfirmed,
    contestedRounds: [],
    getSafeNowMs: () => clock.now().wallMs - state.sourceLagMs,
    localSigner: alice.address,
    writer: { server: '0x01' },
    pool: { getPending: () => [] },
    getFirstUnwrittenRound: () => Infinity,
    async compareWithSigners(): Promise<readonly Comparison[]> {
      const comparison = { startedAtMs: state.comparedAtMs, historyBefore: ROUND, pendingFrom: ROUND }
      return [comparison, comparison]
    },
    table: {
      async readProposals() {
        state.onRead()
        return rows
      },
      async reportFinality(report) {
        if (report !== undefined) reports.push(report)
        return { firstOpenRound: ROUND, nowMs: clock.now().wallMs, silentNodes: [] }
      },
    },
  })
  t.after(() => reporter.stop())

  /** Lets the reporter run, and returns whether any of its reports has called the round final. */
  async function isReportedFinal(): Promise<boolean> {
    reports.length = 0
    reporter.handle({ kind: 'table', event: { kind: 'committed', rows: [] } })
    await clock.advance(10_000)
    return reports.some(({ settledBefore }) => settledBefore > ROUND)
  }
  return { reporter, state, isReportedFinal }
}

describe("a node doesn't report a round as final", () => {
  const THREE = SIGNERS.slice(0, 3)

  it('while its settings are unconfirmed, even if the round looks complete', async (t) => {
    const { state, isReportedFinal } = start(t, SIGNERS)
    state.areSettingsConfirmed = false
    assert.equal(await isReportedFinal(), false)
    state.areSettingsConfirmed = true
    assert.equal(await isReportedFinal(), true)
  })

  it("before the deadline has passed on its sources' clocks", async (t) => {
    const { state, isReportedFinal } = start(t, THREE)
    state.sourceLagMs = 100_000
    assert.equal(await isReportedFinal(), false)
    state.sourceLagMs = 0
    assert.equal(await isReportedFinal(), true)
  })

  it('with a comparison from the future, as after its clock was set back', async (t) => {
    const { state, isReportedFinal } = start(t, THREE)
    state.comparedAtMs = LATE_MS + INTERVAL_MS
    assert.equal(await isReportedFinal(), false)
    state.comparedAtMs = LATE_MS
    assert.equal(await isReportedFinal(), true)
  })

  it('with rows that it read while the database was replaced', async (t) => {
    const { reporter, state, isReportedFinal } = start(t, SIGNERS)
    state.onRead = () => reporter.handle({ kind: 'table', event: { kind: 'invalidated' } })
    assert.equal(await isReportedFinal(), false)
    state.onRead = () => undefined
    assert.equal(await isReportedFinal(), true)
  })
})
