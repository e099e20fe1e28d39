import assert from 'node:assert/strict'
import { type TestContext, describe, it } from 'node:test'
import { inspect } from 'node:util'
import { PostgresPriceTable } from '../../../../src/db/write/price-table.ts'
import { defer } from '../../../helpers/defer.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { createTestDatabase, startOwnPostgres } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { RecordingCounters, RecordingLogger } from '../../../helpers/recorders.ts'
import { INTERVAL_MS, round } from '../../../helpers/protocol/statements.ts'
import { until } from '../../../helpers/until.ts'

/** A table at `url`, closed when the test ends, and its logger. */
function openTableAt(t: TestContext, url: string): { table: PostgresPriceTable; logger: RecordingLogger } {
  const logger = new RecordingLogger()
  const table = new PostgresPriceTable(
    { logger, counters: new RecordingCounters() },
    { url, network: 'test-network', intervalMs: INTERVAL_MS },
  )
  defer(t, () => table.close())
  return { table, logger }
}

describe('writing to an unavailable database', () => {
  const SECRET = 'a-secret-password'

  /** Expects reads and writes to fail with `code`, without the password in the error or the log. */
  async function expectFailure(
    t: TestContext,
    change: (url: URL) => void,
    code: string,
    expected: RegExp,
  ): Promise<void> {
    const database = await createTestDatabase(t)
    const url = new URL(database.url)
    url.password = SECRET
    change(url)
    const { table, logger } = openTableAt(t, url.href)
    for (const attempt of [
      () => table.write([priceRow()]),
      () => table.readContents({ from: round(0), before: round(1) }),
    ]) {
      await assert.rejects(attempt, (error: Error & { code: string }) => {
        assert.equal(error.name, 'TableUnavailableError')
        assert.equal(error.code, code)
        assert.match(error.message, expected)
        assert.doesNotMatch(inspect(error, { depth: 10 }), new RegExp(SECRET))
        return true
      })
    }
    assert.doesNotMatch(inspect(logger.lines, { depth: 10 }), new RegExp(SECRET))
  }

  it('reports a wrong password', (t) =>
    expectFailure(t, () => undefined, 'wrong-password', /^Cannot log in to Postgres/))

  it('reports a refused connection', (t) =>
    expectFailure(
      t,
      (url) => (url.port = '1'),
      'unreachable',
      /^Cannot connect to Postgres at \S*127\.0\.0\.1:1\/.*ECONNREFUSED/,
    ))

  it('reports an unknown host', (t) =>
    expectFailure(
      t,
      (url) => (url.hostname = 'nowhere.invalid'),
      'unreachable',
      /^Cannot connect to Postgres at \S*nowhere\.invalid:\d+\//,
    ))

  it('reports a missing database', async (t) => {
    const { url } = await createTestDatabase(t)
    const { table } = openTableAt(t, url.replace(/[^/]*$/, 'no_such_database'))
    await assert.rejects(table.write([priceRow()]), {
      code: 'no-database',
      message: /no_such_database does not exist\. Create it/,
    })
  })

  it('fails instead of reconnecting after the table has been closed', async (t) => {
    const database = await createTestDatabase(t)
    const table = openPriceTable(database)
    await table.write([priceRow()])
    await table.close()
    await table.close()
    await assert.rejects(table.write([priceRow()]), { code: 'other', message: /are closed/ })
  })
})

it('reconnects when the server becomes read-only, since another server may now be the primary', async (t) => {
  const database = await createTestDatabase(t)
  const { table } = openTableAt(t, database.url)
  const name = new URL(database.url).pathname.slice(1)
  await database.query(`ALTER DATABASE ${name} SET default_transaction_read_only = on`)
  await assert.rejects(table.write([priceRow()]), /is read-only/)
  await database.query(`SET transaction_read_only = off; ALTER DATABASE ${name} RESET ALL`)
  assert.deepEqual(getOutcomeKinds(await table.write([priceRow()]), [priceRow()]), ['written'])
})

describe('a server that stops and restarts', () => {
  it('causes one failed write, and later writes succeed', async (t) => {
    const server = await startOwnPostgres(t)
    const { table } = openTableAt(t, server.url)
    const rows = [priceRow(), priceRow({ pair: 'BTC-USD' })]
    await table.write(rows.slice(0, 1))
    await server.stop()
    await assert.rejects(table.write(rows), { name: 'TableUnavailableError', code: 'unreachable' })
    await server.start()
    assert.deepEqual(getOutcomeKinds(await table.write(rows), rows), ['present', 'written'])
  })

  it('does not crash the process when it stops during a query', async (t) => {
    const server = await startOwnPostgres(t)
    const { table } = openTableAt(t, server.url)
    await table.write([priceRow()])
    const blocker = query(server.url, 'BEGIN; LOCK networks IN ACCESS EXCLUSIVE MODE; SELECT pg_sleep(60)')
    const ended = assert.rejects(blocker, { code: '57P01' })
    const isWaitingFor = (event: string): Promise<boolean> =>
      query(server.url, 'SELECT FROM pg_stat_activity WHERE wait_event = $1', [event]).then(({ length }) => length > 0)
    await until(() => isWaitingFor('PgSleep'), 'the lock is held')
    const blocked = assert.rejects(table.write([priceRow({ pair: 'BTC-USD' })]), { code: 'unreachable' })
    await until(() => isWaitingFor('relation'), 'the write waits for the lock')
    // Ended before the session that holds the lock: the order in which a stopping server ends sessions is undefined.
    await query(server.url, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'relation'")
    await blocked
    await server.stop()
    await ended
  })
})
