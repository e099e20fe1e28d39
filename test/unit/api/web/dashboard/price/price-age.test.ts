import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { getFreshness } from '../../../../../../src/api/web/dashboard/price/price-verdict.ts'
import { formatJavaScript, formatPython } from '../../../../../../src/api/web/dashboard/price/usage-code.ts'
import { getPriceProblems } from '../../../../../../src/api/web/dashboard/signers/signer-status.ts'
import { EMPTY_STATE, type PageState } from '../../../../../../src/api/web/dashboard/state/page-state.ts'
import { SampleNetwork } from '../../../../../helpers/browser/sample-network.ts'

const pair = 'ETH-USD'
const world = new SampleNetwork({ rounds: 1 })
const latest = world.getRound(pair, world.newest)
const sample = world.describe()

for (const { maxAgeMs, ...timing } of [
  { intervalMs: 10_000, quietPeriodMs: 2_000, maxAgeMs: 15_000 },
  { intervalMs: 60_000, quietPeriodMs: 30_000, maxAgeMs: 120_000 },
  { intervalMs: 3_600_000, quietPeriodMs: 30_000, maxAgeMs: 5_400_000 },
]) {
  describe(`the dashboard of a network with rounds of ${timing.intervalMs / 1_000} seconds`, () => {
    const overdue = { code: 'overdue', pairs: [pair] } as unknown as (typeof sample.health.problems)[number]
    const network = {
      ...sample,
      constants: { ...(sample.constants ?? assert.fail()), ...timing },
      health: { ...sample.health, problems: [overdue] },
    }
    const createState = (ageMs: number): PageState => {
      const nowMs = Date.parse(latest.time) + ageMs
      return { ...EMPTY_STATE, connection: 'live', network, pair, rounds: [latest], nowMs }
    }
    const [justCurrent, justOld] = [createState(maxAgeMs), createState(maxAgeMs + 1)]

    it("judges a price's age by the network's own timing", () => {
      assert.deepEqual([getFreshness(justCurrent), getFreshness(justOld)], ['current', 'old'])
    })

    it('hides the problem of an overdue price only while it has a current one', () => {
      assert.deepEqual([getPriceProblems(justCurrent), getPriceProblems(justOld)], [[], [overdue]])
    })

    it('gives clients the same limit', () => {
      const target = { nodeUrl: 'http://node/', network, pair }
      const trust = sample.client ?? assert.fail()
      assert.ok(formatJavaScript(target, trust).includes(`"maxAgeMs": ${maxAgeMs}\n`))
      assert.ok(formatPython(target, trust).includes(`max_age=${maxAgeMs / 1_000},`))
    })
  })
}
