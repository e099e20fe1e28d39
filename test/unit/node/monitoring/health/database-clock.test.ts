import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createDatabaseClockCheck } from '../../../../../src/node/monitoring/health/database-clock.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'

/** @param delayMs - how long the query takes to reach the database, and the response to come back */
async function hasProblem(offsetMs: number, delayMs = 0): Promise<boolean> {
  const clock = new ManualClock()
  async function readDatabaseTimeMs(): Promise<number> {
    await clock.advance(delayMs)
    const timeMs = clock.now().wallMs + offsetMs
    await clock.advance(delayMs)
    return timeMs
  }
  const clockCheck = createDatabaseClockCheck({ clock, logger: new RecordingLogger(), readDatabaseTimeMs }, 'prices')
  await clockCheck.check()
  clockCheck.stop()
  return clockCheck.getProblem() !== undefined
}

it("reports a database's clock that is over a minute ahead or behind", async () => {
  const problems = await Promise.all([-61_000, -59_000, 59_000, 61_000].map((offsetMs) => hasProblem(offsetMs)))
  assert.deepEqual(problems, [true, false, false, true])
})

it("doesn't take a slow query for a wrong clock", async () => {
  assert.equal(await hasProblem(0, 90_000), false)
})
