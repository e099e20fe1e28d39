// test/unit/docker/postgres-entrypoint.test.ts covers the rest of the script, with a stub for psql.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { openShell, skip } from '../../helpers/db/backup-shell.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { startOwnPostgres } from '../../helpers/db/postgres.ts'
import { readRepositoryFile } from '../../helpers/documents.ts'

const [SET_PASSWORDS] =
  /\\getenv superuser.*?(?=\n +SQL\n)/s.exec(readRepositoryFile('docker-compose.yaml')) ?? assert.fail()

it("Compose's Postgres sets its passwords even if transactions are read-only by default", { skip }, async (t) => {
  const shell = await openShell(t)
  // Roles belong to the whole server, so the shared one won't do.
  const { url } = await startOwnPostgres(t)
  await query(url, 'CREATE ROLE compose_superuser')
  const sql = SET_PASSWORDS.replace('ROLE postgres', 'ROLE compose_superuser')
  const variables = 'SUPERUSER=first GUEST=second PGOPTIONS=-cdefault_transaction_read_only=on'
  await shell.succeed(`${variables} psql -X -v ON_ERROR_STOP=1 "$url" << 'SQL'\n${sql}\nSQL`, url)

  const guestUrl = Object.assign(new URL(url), { username: 'prices_guest', password: 'second' }).href
  assert.deepEqual(await query(guestUrl, 'SELECT current_user'), [{ current_user: 'prices_guest' }])
})
