import assert from 'node:assert/strict'
import { copyFile, mkdir, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { it } from 'node:test'
import { closeClient, connectDatabase } from '../../../../src/db/connection/connection.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { createSelfSignedCertificate } from '../../../helpers/self-signed.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { startTlsPostgres } from '../../../helpers/db/tls-postgres.ts'

const logger = new RecordingLogger()

/** Returns whether the connection is encrypted, or the error message if it failed. */
async function connect(url: string, parameters: string, host = '127.0.0.1'): Promise<boolean | string> {
  try {
    const client = await connectDatabase({ logger }, `${url.replace('127.0.0.1', host)}?${parameters}`)
    const { rows } = await client.query<{ ssl: boolean }>('SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()')
    await closeClient(client)
    return rows[0]?.ssl ?? assert.fail()
  } catch (error) {
    return String(error)
  }
}

type Case = readonly [parameters: string, outcome: boolean | RegExp, host?: string]

async function check(url: string, cases: readonly Case[]): Promise<void> {
  for (const [parameters, outcome, host] of cases) {
    const found = await connect(url, parameters, host)
    if (typeof outcome === 'boolean') assert.equal(found, outcome, `${parameters}: ${found}`)
    else assert.match(String(found), outcome, parameters)
  }
}

it('sslmode, sslrootcert, sslcert and sslkey behave as they do in psql', async (t) => {
  const server = await startTlsPostgres(t)
  const { url, certificate, key } = server
  const unrelated = join(dirname(certificate), 'unrelated.crt')
  await writeFile(unrelated, createSelfSignedCertificate().certificate)
  const unknown = /is not signed by (a trusted|an) authority.*\. Set sslrootcert to the file/
  await check(url, [
    ['', true],
    ['sslmode=disable', false],
    ['sslmode=allow', false],
    ['sslmode=prefer', true],
    ['sslmode=require', true],
    ['ssl=true', true],
    ['sslmode=require&sslrootcert=/nowhere', true],
    [`sslmode=require&sslrootcert=${certificate}`, true, 'localhost'],
    [`sslmode=require&sslrootcert=${unrelated}`, unknown],
    [`sslmode=verify-ca&sslrootcert=${certificate}`, true, 'localhost'],
    [`sslmode=verify-ca&sslrootcert=${unrelated}`, unknown],
    [`sslmode=verify-full&sslrootcert=${certificate}`, true],
    [
      `sslmode=verify-full&sslrootcert=${certificate}`,
      /does not match the host name: .*sslmode=verify-ca/,
      'localhost',
    ],
    ['sslmode=verify-full&sslrootcert=/nowhere', /sslrootcert file \/nowhere does not exist\. .*sslrootcert=system/],
    [`sslmode=verify-full&sslrootcert=${key}.no`, /sslrootcert/],
    ['sslmode=verify-full', unknown],
    ['sslrootcert=system', unknown],
    ['sslmode=require&sslrootcert=system', /expected sslmode to be verify-full/],
    ['sslmode=require&sslnegotiation=direct', true],
    ['sslmode=require&channel_binding=require', true],
    ['channel_binding=require&require_auth=scram-sha-256', true],
    ['sslmode=disable&require_auth=!password,!none', false],
    ['require_auth=md5', /require_auth=md5/],
    ['sslmode=disable&channel_binding=require', /channel_binding=require/],
  ])
  assert.match(logger.at('warn').join('\n'), /^ignoring sslrootcert: the file \/nowhere does not exist$/)

  await server.letIn('hostssl')
  await check(url, [
    ['', true],
    ['sslmode=allow', true],
    ['sslmode=disable', /no encryption.*set sslmode=require/],
  ])
  await server.letIn('hostssl', 'clientcert=verify-ca')
  await check(url, [
    ['', /requires a client certificate .*sslcert.*sslkey/],
    [`sslcert=${certificate}&sslkey=${key}`, true],
  ])
})

it('renewed certificates and a rotated password are used for the next connection', async (t) => {
  const server = await startTlsPostgres(t)
  await server.letIn('hostssl', 'clientcert=verify-ca')
  const directory = await temporaryDirectory(t)
  const files = {
    sslrootcert: join(directory, 'root.crt'),
    sslcert: join(directory, 'client.crt'),
    sslkey: join(directory, 'client.key'),
    passfile: join(directory, 'passwords'),
  }
  const outdated = createSelfSignedCertificate()
  await writeFile(files.sslrootcert, outdated.certificate)
  await writeFile(files.sslcert, outdated.certificate)
  await writeFile(files.sslkey, outdated.key)
  await writeFile(files.passfile, '*:*:*:*:outdated', { mode: 0o600 })
  const url = server.url.replace('guest:guest', 'guest')
  const parameters = new URLSearchParams({ sslmode: 'verify-ca', ...files }).toString()

  await check(url, [[parameters, /is not signed by (a trusted|an) authority/]])
  await copyFile(server.certificate, files.sslrootcert)
  assert.notEqual(await connect(url, parameters), true)
  await copyFile(server.certificate, files.sslcert)
  await copyFile(server.key, files.sslkey)
  await check(url, [[parameters, /password/]])
  await writeFile(files.passfile, '*:*:*:*:guest')
  await check(url, [[parameters, true]])
})

it('default files that cannot be read are ignored, and a certificate without its key is reported', async (t) => {
  const { url, certificate } = await startTlsPostgres(t)
  const home = await temporaryDirectory(t)
  const runPrices = (parameters: string): ReturnType<typeof runCli> =>
    runCli(['prices', '--database', `${url}?${parameters}`], { directory: home })
  // A file instead of the directory, since root can read what others cannot.
  await writeFile(join(home, '.postgresql'), '')
  const withoutFiles = await runPrices('sslmode=require')
  await rm(join(home, '.postgresql'))
  await mkdir(join(home, '.postgresql', 'postgresql.key'), { recursive: true })
  await copyFile(certificate, join(home, '.postgresql', 'postgresql.crt'))
  const withoutKey = await runPrices('sslmode=require')
  for (const { stderr } of [withoutFiles, withoutKey]) assert.match(stderr, /tables in .* are missing/)
  assert.match(withoutKey.stderr, /certificate in ~\/\.postgresql: cannot read .*postgresql\.key/)
  assert.doesNotMatch(withoutFiles.stderr, /certificate/)
})

it('a server without TLS is accepted unless sslmode requires TLS, in which case an error is reported', async (t) => {
  const { url } = await createTestDatabase(t)
  await check(url, [
    ['', false],
    ['sslmode=prefer', false],
    [
      'sslmode=require',
      /sslmode=require requires TLS, but the server does not offer it .*\. Enable ssl in Postgres, or set sslmode=prefer/,
    ],
  ])
  const { exitCode, stdout, stderr } = await runCli(['prices', '--database', `${url}?sslmode=require`], {
    directory: await temporaryDirectory(t),
  })
  assert.deepEqual([exitCode, stdout], [1, ''])
  assert.match(stderr, /^gossip-price: Cannot connect to Postgres at postgres@[^\n]+ set sslmode=prefer\.\n$/)
})
