import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { listWarnings } from '../../../../../src/cli/connect/node-api.ts'
import { PROBLEMS, PROBLEM_CODES, listCodes } from '../../../../../src/lib/problem-definitions.ts'
import { type ProblemChecks, runChecks } from '../../../../../src/node/monitoring/health/problems.ts'
import { createMetrics } from '../../../../../src/node/monitoring/metrics/metrics.ts'
import { measureProblems } from '../../../../../src/node/monitoring/metrics/node-metrics.ts'
import { createTestView } from '../../../../helpers/api/test-view.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { alice, bob } from '../../../../helpers/protocol/statements.ts'

describe('a problem reaches the health check or the warnings, and the metrics that alerts read', () => {
  for (const code of PROBLEM_CODES) {
    it(code, async () => {
      const { severity } = PROBLEMS[code]
      const view = createTestView(new ManualClock())
      const signer = code === 'not-signing' ? alice : bob
      view.otherProblems = [{ code, reason: 'the cause', signers: [signer.address] }]

      const isWarning = severity === 'warning'
      assert.deepEqual(await view.checkHealth(), isWarning ? [] : ['The cause.'])
      assert.equal(view.describe().health.healthy, isWarning)
      assert.deepEqual(listWarnings(view.describe()), isWarning ? ['The cause.'] : [])

      const metrics = createMetrics(view)
      measureProblems(metrics.gauges, () => view.getProblems())
      const text = await metrics.text()
      assert.deepEqual(text.match(/^gp_problem.* 1$/gm), [`gp_problem{code="${code}",severity="${severity}"} 1`])
      assert.ok(text.includes(`\ngp_healthy ${Number(isWarning)}\n`))
      assert.ok(text.includes(`\ngp_ready ${Number(severity !== 'not-ready')}\n`))
    })
  }
})

it('the codes of release 1.4 keep their severity', () => {
  const released = [
    ['not-ready', 'starting peers mesh signers isolated price clock disk signer shared-key table waiting-row'],
    ['unhealthy', 'overdue not-signing unreadable removed not-final'],
    ['unhealthy', 'database-changed conflicting-versions invalid-rows ignored-records missing-objects'],
  ] as const
  for (const [severity, codes] of released) {
    const current = new Set<string>(listCodes(severity))
    for (const code of codes.split(' ')) assert.ok(current.has(code), code)
  }
})

it('a check may return nothing, a message, or several findings', () => {
  const passing = Object.fromEntries(PROBLEM_CODES.map((code) => [code, () => undefined])) as unknown as ProblemChecks
  const problems = runChecks({
    ...passing,
    'not-final': () => 'c',
    overdue: () => [{ reason: 'a', pairs: ['ETH-USD'] }, 'b'],
  })
  assert.deepEqual(problems, [
    { code: 'overdue', reason: 'a', pairs: ['ETH-USD'] },
    { code: 'overdue', reason: 'b' },
    { code: 'not-final', reason: 'c' },
  ])
})
