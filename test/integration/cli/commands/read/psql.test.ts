import assert from 'node:assert/strict'
import { chmod, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { runCli, runProcess } from '../../../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

/** Prints how it was started, in place of psql. */
const FAKE_PSQL = `#!/bin/sh
printf '%s\\n' "$PGUSER:$PGPASSWORD@$PGHOST:$PGPORT/$PGDATABASE" "$PGSSLMODE" "$PGSERVICE" "$@"
exit 3
`

async function createDirectoryWithPsql(t: TestContext): Promise<string> {
  const directory = await temporaryDirectory(t)
  await writeFile(join(directory, 'psql'), FAKE_PSQL)
  await chmod(join(directory, 'psql'), 0o755)
  return directory
}

describe('gossip-price psql', () => {
  it('starts psql with its arguments and exit code, and the password only in the environment', async (t) => {
    const { url } = await createTestDatabase(t)
    const directory = await createDirectoryWithPsql(t)
    const args = ['-X', '-c', 'SELECT 1; -- ~', '--csv']
    const { username, password, host, pathname } = new URL(url)
    const started = { exitCode: 3, stderr: '', stdout: '' }
    const formatExpectedOutput = (sslmode: string) =>
      [`${username}:${password}@${host}${pathname}`, sslmode, '', ...args, ''].join('\n')

    const env = { PATH: directory, PGSERVICE: 'other', PGHOST: 'other.invalid' }
    const configured = await runProcess(['psql', ...args], {
      directory,
      env: { ...env, GP_DATABASEURL: `${url}?sslmode=no-verify&pgbouncer=true` },
    })
    assert.deepEqual(configured, { ...started, stdout: formatExpectedOutput('require') })

    await writeFile(join(directory, 'connection.json'), JSON.stringify({ url }))
    const found = await runProcess(['psql', '--data-dir', '.', ...args], { directory, env })
    assert.deepEqual(found, { ...started, stdout: formatExpectedOutput('') })
  })

  it('does not start psql if require_auth forbids the login', async (t) => {
    const { url } = await createTestDatabase(t)
    const directory = await createDirectoryWithPsql(t)
    const env = { PATH: directory, GP_DATABASEURL: url, PGREQUIREAUTH: 'md5' }
    const { exitCode, stdout, stderr } = await runProcess(['psql'], { directory, env })
    assert.deepEqual([exitCode, stdout], [1, ''])
    assert.match(stderr, /require_auth=md5/)
  })

  it('explains how to install psql, or how to use the one in docker compose', async (t) => {
    const { url } = await createTestDatabase(t)
    const directory = await temporaryDirectory(t)
    const env = { PATH: directory, GP_DATABASEURL: url }
    const { exitCode, stdout, stderr } = await runCli(['psql'], { directory, env })
    assert.deepEqual([exitCode, stdout], [1, ''])
    assert.match(stderr, /^gossip-price: psql .*installed\.[^]* postgresql-client\n[^]*docker compose exec /)
  })
})
