import assert from 'node:assert/strict'
import { it } from 'node:test'
import { HOUR_MS, MINUTE_MS } from '../../../../../src/lib/time.ts'
import { createDatabaseCheck } from '../../../../../src/node/monitoring/health/database-check.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

it('a database check that is requested during an older query is repeated within a minute', async () => {
  const clock = new ManualClock()
  const results = [undefined, 'a view is missing']
  const { check, getProblem } = createDatabaseCheck(
    { clock, logger: new RecordingLogger() },
    {
      question: 'views are missing',
      intervalMs: HOUR_MS,
      runsWithHealthCheck: false,
      findProblem: () => Promise.resolve(results.shift()),
    },
  )
  await Promise.all([check(), check()])
  assert.equal(getProblem(), undefined)

  await clock.advance(MINUTE_MS)
  assert.equal(getProblem(), 'a view is missing')
})
