import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { describeReadOnlyCause } from '../../../../src/db/connection/database-errors.ts'
import { migrate } from '../../../../src/db/schema/migrations.ts'
import { getErrorMessage } from '../../../../src/lib/errors.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../helpers/db/price-tables.ts'
import { WITHOUT_POOLER, startPooler } from '../../../helpers/db/pgbouncer.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { readTableRows } from '../../../helpers/protocol/row-proof.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { NodeNetwork } from '../../../helpers/cluster/running-node.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

/** Session state that must not remain on a server connection when the pooler gives it to another client. */
const SESSION_STATE = `
SELECT
  current_setting('statement_timeout') AS statement_timeout,
  current_setting('lock_timeout') AS lock_timeout,
  current_setting('row_security') AS row_security,
  current_setting('search_path') AS search_path,
  ARRAY(SELECT pg_listening_channels()) AS channels,
  (SELECT count(*)::integer FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()) AS locks`

describe('behind pgbouncer with its default settings', { skip: WITHOUT_POOLER, timeout: 480_000 }, () => {
  for (const mode of ['session', 'transaction'] as const) {
    it(`in ${mode} mode, concurrent migrations, nodes and commands work`, async (t) => {
      const database = await createTestDatabase(t, { migrated: false })
      const url = await startPooler(t, database.url, { mode })
      const directory = await temporaryDirectory(t)
      const run = (...args: readonly string[]) => runCli([...args, '--database', url], { directory })

      const logger = new RecordingLogger()
      const applied = await Promise.all([migrate({ logger }, { url }), migrate({ logger }, { url })])
      assert.equal(applied.filter(([first]) => first?.startsWith('0001')).length, 1)
      assert.deepEqual(logger.at('warn'), [])

      const env = { GP_FETCHPRICEINTERVAL: '2', GP_MINIMUMSIGNERCOUNT: '1', GP_QUIETPERIOD: '0.1' }
      const network = await NodeNetwork.open(t, { databaseUrl: url, signers: 2, env })
      const nodes = await network.startNodes('node1', 'node2')
      await network.waitForCommits(nodes, 2)
      const rows = await readTableRows(database.url)
      assert.ok(rows.length >= 4)
      assert.deepEqual(
        nodes.flatMap((node) => node.line('error', /./) ?? []),
        [],
      )
      const [prices, verified] = [await run('prices', '--json'), await run('verify', '--signers', 'anyone')]
      assert.ok(prices.stdout.split('\n').length > 4)
      assert.deepEqual([prices.stderr, verified.exitCode], ['', 0])

      const [left] = await query(url, SESSION_STATE)
      const [fresh] = await query(database.url, SESSION_STATE)
      assert.deepEqual(left, fresh)
    })
  }

  it('a write names the pooler if a reader has left the session read-only', async (t) => {
    const database = await createTestDatabase(t)
    const pooledUrl = await startPooler(t, database.url, { mode: 'transaction' })
    await query(pooledUrl, 'SET default_transaction_read_only = on')
    for (const url of [pooledUrl, `${pooledUrl}?target_session_attrs=read-write`]) {
      const writing = openPriceTable({ ...database, url }).write([priceRow()])
      await assert.rejects(writing, (error) => getErrorMessage(error).endsWith(describeReadOnlyCause('pooler')))
    }
  })
})
