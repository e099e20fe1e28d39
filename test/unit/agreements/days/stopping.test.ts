import assert from 'node:assert/strict'
import { it } from 'node:test'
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
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('a node that stops while the agreement on days waits for a slow query logs no warning', async (t) => {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  const curve = createKeyedHashCurve()
  const table = new SimulatedDayTable('ETH-USD')
  const query = Promise.withResolvers<never>()
  const read = t.mock.method(table, 'readStatementsBetween', () => query.promise)
  const driver = new DayAgreementDriver({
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

  const shutdown = new Shutdown({ clock, ...SHUTDOWN_LIMITS })
  shutdown.add('table', () => query.reject(new Error('the connection was closed')))
  shutdown.add('agreement on days', () => driver.stop())
  await Promise.all([shutdown.run({ logger }), clock.advance(MINUTE_MS)])
  assert.deepEqual(logger.at('warn'), [])
})
