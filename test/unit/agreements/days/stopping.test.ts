import assert from 'node:assert/strict'
import { type TestContext, it } from 'node:test'
import { SimulatedDayTable } from '../../../../simulation/days/day-table.ts'
import { getSimulatedKeys } from '../../../../simulation/scenario.ts'
import { DayAgreementDriver } from '../../../../src/agreements/days/day-agreement-driver.ts'
import { createLocalSigner } from '../../../../src/core/keys/typed-data-signer.ts'
import { MINUTE_MS } from '../../../../src/lib/time.ts'
import { Shutdown } from '../../../../src/node/runtime/shutdown.ts'
import { SHUTDOWN_LIMITS } from '../../../../src/node/start-node.ts'
import { createKeyedHashCurve } from '../../../helpers/core/keys/keyed-hash-curve.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { LOCAL_SETTINGS } from '../../../helpers/p2p/test-notices.ts'
import { round } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { skipDayChecks } from '../../../helpers/no-guards.ts'

/** Starts a driver, which then waits for the rows of a day. */
async function startWithSlowQuery(t: TestContext) {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const curve = createKeyedHashCurve()
  const table = new SimulatedDayTable('ETH-USD')
  const query = Promise.withResolvers<never>()
  const read = t.mock.method(table, 'readStatementsBetween', () => query.promise)
  const driver = new DayAgreementDriver({
    ...skipDayChecks(clock),
    clock,
    random: () => 0,
    logger,
    curve,
    key: createLocalSigner(curve, getSimulatedKeys(1)[0] ?? assert.fail()),
    table,
    signingHistory: { load: () => new Map(), save: () => {} },
    getSigningHistoryStartMs: () => 0,
    settings: LOCAL_SETTINGS,
  })
  driver.start({ peers: () => [], onPeer: () => () => {}, serve: () => {}, request: () => assert.fail() })
  await clock.advance(MINUTE_MS)
  assert.equal(read.mock.callCount(), 1)
  return { clock, logger, driver, query }
}

it('the agreement on days stays available while it computes a day', async (t) => {
  const { clock, driver } = await startWithSlowQuery(t)
  const onResult = t.mock.fn()
  void driver.records.readSignedIds(round(0)).then(onResult)
  await clock.advance(0)
  assert.equal(onResult.mock.callCount(), 1)
})

it('a node that stops while the agreement on days waits for a slow query logs no warning', async (t) => {
  const { clock, logger, driver, query } = await startWithSlowQuery(t)
  const shutdown = new Shutdown({ clock, ...SHUTDOWN_LIMITS })
  shutdown.add('table', () => query.reject(new Error('the connection was closed')))
  shutdown.add('agreement on days', () => driver.stop())
  await Promise.all([shutdown.run({ logger }), clock.advance(MINUTE_MS)])
  assert.deepEqual(logger.at('warn'), [])
})
