import assert from 'node:assert/strict'
import { once } from 'node:events'
import { chmod, mkdir, symlink, writeFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { closeClient, connectDatabase } from '../../../../src/db/connection/connection.ts'
import { startControlServer } from '../../../../src/agreements/members/control-socket.ts'
import { defer } from '../../../helpers/defer.ts'
import { freePorts } from '../../../helpers/ports.ts'
import { createTestDatabase } from '../../../helpers/db/postgres.ts'
import { priceRow } from '../../../helpers/db/price-rows.ts'
import { allowOldPrices, openPriceTable } from '../../../helpers/db/price-tables.ts'
import { NODE_KEY } from '../../../helpers/cli/mock-node.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { runCli } from '../../../helpers/cli/run-cli.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'
import { TestControl } from '../../../helpers/agreements/members/test-membership.ts'

const logger = new RecordingLogger()

/** A database with a row, and the parts of its URL. */
async function createDatabaseWithUrlParts(t: TestContext) {
  const database = await createTestDatabase(t)
  await openPriceTable(database).write([priceRow()])
  const { username: user, password, port, pathname } = new URL(database.url)
  return { database, user, password, port, name: pathname.slice(1), directory: await temporaryDirectory(t) }
}

async function readDatabaseName(url: string): Promise<string | undefined> {
  const client = await connectDatabase({ logger }, url)
  const { rows } = await client.query<{ name: string }>('SELECT current_database() AS name')
  await closeClient(client)
  return rows[0]?.name
}

describe('a connection string', () => {
  it('connects through a Unix domain socket, in URL and in keyword form', async (t) => {
    const { user, password, port, name, directory } = await createDatabaseWithUrlParts(t)
    const server = createServer((socket) => {
      const upstream = connect(Number(port), '127.0.0.1')
      socket.pipe(upstream).pipe(socket)
    })
    server.listen(join(directory, '.s.PGSQL.5432'))
    await once(server, 'listening')
    defer(t, () => server.close())
    assert.equal(
      await readDatabaseName(`postgres://${user}:${password}@/${name}?host=${directory}&sslmode=require`),
      name,
    )
    assert.equal(await readDatabaseName(`host=${directory} user=${user} password='${password}' dbname=${name}`), name)
  })

  it('connects to the first reachable host that satisfies target_session_attrs', async (t) => {
    const { database, user, password, port, name } = await createDatabaseWithUrlParts(t)
    const url = `postgres://${user}:${password}@127.0.0.1:${await freePorts(1)},127.0.0.1:${port}/${name}`
    assert.equal(await readDatabaseName(url), name)
    assert.equal(await readDatabaseName(`${url}?target_session_attrs=read-write&connect_timeout=-1`), name)
    assert.equal(await readDatabaseName(`${url}?target_session_attrs=prefer-standby`), name)
    await assert.rejects(
      readDatabaseName(`${database.url}?target_session_attrs=standby`),
      /target_session_attrs=standby/,
    )
    await database.query(`ALTER DATABASE ${name} SET default_transaction_read_only = on`)
    await assert.rejects(
      readDatabaseName(`${database.url}?target_session_attrs=read-write`),
      /target_session_attrs=read-write/,
    )
  })

  it('explains that a host name counts as one server if that server does not satisfy target_session_attrs', async (t) => {
    const url = new URL((await createTestDatabase(t)).url)
    url.search = 'target_session_attrs=standby'
    await assert.rejects(readDatabaseName(url.href), { code: 'other', message: /^(?!.*addresses)/ })
    url.hostname = 'localhost'
    await assert.rejects(readDatabaseName(url.href), { code: 'other', message: /localhost.*addresses/ })
  })

  it('is completed from PG* variables, which do not override it', async (t) => {
    const { database, user, password, port, name, directory } = await createDatabaseWithUrlParts(t)
    const right = { PGHOST: '127.0.0.1', PGPORT: port, PGUSER: user, PGPASSWORD: password, PGDATABASE: name }
    const wrong = { PGHOST: 'nowhere.invalid', PGPORT: '1', PGUSER: 'x', PGPASSWORD: 'x', PGDATABASE: 'x' }
    const passfile = join(directory, 'passwords')
    // UTF-16 with a byte order mark, as PowerShell writes it.
    const passwords = `\uFEFF127.0.0.1:${port}:*:${user}:${password}\r\n# mine\r\n*:*:*:*:x\r\n`
    await writeFile(passfile, passwords, 'utf16le')
    await chmod(passfile, 0o600)
    const found = await Promise.all([
      runCli(['prices', '--json'], { directory, env: { ...right, GP_DATABASEURL: `dbname=${name}` } }),
      runCli(['prices', '--json', '--database', 'postgres:///'], { directory, env: right }),
      runCli(['prices', '--json', '--database', database.url], { directory, env: wrong }),
      runCli(['prices', '--json', '--database', `postgres://${user}@127.0.0.1:${port}/${name}`], {
        directory,
        env: { PGPASSFILE: passfile },
      }),
    ])
    for (const { stdout, stderr } of found) assert.deepEqual([stdout.split('\n').length, stderr], [2, ''])
    // PG* variables alone select no database: the node would run its embedded Postgres.
    const { exitCode, stderr } = await runCli(['prices'], { directory, env: right })
    assert.equal(exitCode, 1)
    assert.match(stderr, /no database is running/)
  })
})

it('commands use the database and network of the local node, without a password in a file', async (t) => {
  const { database, directory } = await createDatabaseWithUrlParts(t)
  await openPriceTable(database, { network: 'other' }).write([priceRow({ network: 'other' })])
  const runPrices = async (...args: string[]): Promise<readonly string[]> => {
    const { stdout, stderr } = await runCli(['prices', '--json', ...args], { directory })
    assert.equal(stderr, '')
    return stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).network)
  }
  const node = join(directory, '.gossip-price', 'node1')
  await mkdir(node, { recursive: true })
  const connection = { network: 'other', databaseUrl: database.url, key: NODE_KEY }
  const server = await startControlServer({ logger }, { directory: node, control: new TestControl(), connection })
  defer(t, () => server.close())
  assert.deepEqual(await runPrices(), ['other'])
  assert.deepEqual(await runPrices('--network', 'test-network'), ['test-network'])
  assert.equal((await runPrices('--database', database.url)).length, 2)
  await allowOldPrices(database)
  const proof = await runCli(['prove', 'latest'], { directory })
  assert.equal(JSON.parse(proof.stdout).network, 'other', proof.stderr)
  const elsewhere = await createTestDatabase(t)
  await openPriceTable(elsewhere).write([priceRow()])
  const other = await runCli(['prices', '--json'], { directory, env: { GP_DATABASEURL: elsewhere.url } })
  assert.equal(JSON.parse(other.stdout).network, 'test-network', 'the node has nothing to do with that database')
  for (const command of ['members', 'evidence']) assert.equal((await runCli([command], { directory })).exitCode, 0)
  await server.close()
  assert.equal((await runCli(['evidence'], { directory })).exitCode, 1, 'it must not say that there is none')
})

it('the error for a wrong password says where the password came from without showing it', async (t) => {
  const { user, port, name, directory } = await createDatabaseWithUrlParts(t)
  const runPrices = async (url: string, env = {}): Promise<string> =>
    (await runCli(['prices', '--database', url], { directory, env })).stderr
  const server = `127.0.0.1:${port}/${name}`
  assert.match(
    await runPrices(`postgres://${user}:s3cret@${server}`),
    /Cannot log in to .*\. Check the user and password in GP_DATABASEURL/,
  )
  const ofVariable = await runPrices(`postgres://${user}@${server}`, { PGPASSWORD: 's3/cr?et' })
  assert.match(ofVariable, /Cannot log in to .*\. Check PGPASSWORD\./)
  const ofCompose = await runPrices(`postgres://${user}@${server}?passfile=/signers/postgres.pgpass`)
  assert.match(ofCompose, /docker compose up --wait --force-recreate postgres/)
  assert.match(await runPrices(`postgres://${user}@${server}`), /requires a password\. .* set PGPASSWORD/)
  const special = await runPrices(`postgres://${user}:s3/cret@${server}`)
  assert.match(special, /--database=.*%2F %3F %23 and %40/)
  assert.doesNotMatch(ofCompose + special, /s3|cr\?et|cret/)
})

it('a password file that cannot be read causes a warning, unlike a missing one', async (t) => {
  const url = new URL((await createTestDatabase(t)).url)
  url.password = ''
  const directory = await temporaryDirectory(t)
  await symlink('loop', join(directory, 'loop'))
  const recorder = new RecordingLogger()
  for (const name of ['missing', 'loop']) {
    url.searchParams.set('passfile', join(directory, name))
    await assert.rejects(connectDatabase({ logger: recorder }, url.href), { code: 'wrong-password' })
  }
  assert.match(recorder.at('warn').join('\n'), /^.*ELOOP.*$/)
})

it('PGPASSWORD is used verbatim, also from .env', async (t) => {
  const { database, port, name, directory } = await createDatabaseWithUrlParts(t)
  const password = 'ab%41cd/ ? # + % @'
  const { role } = await database.createRole()
  await database.query(`GRANT SELECT ON prices TO ${role}; ALTER ROLE ${role} PASSWORD '${password}'`)
  const GP_DATABASEURL = `postgres://${role}@127.0.0.1:${port}/${name}`
  const inShell = await runCli(['prices', '--json'], { directory, env: { GP_DATABASEURL, PGPASSWORD: password } })
  await writeFile(join(directory, '.env'), `GP_DATABASEURL=${GP_DATABASEURL}\nPGPASSWORD='${password}'\n`)
  const inFile = await runCli(['prices', '--json'], { directory })
  for (const { stdout, stderr } of [inShell, inFile]) assert.deepEqual([stdout.split('\n').length, stderr], [2, ''])
  // This role may read one table only.
  const { stdout, stderr } = await runCli(['prices'], { directory })
  assert.match(stdout, /proposer.*\n.*ETH-USD/)
  assert.match(stderr, /^every row .* equivocations, networks and undisputed_prices\n$/)
})

it('all commands work with a search_path that does not include public', async (t) => {
  const { database, name, directory } = await createDatabaseWithUrlParts(t)
  await database.query(`CREATE SCHEMA elsewhere; ALTER DATABASE ${name} SET search_path = elsewhere`)
  const run = (...args: string[]) => runCli([...args, '--database', database.url], { directory })
  assert.equal((await run('prices', '--json')).stdout.split('\n').length, 2)
  assert.doesNotMatch((await run('migrate')).stdout, /applied/)
  assert.equal((await run('verify', '--signers', 'anyone')).exitCode, 0)
  assert.equal((await run('prove', priceRow().attestation.id)).exitCode, 0)
  await openPriceTable(database).write([priceRow({ pair: 'BTC-USD' })])
  const empty = await createTestDatabase(t, { migrated: false })
  await empty.query(
    `CREATE SCHEMA elsewhere; ALTER DATABASE ${new URL(empty.url).pathname.slice(1)} SET search_path = elsewhere`,
  )
  assert.match((await runCli(['migrate', '--database', empty.url], { directory })).stdout, /^applied 0001_prices/)
  await openPriceTable(empty).write([priceRow()])
})

it('a connection that is aborted during the TLS handshake is not retried without TLS', async (t) => {
  const end = new AbortController()
  let connections = 0
  const server = createServer((socket) => {
    if (++connections > 1) socket.destroy()
    // It agrees to TLS, and then gets the first message of the handshake.
    socket.on('error', () => undefined).once('data', () => socket.once('data', () => end.abort()).write('S'))
  })
  defer(t, () => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `postgres://someone@127.0.0.1:${(server.address() as AddressInfo).port}/prices?sslmode=prefer`
  await assert.rejects(connectDatabase({ logger }, url, { signal: end.signal }), { name: 'AbortError' })
  assert.equal(connections, 1)
})
