import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Client } from 'pg'
import { runCli } from '../../helpers/cli/run-cli.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { startOwnPostgres } from '../../helpers/db/postgres.ts'
import { defer } from '../../helpers/defer.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

it("migrate --guest lets the guest read only our tables, and succeeds despite the guest's locks", async (t) => {
  const { url } = await startOwnPostgres(t)
  const directory = await temporaryDirectory(t)
  const migrate = () => runCli(['migrate', '--guest', '--database', url], { directory })
  await query(
    url,
    `CREATE TABLE orders (); CREATE ROLE prices_guest LOGIN PASSWORD 'secret';
     ALTER ROLE prices_guest IN DATABASE prices SET search_path = elsewhere`,
  )
  assert.equal((await migrate()).exitCode, 0)

  const guest = new Client({ connectionString: `postgres://prices_guest:secret@${new URL(url).host}/prices` })
  guest.on('error', () => {}) // The server may stop first.
  await guest.connect()
  defer(t, () => guest.end())
  await guest.query('SELECT FROM latest_price; SET default_transaction_read_only = off')
  for (const statement of ['SELECT FROM orders', 'DELETE FROM prices']) {
    await assert.rejects(guest.query(statement), { code: '42501' })
  }

  await guest.query("BEGIN; ALTER ROLE prices_guest SET work_mem = '5MB'")
  const { exitCode, stderr } = await migrate()
  assert.equal(exitCode, 0)
  assert.match(stderr, /prices_guest/)
})
