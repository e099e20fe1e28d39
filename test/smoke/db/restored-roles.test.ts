// test/integration/docs/restore-database.test.ts also restores the data, but needs two servers and the newest pg_dump.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { openShell } from '../../helpers/db/backup-shell.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { startOwnPostgres } from '../../helpers/db/postgres.ts'
import { skipWithout } from '../../helpers/required-tools.ts'

const ROLES_DUMP = `
CREATE ROLE prices_guest;
ALTER ROLE prices_guest WITH LOGIN PASSWORD 'prices';
CREATE ROLE prices_reader;
ALTER ROLE prices_reader WITH LOGIN PASSWORD 'secret';
-- PostgreSQL database cluster dump complete
`

/** Restores nothing, and prints only the line of a schema that the script looks for. */
const FAKE_PG_RESTORE = `cat > /dev/null; case "$*" in *--schema-only*) echo 'CREATE TABLE public.prices ();' ;; esac`

describe('the roles that sql/restore-database.sh restores', { skip: skipWithout('psql') }, () => {
  it("keep their passwords, except for the guest's, which release 2.0.0 has published", async (t) => {
    const shell = await openShell(t, { pg_restore: FAKE_PG_RESTORE })
    // Roles belong to the whole server, so the shared one won't do.
    const { url } = await startOwnPostgres(t)
    await writeFile(shell.dump, 'a dump')
    await writeFile(join(shell.directory, 'roles.sql'), ROLES_DUMP)
    const listRolesWithPassword = async (): Promise<unknown> => {
      await shell.succeed('sh sql/restore-database.sh "$url"', url)
      return query(
        url,
        "SELECT rolname FROM pg_authid WHERE rolname ~ '^prices_' AND rolpassword IS NOT NULL ORDER BY 1",
      )
    }
    assert.deepEqual(await listRolesWithPassword(), [{ rolname: 'prices_reader' }])

    // A Compose cluster has already given the guest a password of its own.
    await query(url, "ALTER ROLE prices_guest PASSWORD 'generated'")
    assert.deepEqual(await listRolesWithPassword(), [{ rolname: 'prices_guest' }, { rolname: 'prices_reader' }])
  })
})
