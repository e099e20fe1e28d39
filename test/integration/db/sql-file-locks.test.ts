import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { SQL_STATE } from '../../../src/db/connection/sql-state.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import { leaveWaitingBuild, openTransaction, waitUntilQueued } from '../../helpers/db/locks.ts'
import { FIRST_DAY, createHistory, network, skip } from '../../helpers/db/old-rows.ts'
import { type TestDatabase, createTestDatabase } from '../../helpers/db/postgres.ts'
import { priceRow } from '../../helpers/db/price-rows.ts'
import { getOutcomeKinds, openPriceTable } from '../../helpers/db/price-tables.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'
import { until } from '../../helpers/until.ts'

/** The lock of VACUUM and of an index build. */
const LOCK_PRICES = 'LOCK TABLE prices IN SHARE UPDATE EXCLUSIVE MODE'
const CREATE_GO_TABLE = `
CREATE TABLE rate (id text PRIMARY KEY, price text, first_signer text, sign_data text, lastsigned_time timestamp, created_time timestamp)`
const FIND_LONG_WAIT = `
SELECT mode FROM pg_locks
WHERE database = (SELECT oid FROM pg_database WHERE datname = current_database()) AND waitstart < now() - interval '3 s'`
const GAVE_UP = { code: 3, stderr: new RegExp(SQL_STATE.lockNotAvailable) }

/** Rejects if psql fails. */
function runScript({ url }: Pick<TestDatabase, 'url'>, script: string): Promise<{ readonly stderr: string }> {
  const variables = ['ON_ERROR_STOP=1', 'VERBOSITY=verbose', `network=${network}`, 'keep_days=90', `day=${FIRST_DAY}`]
  const running = promisify(execFile)('psql', ['--no-psqlrc', url, ...variables.map((variable) => `--set=${variable}`)])
  running.child.stdin?.end(script)
  return running
}

describe('the files in sql/ behind a lock', { skip, concurrency: true }, () => {
  const deleteOldDays = readRepositoryFile('sql/delete-old-days.sql')

  it('delete-old-days.sql lets inserts pass a waiting index build, and continues afterwards', async (t) => {
    const database = await createHistory(t)
    const reader = await leaveWaitingBuild(database)
    const deleting = runScript(database, deleteOldDays)
    await waitUntilQueued(database, 'keep_days')

    const rows = [priceRow({ observedAt: Date.now() })]
    assert.deepEqual(getOutcomeKinds(await openPriceTable(database).write(rows), rows), ['written'])
    await reader.commit()
    assert.match((await deleting).stderr, /Deleted [1-9]/)
  })

  it('delete-old-days.sql fails after its last attempt', async (t) => {
    const database = await createHistory(t)
    await openTransaction(database, LOCK_PRICES)
    const script = deleteOldDays.replace(/(?<=max_lock_attempts CONSTANT integer := )\d+/, '2')
    await assert.rejects(runScript(database, script), GAVE_UP)
  })

  it('delete-old-days.sql outlasts the statement timeout, and leaves no setting behind when it fails', async (t) => {
    const database = await createHistory(t)
    await openTransaction(database, LOCK_PRICES)
    const url = new URL(database.url)
    url.searchParams.set('options', '-cstatement_timeout=1500')
    const script = deleteOldDays
      .replace(/(?<=max_lock_attempts CONSTANT integer := )\d+/, '1')
      .replace('ON_ERROR_STOP on', 'ON_ERROR_STOP off')
    const printSettings = `
      SELECT current_setting('statement_timeout') || current_setting('gossip_price.network')
        || current_setting('gossip_price.keep_days') AS settings \\gset
      \\warn :settings`
    const { stderr } = await runScript({ url: url.href }, script + printSettings)
    assert.match(stderr, GAVE_UP.stderr)
    assert.match(stderr, /^1500ms$/m)
  })

  const scripts = {
    'delete-network.sql': readRepositoryFile('sql/delete-network.sql'),
    // The script itself is on standard input, so it can't read any findings from there.
    'delete-invalid-rows.sql': readRepositoryFile('sql/delete-invalid-rows.sql').replace(/^\\copy .*/m, ''),
    'repair-rows.sql': readRepositoryFile('sql/repair-rows.sql'),
    'rate.sql': `${CREATE_GO_TABLE}; ${readRepositoryFile('sql/rate.sql').replace("'gossip-price'", `'${network}'`)}`,
  }
  for (const [name, script] of Object.entries(scripts)) {
    it(`${name} gives up`, async (t) => {
      const database = await createTestDatabase(t)
      await database.query('INSERT INTO networks VALUES ($1, 60)', [network])
      await openTransaction(database, LOCK_PRICES)
      await assert.rejects(runScript(database, script), GAVE_UP)
    })
  }

  for (const [name, script] of Object.entries({ ...scripts, 'delete-old-days.sql': deleteOldDays })) {
    it(`${name} waits until autovacuum would give way, without blocking inserts`, async (t) => {
      const database = await createHistory(t)
      const vacuum = await openTransaction(database, LOCK_PRICES)
      async function giveWay(): Promise<void> {
        const wait = await until(
          async () => (await database.query(FIND_LONG_WAIT))[0],
          'the file has waited for 3 seconds',
        )
        await vacuum.commit()
        assert.deepEqual(wait, { mode: 'ShareUpdateExclusiveLock' })
      }
      await Promise.all([runScript(database, `SET deadlock_timeout = '1h';\n${script}`), giveWay()])
    })
  }

  it('repair-rows.sql takes no lock that conflicts with inserts, and can run twice in a session', async (t) => {
    const database = await createTestDatabase(t)
    await openTransaction(database, 'LOCK TABLE prices, equivocations IN ROW EXCLUSIVE MODE')
    await assert.doesNotReject(runScript(database, scripts['repair-rows.sql'].repeat(2)))
  })

  it('delete-old-days.sql finishes a partly deleted day when it runs again', async (t) => {
    const database = await createHistory(t)
    const lateRow = priceRow({ observedAt: (FIRST_DAY + 1) * DAY_MS - 1 })
    await openPriceTable(database).write([lateRow])
    const { id, statement } = lateRow.attestation
    const readFirstDay = () =>
      database.query('SELECT id FROM prices WHERE network = $1 AND round <= $2', [network, statement.round])
    // This makes every day count as large.
    const script = deleteOldDays.replace('1500000', '100')

    const rowLock = await openTransaction(database, `SELECT FROM prices WHERE id = '${id}' FOR SHARE`)
    await assert.rejects(runScript(database, script), GAVE_UP)
    assert.deepEqual(await readFirstDay(), [{ id }])
    await rowLock.commit()
    await runScript(database, script)
    assert.deepEqual(await readFirstDay(), [])
  })
})
