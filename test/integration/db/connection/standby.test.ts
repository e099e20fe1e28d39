import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FailoverDetector } from '../../../../src/core/write/failover-detector.ts'
import { MAX_CONNECTION_AGE_MS } from '../../../../src/db/connection/connection-pool.ts'
import { describeReadOnlyCause } from '../../../../src/db/connection/database-errors.ts'
import { migrate } from '../../../../src/db/schema/migrations.ts'
import { getErrorMessage } from '../../../../src/lib/errors.ts'
import { WITHOUT_PGPOOL, startPgpool } from '../../../helpers/db/pgpool.ts'
import { startOwnPostgres } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { defer } from '../../../helpers/defer.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { round } from '../../../helpers/protocol/statements.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

const ALL_ROUNDS = { from: round(0), before: round(2 ** 40) }
/** Pgpool-II picks a server at random for each connection, so one of this many is all but certain to get the standby. */
const CONNECTION_COUNT = 20

describe('a standby', { timeout: 480_000 }, () => {
  it('is reported as the cause of a failed write', async (t) => {
    const standby = await startOwnPostgres(t, { standbyOf: await startOwnPostgres(t) })
    const table = openPriceTable({ url: standby.url, defer: (release) => defer(t, release) })
    await assert.rejects(table.write([priceRow()]), (error) =>
      getErrorMessage(error).endsWith(describeReadOnlyCause('standby')),
    )
  })

  it('behind Pgpool-II gets no queries, and is not mistaken for a failover', { skip: WITHOUT_PGPOOL }, async (t) => {
    const primary = await startOwnPostgres(t)
    const standby = await startOwnPostgres(t, { standbyOf: primary })
    const url = await startPgpool(t, primary.url, standby.url)
    const [clock, logger] = [new ManualClock(), new RecordingLogger()]
    const table = openPriceTable({ url, defer: (release) => defer(t, release) }, { clock, logger })
    await table.write([priceRow()])
    const failovers = new FailoverDetector()
    failovers.update(await table.readContents(ALL_ROUNDS))

    // The standby doesn't even have the tables, so any query for them would fail there.
    for (let connection = 0; connection < CONNECTION_COUNT; connection++) {
      await clock.advance(MAX_CONNECTION_AGE_MS)
      const contents = await table.readContents(ALL_ROUNDS)
      assert.deepEqual([contents.committed.size, failovers.update(contents)], [1, false])
      assert.deepEqual(await migrate({ logger }, { url }), [])
    }
    assert.deepEqual(logger.at('warn'), [])
  })
})
