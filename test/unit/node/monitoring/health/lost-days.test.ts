import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { TableUnavailableError } from '../../../../../src/core/consensus/price-rows.ts'
import { DAY_MS, MINUTE_MS } from '../../../../../src/lib/time.ts'
import type { DatabaseCheck } from '../../../../../src/node/monitoring/health/database-check.ts'
import { createLostDaysCheck } from '../../../../../src/node/monitoring/health/lost-days.ts'
import { ManualClock } from '../../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'
import { until } from '../../../../helpers/until.ts'

/** Creates a database with days of the given ages, and lets a node see it once. */
async function createRecordedDatabase(t: TestContext, ages: readonly number[]) {
  const dataDir = await temporaryDirectory(t)
  const [clock, logger] = [new ManualClock(), new RecordingLogger()]
  const formatAge = (age: number): string => new Date(clock.now().wallMs - age * DAY_MS).toISOString().slice(0, 10)
  const database: { ages: readonly number[]; failure?: Error } = { ages }

  async function listStoredDays(): Promise<readonly string[]> {
    if (database.failure !== undefined) throw database.failure
    return database.ages.map(formatAge)
  }

  async function startMonitor(network = 'test'): Promise<DatabaseCheck> {
    const monitor = createLostDaysCheck({ clock, logger, listStoredDays }, { dataDir, network, database: 'prices' })
    await monitor.check()
    return monitor
  }

  const firstRun = await startMonitor()
  firstRun.stop()
  return { dataDir, clock, logger, database, formatAge, startMonitor }
}

describe('the check for lost days', () => {
  it('reports old days that are missing after a restart, until they are back', async (t) => {
    const { clock, database, formatAge, startMonitor } = await createRecordedDatabase(t, [30, 20, 15, 0])
    database.ages = [30, 0]
    const monitor = await startMonitor()
    await monitor.check()
    assert.match(monitor.getProblem() ?? '', new RegExp(`${formatAge(20)}.*${formatAge(15)}.*gossip-price merge`))

    database.ages = [30, 20, 15, 0]
    await clock.advance(MINUTE_MS)
    await until(() => monitor.getProblem() === undefined, 'the warning has ended')
  })

  it('ignores the days that nodes rewrite, and those of another network', async (t) => {
    const { logger, database, startMonitor } = await createRecordedDatabase(t, [30, 14, 0])
    database.ages = [30]
    await startMonitor()
    database.ages = []
    await startMonitor('other')
    assert.deepEqual(logger.lines, [])
    assert.notEqual((await startMonitor()).getProblem(), undefined)
  })

  it('accepts the loss when its file is deleted', async (t) => {
    const { dataDir, database, startMonitor } = await createRecordedDatabase(t, [30, 0])
    database.ages = [0]
    const monitor = await startMonitor()
    await rm(join(dataDir, 'stored-days'))
    assert.equal(monitor.getProblem(), undefined)
    await monitor.check()
    assert.equal(monitor.getProblem(), undefined)
  })

  it('does not mistake a failure for a loss, and reports it once unless it is an outage', async (t) => {
    const { logger, database, startMonitor } = await createRecordedDatabase(t, [30, 0])
    database.failure = new TableUnavailableError('unreachable', 'down')
    const monitor = await startMonitor()
    assert.deepEqual(logger.lines, [])
    database.failure = new TableUnavailableError('other', 'timeout')
    await monitor.check()
    await monitor.check()
    assert.deepEqual([monitor.getProblem(), logger.at('warn').length], [undefined, 1])
  })
})
