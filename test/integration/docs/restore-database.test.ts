import assert from 'node:assert/strict'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { Client, escapeIdentifier, escapeLiteral } from 'pg'
import { openShell, skip } from '../../helpers/db/backup-shell.ts'
import { query, replaceDatabaseName } from '../../helpers/db/postgres-server.ts'
import { startOwnPostgres } from '../../helpers/db/postgres.ts'
import { defer } from '../../helpers/defer.ts'
import { RELEASE_1_8 } from '../../helpers/docker/released-commands.ts'
import { Document, readRepositoryFile } from '../../helpers/documents.ts'

const KUBERNETES = new Document('docs/kubernetes.md')
const DETAILS = new Document('docs/backup-details.md')
const RECIPES = {
  Compose: {
    backUp: RELEASE_1_8.dumpDatabase,
    restore: DETAILS.getBlock('### Restore only the database'),
    merge: DETAILS.getBlock('With Compose, set `replaced`'),
    mergeDump: DETAILS.getBlock('\nWith Compose:\n'),
  },
  Helm: {
    backUp: KUBERNETES.getBlock('### Back up the database'),
    restore: KUBERNETES.getBlock('### Restore the database'),
    merge: KUBERNETES.getBlock('Set `replaced` to that name'),
    mergeDump: DETAILS.getBlock('\nWith Helm:\n'),
  },
}

/** These run a container's command on this machine, against a real server, and ignore all other subcommands. */
const CONTAINER_TOOLS = {
  docker: '[ "$2" = exec ] || exit 0; shift 4; exec "$@"',
  kubectl:
    '[ "$1" = exec ] || exit 0; if [ "$2" = -i ]; then shift; else exec < /dev/null; fi; [ "$3" != -c ] || shift 2; shift 3; exec "$@"',
}

async function listDatabases(url: string): Promise<string[]> {
  const sql = "SELECT datname FROM pg_database WHERE datname ~ '^(prices$|re)' ORDER BY 1"
  return (await query<{ datname: string }>(url, sql)).map(({ datname }) => datname)
}

async function assertReaderCanRead(url: string, password: string): Promise<void> {
  const readerUrl = `postgres://prices_reader:${password}@${new URL(url).host}/prices`
  assert.deepEqual(await query(readerUrl, 'SELECT network FROM networks'), [{ network: 'backed-up' }])
}

/** Backs up a server that has the read-only role, and returns the URL of a new server. */
async function loseServer(t: TestContext, backUp: string, statements: readonly string[] = []) {
  const shell = await openShell(t, CONTAINER_TOOLS)
  const lost = await startOwnPostgres(t)
  await shell.succeed('gossip-price migrate', lost.url)
  await query(lost.url, readRepositoryFile('sql/prices-reader.sql'))
  await query(
    lost.url,
    `ALTER ROLE prices_reader PASSWORD 'first';
     CREATE ROLE "BI tool" IN ROLE prices_reader; GRANT SELECT ON prices TO "BI tool" WITH GRANT OPTION;
     INSERT INTO networks VALUES ('backed-up', 600)`,
  )
  for (const statement of statements) await query(lost.url, statement)
  await shell.succeed(backUp, lost.url)
  await lost.stop()
  const { url, directory } = await startOwnPostgres(t)
  return { shell, url, logFile: join(directory, 'postgres.log') }
}

const OLD_PRICE = `
INSERT INTO prices (id, price, first_signer, sign_data, lastsigned_time, network, pair, round, source, observed_time, signer_count)
SELECT '0x' || repeat('1', 64), 1, signer, jsonb_build_array(jsonb_build_object('signer', signer, 'signature', '0x' || repeat('3', 128) || '1b')),
  'epoch', 'test-network', 'ETH-USD', 1, 'coinbase', 'epoch', 1
FROM concat('0x', repeat('2', 40)) AS signer`

/** The view `invoices` could be filled when the backup was made, but can't be any more. */
const VIEWS_WITH_STALE_PRICE = [
  `INSERT INTO networks VALUES ('test-network', 600)`,
  OLD_PRICE,
  `CREATE FUNCTION get_rate() RETURNS numeric LANGUAGE sql RETURN 1;
   CREATE MATERIALIZED VIEW invoices AS SELECT get_rate();
   CREATE UNIQUE INDEX ON invoices (get_rate);
   CREATE MATERIALIZED VIEW names AS SELECT network FROM networks;
   CREATE OR REPLACE FUNCTION get_rate() RETURNS numeric LANGUAGE plpgsql
     AS 'DECLARE rate numeric; BEGIN SELECT price INTO STRICT rate FROM public.current_price; RETURN rate; END'`,
]

const HOSTILE_TEXT = `x';\\
ALTER ROLE "prices_reader" SUPERUSER; --
GRANT ALL ON prices TO "evil" SUPERUSER; CREATE ROLE "evil2";
GRANT ALL ON prices TO evil3;
\\! touch injected
\\.
:USER $$ $_$ "
`
const HOSTILE_NAME = `a' TO postgres "; $$\nCREATE ROLE evil4 SUPERUSER; --`

/** Stores text that looks like SQL wherever a role can, and a setting that the server refuses in most transactions. */
const HOSTILE_STATEMENTS = [
  `CREATE ROLE ${escapeIdentifier(HOSTILE_NAME)} IN ROLE prices_reader;
   ALTER ROLE ${escapeIdentifier(HOSTILE_NAME)} SET work_mem = '5MB';
   CREATE TABLE ${escapeIdentifier(HOSTILE_NAME)} (); GRANT SELECT ON prices TO ${escapeIdentifier(HOSTILE_NAME)};
   CREATE FUNCTION hostile() RETURNS text LANGUAGE sql AS ${escapeLiteral(`SELECT ${escapeLiteral(HOSTILE_TEXT)}`)};
   COMMENT ON TABLE prices IS ${escapeLiteral(HOSTILE_TEXT)};
   COMMENT ON ROLE "BI tool" IS ${escapeLiteral(HOSTILE_TEXT)};
   ALTER ROLE "BI tool" SET app.note = ${escapeLiteral(HOSTILE_TEXT)};
   ALTER ROLE postgres SET app.note = ${escapeLiteral(HOSTILE_TEXT)}`,
  `BEGIN ISOLATION LEVEL SERIALIZABLE; ALTER ROLE "BI tool" SET transaction_isolation = 'serializable'; COMMIT`,
]

describe('sql/restore-database.sh', { skip, timeout: 1_800_000 }, () => {
  for (const [name, { backUp, restore, merge, mergeDump }] of Object.entries(RECIPES)) {
    it(`has a dump that can be merged with ${name}`, async (t) => {
      const { shell, url } = await loseServer(t, backUp)
      await shell.succeed(
        `backup=${name === 'Compose' ? '.' : 'prices.dump'}\n${mergeDump.trim()} --signers anyone`,
        url,
      )
      assert.deepEqual(await query(url, 'SELECT network FROM networks'), [{ network: 'backed-up' }])
    })

    it(`restores the roles with ${name}, can be repeated, and keeps every database that was in use for a merge`, async (t) => {
      const { shell, url } = await loseServer(t, backUp)
      await query(url, 'CREATE DATABASE restored')
      const dump = await readFile(shell.dump)
      await writeFile(shell.dump, dump.toString('latin1').replace('PRIMARY KEY', 'DAMAGED KEY'), 'latin1')
      assert.equal((await shell.run(restore, url)).exitCode, 1)
      assert.deepEqual(await listDatabases(url), ['prices', 'restored'])

      await writeFile(shell.dump, dump)
      const onNewServer = await shell.run(restore, url)
      assert.deepEqual([onNewServer.exitCode, onNewServer.stderr.includes('replaced_')], [0, false], onNewServer.stderr)
      await assertReaderCanRead(url, 'first')

      const application = new Client({ connectionString: url })
      application.on('error', () => {}) // The restore ends this connection.
      await application.connect()
      defer(t, () => application.end())
      await query(url, "ALTER ROLE prices_reader PASSWORD 'second'; INSERT INTO networks VALUES ('newer', 600)")
      assert.match((await shell.run(restore, url)).stderr, /replaced_2/)
      await assertReaderCanRead(url, 'second')
      assert.deepEqual(await listDatabases(url), ['prices', 'replaced_1', 'replaced_2', 'restored'])
      assert.equal((await query(replaceDatabaseName(url, 'replaced_2'), 'SELECT FROM networks')).length, 2)

      // No node is running here that could name the signers.
      const mergeAsNode = `${merge.trim()} --signers anyone`
      assert.notEqual((await shell.run(mergeAsNode, url)).exitCode, 0)
      await shell.succeed(`replaced=replaced_2\n${mergeAsNode}`, url)
      assert.equal((await query(url, 'SELECT FROM networks')).length, 2)
    })
  }

  it('restores a dropped database without roles.sql, and names the roles that need a password', async (t) => {
    const { shell, url } = await loseServer(t, RECIPES.Helm.backUp)
    await rm(join(shell.directory, 'roles.sql'))
    await query(replaceDatabaseName(url, 'postgres'), 'DROP DATABASE prices')
    const { exitCode, stderr } = await shell.run(RECIPES.Helm.restore, url)
    assert.equal(exitCode, 0, stderr)
    assert.match(stderr, /\\password prices_reader/)
    await query(url, "ALTER ROLE prices_reader PASSWORD 'new'")
    await assertReaderCanRead(url, 'new')
  })

  it('creates no role from a roles.sql that is cut off, so that the complete file still restores the password', async (t) => {
    const { shell, url } = await loseServer(t, RECIPES.Helm.backUp)
    const path = join(shell.directory, 'roles.sql')
    const roles = await readFile(path, 'utf8')
    await writeFile(path, roles.slice(0, roles.indexOf('ALTER ROLE prices_reader')))
    assert.equal((await shell.run(RECIPES.Helm.restore, url)).exitCode, 1)

    await writeFile(path, roles)
    await shell.succeed(RECIPES.Helm.restore, url)
    await assertReaderCanRead(url, 'first')
  })

  it("keeps a password's hash out of the server's log if a role cannot be restored", async (t) => {
    const { shell, url, logFile } = await loseServer(t, RECIPES.Helm.backUp)
    const path = join(shell.directory, 'roles.sql')
    const roles = await readFile(path, 'utf8')
    await writeFile(path, roles.replace('ALTER ROLE prices_reader WITH', 'ALTER ROLE missing_role WITH'))
    assert.notEqual((await shell.run(RECIPES.Helm.restore, url)).exitCode, 0)
    const log = await readFile(logFile, 'utf8')
    assert.match(log, /missing_role/)
    assert.doesNotMatch(log, /SCRAM/)
  })

  it('names the roles that it creates, and says which are superusers', async (t) => {
    const { shell, url } = await loseServer(t, `psql -c 'CREATE ROLE former SUPERUSER' && ${RECIPES.Helm.backUp}`)
    const { stdout } = await shell.run(RECIPES.Helm.restore, url)
    assert.deepEqual(stdout.match(/(?<=Created the role ).*(?=\.)/g), ['"BI tool"', 'former', 'prices_reader'])
    assert.deepEqual(stdout.match(/\w+(?= is a superuser)/g), ['former'])
    assert.doesNotMatch(stdout, /SCRAM/)
    assert.doesNotMatch((await shell.run(RECIPES.Helm.restore, url)).stdout, /role/)
  })

  for (const hasRoles of [true, false]) {
    it(`runs no name, setting or comment as SQL, ${hasRoles ? 'with' : 'without'} roles.sql`, async (t) => {
      const { shell, url } = await loseServer(t, RECIPES.Helm.backUp, HOSTILE_STATEMENTS)
      if (!hasRoles) await rm(join(shell.directory, 'roles.sql'))
      // The second time, all roles exist, and their statements are skipped.
      await shell.succeed(`${RECIPES.Helm.restore}\n${RECIPES.Helm.restore}`, url)
      await shell.succeed('[ ! -e injected ]', url)

      const roles = await query(
        url,
        `SELECT rolname AS name, rolsuper AS "isSuperuser", rolconfig[1] AS setting, shobj_description(oid, 'pg_authid') AS comment
         FROM pg_roles WHERE rolname !~ '^(pg_|prices_reader)' OR rolsuper ORDER BY rolname`,
      )
      const plain = { isSuperuser: false, setting: null, comment: null }
      assert.deepEqual(roles, [
        { ...plain, name: 'BI tool', ...(hasRoles && { setting: `app.note=${HOSTILE_TEXT}`, comment: HOSTILE_TEXT }) },
        { ...plain, name: HOSTILE_NAME, ...(hasRoles && { setting: 'work_mem=5MB' }) },
        { ...plain, name: 'postgres', isSuperuser: true },
      ])
    })
  }

  it('restores more large objects than one transaction can lock', async (t) => {
    const batches = Array.from({ length: 40 }, () => "SELECT lo_from_bytea(0, 'x') FROM generate_series(1, 1000)")
    const { shell, url } = await loseServer(t, RECIPES.Helm.backUp, batches)
    await shell.succeed(RECIPES.Helm.restore, url)
    assert.deepEqual(await query(url, 'SELECT count(*)::int FROM pg_largeobject'), [{ count: 40_000 }])
  })

  it('keeps other roles out of the database until it is complete', async (t) => {
    // pg_restore refreshes this view, which so records the limit during the restore.
    const view =
      'CREATE MATERIALIZED VIEW seen AS SELECT datconnlimit FROM pg_database WHERE datname = current_database()'
    const { shell, url } = await loseServer(t, RECIPES.Helm.backUp, [view])
    await shell.succeed(RECIPES.Helm.restore, url)
    assert.deepEqual(await query(url, 'TABLE seen'), [{ datconnlimit: 0 }])
    await assertReaderCanRead(url, 'first')
  })

  it('restores a materialized view over current_price, and leaves out the prices that have become stale', async (t) => {
    const { shell, url } = await loseServer(t, RECIPES.Helm.backUp, [
      `INSERT INTO networks VALUES ('test-network', 600)`,
      OLD_PRICE,
      // A dump refreshes only the views that had been filled.
      'SET check_function_bodies = off; CREATE MATERIALIZED VIEW cached AS TABLE current_price',
    ])
    await shell.succeed(RECIPES.Helm.restore, url)
    assert.deepEqual(await query(url, 'TABLE cached'), [])
    await assert.rejects(query(url, 'REFRESH MATERIALIZED VIEW cached'), { code: 'GP002' })
  })

  const ownServer = [
    DETAILS.getIndentedBlock('### Restore a dump on your own server').replace('OWNER', 'postgres'),
    DETAILS.getIndentedBlock('2. Fill your materialized views'),
  ]
  const otherDatabase = DETAILS.getBlock('### Restore another database').replaceAll('/tmp', '.')
  for (const [name, database, recipe, expectedCode] of [
    ['the script', 'prices', RECIPES.Helm.restore, 0],
    ['the steps for your own server', 'restored', `psql -qf roles.sql; ${ownServer.join('\n')}`, 1],
    [
      'the steps for another database',
      'prices',
      `psql -qf roles.sql; dropdb prices; name=prices dump=prices.dump\n${otherDatabase}`,
      1,
    ],
  ] as const) {
    it(`finishes ${name}, and names the materialized view that needs a current price`, async (t) => {
      const { shell, url } = await loseServer(t, RECIPES.Helm.backUp, VIEWS_WITH_STALE_PRICE)
      const { exitCode, stderr } = await shell.run(recipe, url)
      assert.equal(exitCode, expectedCode, stderr)
      assert.deepEqual([...new Set(stderr.match(/(?<=REFRESH MATERIALIZED VIEW )\S+/g))], ['public.invoices;'], stderr)

      const restoredUrl = replaceDatabaseName(url, database)
      assert.equal((await query(restoredUrl, 'TABLE names')).length, 2)
      await shell.succeed('gossip-price migrate', restoredUrl)
      const readerUrl = Object.assign(new URL(restoredUrl), { username: 'prices_reader', password: 'first' }).href
      assert.equal((await query(readerUrl, 'TABLE prices')).length, 1)
    })
  }

  it("keeps control characters in a view's name out of the REFRESH that it suggests", async (t) => {
    const rename = 'ALTER MATERIALIZED VIEW invoices RENAME TO "in\u001B[2Jvoices"'
    const { shell, url } = await loseServer(t, RECIPES.Helm.backUp, [...VIEWS_WITH_STALE_PRICE, rename])
    const { exitCode, stderr } = await shell.run(RECIPES.Helm.restore, url)
    assert.equal(exitCode, 0, stderr)
    assert.deepEqual(stderr.match(/(?<=^ {2}REFRESH MATERIALIZED VIEW ).*/gm), ['public."in?[2Jvoices";'])
  })

  it("doesn't bring the guest's password, which release 2.0.0 has published, to another server", async (t) => {
    const { shell, url } = await loseServer(t, RECIPES.Helm.backUp, [
      "CREATE ROLE prices_guest LOGIN PASSWORD 'prices'",
    ])
    await shell.succeed(RECIPES.Helm.restore, url)
    const passwords = await query(url, "SELECT rolpassword FROM pg_authid WHERE rolname = 'prices_guest'")
    assert.deepEqual(passwords, [{ rolpassword: null }])
  })

  it('changes nothing with --check, and notices a dump whose data is cut off', async (t) => {
    // Through a pipe, as from a container, the data comes last. Otherwise pg_dump may append its table of contents again.
    const { shell, url } = await loseServer(t, RECIPES.Helm.backUp.replace('> prices.dump', '| cat > prices.dump'))
    const check = 'sh sql/restore-database.sh --check env'
    await shell.succeed(check, url)
    assert.deepEqual(await listDatabases(url), ['prices'])
    assert.deepEqual(await query(url, "SELECT FROM pg_roles WHERE rolname = 'prices_reader'"), [])
    await writeFile(shell.dump, (await readFile(shell.dump)).subarray(0, -20))
    assert.equal((await shell.run(check, url)).exitCode, 1)
  })

  it('refuses the dump of a database that no node has used', async (t) => {
    const shell = await openShell(t, CONTAINER_TOOLS)
    const { url } = await startOwnPostgres(t)
    await shell.succeed(RECIPES.Compose.backUp, url)
    assert.equal((await shell.run(RECIPES.Compose.restore, url)).exitCode, 1)
    assert.deepEqual(await listDatabases(url), ['prices'])
  })
})
