import assert from 'node:assert/strict'
import process from 'node:process'
import { it } from 'node:test'
import { connectDatabase } from '../../../../src/db/connection/connection.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { startTlsPostgres } from '../../../helpers/db/tls-postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'

const RULES = [
  'host all unknown,locked 127.0.0.1/32 trust',
  'host all rejected 127.0.0.1/32 reject',
  'host all mistyped 127.0.0.1/32 scram-sha-256',
  'hostnossl all unknown_without_tls 127.0.0.1/32 trust',
  'hostssl all unknown_with_tls 127.0.0.1/32 trust',
]

const REASONS_BY_USER = {
  unknown: /does not exist\. Create that role/,
  unknown_without_tls: /does not exist/,
  locked: /not permitted to log in.*ALTER ROLE/,
  rejected: /pg_hba\.conf rejects.*Allow this connection/,
  unlisted: /no pg_hba\.conf entry.*Allow this connection/,
  mistyped: /password authentication failed/,
}

/** Returns the error message, or an empty string if the login succeeds. */
async function tryLogin(url: string, parameters: string): Promise<string> {
  try {
    await using _client = await connectDatabase({ logger: new RecordingLogger() }, `${url}?${parameters}`)
    return ''
  } catch (error) {
    return String(error)
  }
}

async function assertReasons(url: string): Promise<void> {
  for (const [user, reason] of Object.entries(REASONS_BY_USER)) {
    for (const mode of ['', 'sslmode=prefer', 'sslmode=allow', 'sslmode=disable']) {
      const message = await tryLogin(url, `user=${user}&${mode}`)
      assert.match(message, reason)
      assert.doesNotMatch(message, mode === 'sslmode=disable' ? /requires TLS/ : /sslmode/)
    }
  }
}

it("a refused login is reported with the server's reason, with and without TLS", async (t) => {
  const server = await startTlsPostgres(t)
  const { url, superuserUrl } = server
  await query(superuserUrl, 'CREATE ROLE locked')
  await server.setRules(RULES)
  await until(async () => (await tryLogin(url, '')) !== '', 'the rules apply')
  await assertReasons(url)
  for (const mode of ['allow', 'prefer', 'require']) {
    assert.match(await tryLogin(url, `user=unknown_with_tls&sslmode=${mode}`), REASONS_BY_USER.unknown)
  }

  await query(superuserUrl, 'ALTER SYSTEM SET ssl = off')
  await query(superuserUrl, 'SELECT pg_reload_conf()')
  await until(async () => (await tryLogin(superuserUrl, 'sslmode=require')) !== '', 'TLS is off')
  await assertReasons(url)
})

it('a server without TLS is reported with the setting that requires TLS', async (t) => {
  const { url } = await createTestDatabase(t)
  assert.match(await tryLogin(url, 'sslmode=verify-ca'), /: sslmode=verify-ca requires/)
  assert.match(await tryLogin(url, 'sslrootcert=system'), /: sslrootcert=system requires/)
  assert.match(await tryLogin(url, 'ssl=true'), /: the parameter ssl requires/)
  assert.match(await tryLogin(url, 'channel_binding=require'), /: channel_binding=require is set/)

  const env = t.mock.property(process, 'env', { ...process.env, PGSSLMODE: 'require' })
  const message = await tryLogin(url, '')
  env.mock.restore()
  assert.match(message, /: PGSSLMODE=require requires/)
})
