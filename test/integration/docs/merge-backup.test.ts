import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { escapeLiteral } from 'pg'
import { runProcess } from '../../helpers/cli/run-cli.ts'
import { openShell, readTables, skip } from '../../helpers/db/backup-shell.ts'
import { query } from '../../helpers/db/postgres-server.ts'
import { NodeNetwork } from '../../helpers/cluster/running-node.ts'
import { FIRST_DAY, TODAY, createHistory } from '../../helpers/db/old-rows.ts'
import { WITHOUT_POOLER, startPooler } from '../../helpers/db/pgbouncer.ts'
import { createTestDatabase, startOwnPostgres } from '../../helpers/db/postgres.ts'
import { openPriceTable } from '../../helpers/db/price-tables.ts'
import { Document, readRepositoryFile } from '../../helpers/documents.ts'
import { signDay } from '../../helpers/protocol/signed-days.ts'
import { alice, bob, carol, round } from '../../helpers/protocol/statements.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'

const MANUAL = new Document('docs/database-backups.md')
const KUBERNETES = new Document('docs/kubernetes.md')
const REPAIRS = new Document('docs/repairs.md')
const SIGNERS = [alice, bob, carol].map(({ address }) => address).join()

const BACK_UP = MANUAL.getBlock('## Dump the database')
const MERGE_DUMP = MANUAL.getBlock('## Merge a backup').trim().replace('node.tar', 'prices.dump')
const MERGE = `${MERGE_DUMP} --signers ${SIGNERS}`
/** For dumps with a timestamp that only stands in for a real one. */
const MERGE_UNCHECKED = `${MERGE_DUMP} --unchecked`
const BACK_UP_AS_1_3 = `pg_dump "$GP_DATABASEURL" --format=custom --file=prices.dump \
  --table='public.(networks|network_versions|prices|equivocations|signed_days|day_stamps)'`

describe('making a backup with the commands from the manual', { skip, timeout: 480_000 }, () => {
  it('keeps the previous backup if it fails', async (t) => {
    const { directory, run } = await openShell(t)
    const { url } = await createTestDatabase(t)
    const recipes = [
      ['prices.dump', BACK_UP],
      ['prices.dump', KUBERNETES.getBlock("With the Helm chart's Postgres:")],
      ['keys.yaml', KUBERNETES.getBlock('Back up the Secret after')],
    ] as const
    for (const [file, commands] of recipes) {
      await writeFile(join(directory, file), 'previous')
      const { exitCode } = await run(commands, `${url}_missing`)
      assert.deepEqual([exitCode, await readFile(join(directory, file), 'utf8')], [1, 'previous'], commands)
    }
  })

  it('does not dump the default database if the URL is not set in the shell', async (t) => {
    const { dump, run } = await openShell(t)
    const { url } = await createTestDatabase(t)
    const { exitCode } = await run(`unset url; ${BACK_UP}`, url)
    assert.notEqual(exitCode, 0)
    assert.equal(existsSync(dump), false)
  })

  it("dumps an application's schema with the role that the manual names", async (t) => {
    const { succeed } = await openShell(t)
    // Roles belong to the whole server.
    const { url } = await startOwnPostgres(t)
    const [createRole = ''] = /CREATE ROLE prices_backup[^`]*/.exec(MANUAL.text) ?? []
    await query(url, `CREATE SCHEMA shop; CREATE TABLE shop.orders (id serial); ${createRole} PASSWORD 'secret'`)
    await succeed('gossip-price migrate', url)
    await succeed(BACK_UP, Object.assign(new URL(url), { username: 'prices_backup', password: 'secret' }).href)
  })

  it('needs to read only our tables in a database that another application shares', async (t) => {
    const { succeed } = await openShell(t)
    const [original, restored] = [await createHistory(t), await createTestDatabase(t)]
    await original.query('CREATE TABLE orders (id serial); CREATE SCHEMA shop; CREATE TABLE shop.prices (id serial)')
    const { role, url } = await original.createRole()
    await original.query(readRepositoryFile('sql/prices-reader.sql').replaceAll('prices_reader', role))
    await succeed(BACK_UP.replace('--format', `--exclude-table='orders*' --exclude-schema=shop --format`), url)

    const writer = await restored.createRole()
    await restored.query(readRepositoryFile('sql/prices-writer.sql').replaceAll('prices_writer', writer.role))
    await succeed(MERGE, writer.url)
    assert.deepEqual(await readTables(restored), await readTables(original))
  })
})

describe('merging a backup with the commands from the manual', { skip, timeout: 1_800_000 }, () => {
  it("sees the rows that others commit meanwhile, whatever the database's default isolation level is", async (t) => {
    const { succeed } = await openShell(t)
    const [original, restored] = [await createHistory(t), await createTestDatabase(t)]
    await succeed(BACK_UP, original.url)
    await restored.query(`
      ALTER DATABASE ${new URL(restored.url).pathname.slice(1)} SET default_transaction_isolation = 'repeatable read';
      CREATE TABLE levels (level text DEFAULT current_setting('transaction_isolation'));
      CREATE FUNCTION record_level() RETURNS trigger LANGUAGE plpgsql
        AS 'BEGIN INSERT INTO public.levels DEFAULT VALUES; RETURN NULL; END';
      CREATE TRIGGER record_level AFTER INSERT ON signed_days FOR EACH STATEMENT EXECUTE FUNCTION record_level()`)
    await succeed(MERGE, restored.url)
    assert.deepEqual(await restored.query('SELECT DISTINCT level FROM levels'), [{ level: 'read committed' }])
  })

  it('makes the signed days or the final rounds of the dump final, and no later ones', async (t) => {
    const { succeed } = await openShell(t)
    const [original, used, unused] = [await createHistory(t), await createTestDatabase(t), await createTestDatabase(t)]
    const quietPeriod = { signer: alice.address, durationMs: 30_000 }
    const readCursor = "SELECT first_open_round AS round FROM price_finality WHERE network = 'test-network'"

    await openPriceTable(used, { quietPeriod }).write([])
    await succeed(BACK_UP, original.url)
    await succeed(MERGE, used.url)
    assert.deepEqual(await used.query(readCursor), await used.query('SELECT max(end_round) AS round FROM signed_days'))

    const withoutReports = await createTestDatabase(t)
    await succeed(MERGE, withoutReports.url)
    assert.deepEqual(await withoutReports.query(readCursor), await used.query(readCursor))

    await openPriceTable(original, { quietPeriod }).write([])
    await original.query('UPDATE signer_quiet_periods SET final_until = to_timestamp(6000)')
    await succeed(BACK_UP, original.url)
    await succeed(MERGE, unused.url)
    assert.deepEqual(await unused.query(readCursor), [{ round: '10' }])
  })

  it('brings back all rows while a node is running, even after loading the dump directly', async (t) => {
    const { directory, run, succeed } = await openShell(t)
    const database = await createHistory(t)
    await database.query(`INSERT INTO day_stamps VALUES ('other', 1, 'signed', 'token', now())`)
    const original = await readTables(database)
    await succeed(BACK_UP, database.url)

    const nodeEnv = { GP_SIGNERS: SIGNERS, GP_HTTPADDR: '127.0.0.1:0' }
    const nodes = await NodeNetwork.open(t, { databaseUrl: database.url, signers: 0, env: nodeEnv })
    const node = await nodes.startNode('node', { GP_DATADIR: directory })
    const countLossWarnings = async (): Promise<number> => {
      const { stdout, stderr } = await runProcess(['health', '--url', node.httpUrl ?? ''], { directory })
      return `${stdout}${stderr}`.split('stored-days').length - 1
    }
    await nodes.until(() => existsSync(join(directory, 'stored-days')), 'the node has recorded the days')
    assert.equal(await countLossWarnings(), 0)

    await database.query('DROP SCHEMA public CASCADE; CREATE SCHEMA public')
    await database.endOthers()
    await nodes.until(() => node.line('warn', /stored-days/) ?? false, 'the node warns about the lost days')
    assert.equal(await countLossWarnings(), 1)

    // A direct load restores `equivocations` without `prices`, which the audit reports if it runs at that moment.
    nodes.expectErrors(node)
    await run('pg_restore -d "$GP_DATABASEURL" prices.dump', database.url)

    for (const attempt of ['first', 'repeated']) {
      await succeed(MERGE_UNCHECKED, database.url)
      assert.deepEqual(await readTables(database), original, attempt)
    }
    const otherErrors = node.logger.at('error').filter((line) => !line.startsWith('FALSE ROW in table equivocations'))
    assert.deepEqual(otherErrors, [])
  })

  for (const options of [
    '--clean --create',
    '--column-inserts --rows-per-insert=10',
    '--inserts --quote-all-identifiers',
    '--inserts --data-only --on-conflict-do-nothing --encoding=LATIN1',
  ]) {
    it(`takes only our rows from a plain dump that was made with ${options}, and runs none of its commands`, async (t) => {
      const { dump, succeed } = await openShell(t)
      const [original, restored] = [await createHistory(t), await createTestDatabase(t)]
      const disguisedRows =
        "a';\n\n-- Data for Name: prices; Type: TABLE DATA; Schema: public;\nINSERT INTO public.prices VALUES (1/0);\n"
      await original.query('CREATE SCHEMA shop; CREATE TABLE shop.prices (note text)')
      await original.query('INSERT INTO shop.prices VALUES ($1)', [disguisedRows])
      await original.query(`
        CREATE FUNCTION shop.disguised() RETURNS text LANGUAGE sql AS ${escapeLiteral(`SELECT $$${disguisedRows}$$`)};
        COMMENT ON TABLE shop.prices IS ${escapeLiteral(disguisedRows)};
        SELECT lo_create(1); COMMENT ON LARGE OBJECT 1 IS ${escapeLiteral(disguisedRows)};
        CREATE TABLE shop."prices; Type: TABLE DATA; Schema: public; '" AS SELECT 1 AS "a;\n\\.\n'"`)
      await original.query(`INSERT INTO day_stamps VALUES ('other', 1, $1, 'token', now())`, [`${disguisedRows}é\\`])
      await succeed(`pg_dump ${options} --file=prices.dump "$GP_DATABASEURL"`, original.url)
      const unsupported =
        'SET newer_setting = 0;\nCREATE EXTENSION provider;\nGRANT ALL ON public.prices TO former_role;\n'
      await writeFile(dump, Buffer.concat([Buffer.from(unsupported), await readFile(dump)]))

      // With --clean --create, loading the dump would drop the original database, and with it this newer row.
      await original.query(`INSERT INTO networks VALUES ('newer', 1)`)
      await restored.query(`INSERT INTO networks VALUES ('newer', 1)`)
      const expected = await readTables(original)
      await succeed(MERGE_UNCHECKED, restored.url)
      assert.deepEqual([await readTables(restored), await readTables(original)], [expected, expected])
    })
  }

  it("reads pg_dump's formats tar and directory, and a dump that was saved on Windows", async (t) => {
    const { succeed } = await openShell(t)
    const original = await createHistory(t)
    for (const options of [
      '--format=tar --file=prices.dump',
      '--format=directory --file=prices.dump',
      String.raw`| sed 's/$/\r/' > prices.dump`,
    ]) {
      const restored = await createTestDatabase(t)
      await succeed(`rm -rf prices.dump && pg_dump "$GP_DATABASEURL" ${options}`, original.url)
      await succeed(MERGE, restored.url)
      assert.deepEqual(await readTables(restored), await readTables(original), options)
    }
  })

  it('fails and restores nothing if the dump is cut off, missing or of another database', async (t) => {
    const { run, succeed } = await openShell(t)
    const [original, restored] = [await createHistory(t), await createTestDatabase(t)]
    const empty = await readTables(restored)
    await succeed('pg_dump --file=plain "$GP_DATABASEURL" && pg_dump -Fc --file=custom "$GP_DATABASEURL"', original.url)

    for (const commands of [
      `head -c -50000 plain > prices.dump; ${MERGE}`,
      `sed '/^COPY public.signed_days/,$d' plain > prices.dump; ${MERGE}`,
      `head -c -5000 custom > prices.dump; ${MERGE}`,
      `gzip < plain | head -c -100 > prices.dump; ${MERGE}`,
      `: > prices.dump; ${MERGE}`,
      `rm prices.dump; ${MERGE}`,
      `pg_dump --schema-only --file=prices.dump "$GP_DATABASEURL"; ${MERGE}`,
      `pg_dump --table=networks --file=prices.dump "$GP_DATABASEURL"; ${MERGE}`,
    ]) {
      const { exitCode } = await run(commands, restored.url)
      assert.deepEqual([exitCode, await readTables(restored)], [1, empty], commands)
    }
  })

  it('accepts the output of pg_dumpall only if it is complete, and one database with our tables is selected', async (t) => {
    const { run, succeed } = await openShell(t)
    const [server, live] = [await startOwnPostgres(t), await createTestDatabase(t)]
    await succeed('gossip-price migrate && createdb --template=prices staging', server.url)
    await query(server.url, `INSERT INTO networks VALUES ('production', 1)`)
    await succeed(`psql staging -c "INSERT INTO networks VALUES ('staging', 1)"`, server.url)
    await succeed('pg_dumpall > all.sql && pg_dumpall --exclude-database=staging > one.sql', server.url)

    for (const commands of [
      'cp all.sql prices.dump',
      `sed '/^COPY public.signed_days/,$d' one.sql > prices.dump`,
      `sed '/^-- Database "staging"/,$d' all.sql > prices.dump`,
    ]) {
      const { exitCode } = await run(`${commands}; ${MERGE}`, live.url)
      assert.deepEqual([exitCode, await live.query('SELECT network FROM networks')], [1, []], commands)
    }
    for (const commands of [
      `cp all.sql prices.dump; ${MERGE} --source-database prices`,
      `cp one.sql prices.dump; ${MERGE}`,
    ]) {
      await succeed(commands, live.url)
      assert.deepEqual(await live.query('SELECT network FROM networks'), [{ network: 'production' }])
    }
  })

  it('works if the dump, the database or both have added columns', async (t) => {
    const { run, succeed } = await openShell(t)
    const original = await createHistory(t)
    const expected = await readTables(original)
    const addColumns = `ALTER TABLE prices ADD "My, ""note""" text, ADD dropped text,
      ADD cents numeric NOT NULL GENERATED ALWAYS AS (price * 100) STORED, ADD number bigint GENERATED ALWAYS AS IDENTITY UNIQUE;
      ALTER TABLE prices DROP dropped`
    const readColumns = 'SELECT id, cents, "My, ""note""" FROM prices ORDER BY id'

    async function assertMergedWithColumns(): Promise<void> {
      const live = await createTestDatabase(t)
      await live.query(addColumns)
      await succeed(MERGE, live.url)
      assert.deepEqual(await live.query(readColumns), await original.query(readColumns))
    }

    await succeed('pg_dump "$GP_DATABASEURL" > prices.dump', original.url)
    await original.query(addColumns)
    await assertMergedWithColumns()

    await original.query(`SET session_replication_role = replica; UPDATE prices SET "My, ""note""" = round`)
    for (const options of ['', '--column-inserts', '--inserts']) {
      await succeed(`pg_dump ${options} "$GP_DATABASEURL" > prices.dump`, original.url)
      await assertMergedWithColumns()

      const plain = await createTestDatabase(t)
      const { exitCode, stderr } = await run(MERGE, plain.url)
      assert.match(stderr, /warning: .*note/)
      assert.equal(exitCode, 0, stderr)
      assert.deepEqual(await readTables(plain), expected)
    }
  })

  for (const [failure, backUp, restoreOptions] of [
    ['a dump by the recipe of release 1.3', BACK_UP_AS_1_3, ''],
    ['an interruption', BACK_UP, '--section=pre-data --section=data'],
  ] as const) {
    it(`is the way out if pg_restore has left an incomplete database because of ${failure}`, async (t) => {
      const { run, succeed } = await openShell(t)
      const [original, incomplete] = [await createHistory(t), await createTestDatabase(t, { migrated: false })]
      await succeed(backUp, original.url)
      await run(`pg_restore ${restoreOptions} --dbname="$GP_DATABASEURL" prices.dump`, incomplete.url)
      for (const commands of ['gossip-price migrate', MERGE]) {
        const { exitCode, stderr } = await run(commands, incomplete.url)
        const [, heading] = /"([^"]+)" in docs\/repairs\.md/.exec(stderr) ?? []
        assert.ok(exitCode !== 0 && REPAIRS.text.includes(`## ${heading}\n`), stderr)
      }

      const empty = await createTestDatabase(t, { migrated: false })
      await succeed(MERGE, empty.url)
      assert.deepEqual(await readTables(empty), await readTables(original))
    })
  }

  it('works through a pooler, whose sessions neither it nor a backup changes', { skip: WITHOUT_POOLER }, async (t) => {
    const { run, succeed } = await openShell(t)
    const [original, restored] = [await createHistory(t), await createTestDatabase(t)]
    const pooledUrl = await startPooler(t, restored.url, { mode: 'transaction' })
    restored.defer(() => restored.endOthers())
    assert.equal((await run(BACK_UP, pooledUrl)).exitCode, 1)
    await succeed(BACK_UP, original.url)
    await succeed(MERGE, pooledUrl)
    assert.deepEqual(await readTables(restored), await readTables(original))
    const copy = await createTestDatabase(t)
    await succeed(MERGE.replace('prices.dump', pooledUrl), copy.url)
    assert.deepEqual(await readTables(copy), await readTables(original))

    const changedSettings = "SELECT name FROM pg_settings WHERE source = 'session' AND name <> 'application_name'"
    const { stdout, stderr } = await run(
      `psql "$GP_DATABASEURL" -Atc "SELECT FROM current_price" -c "${changedSettings}"`,
      pooledUrl,
    )
    assert.deepEqual([stdout.trim(), stderr], ['', ''])
  })
})

it('accepting the loss of void days deletes only the records that no recent one depends on', async (t) => {
  const database = await createHistory(t)
  const listDays = async () =>
    (await database.query<{ day: number }>('SELECT day FROM signed_days ORDER BY day')).map(({ day }) => day)
  const deleteVoidDays = () => database.query(REPAIRS.getBlock('To accept the loss, run this'))
  function signWithoutHistory(day: number) {
    const [from, before] = [round(day * 144), round((day + 1) * 144)]
    const signedDay = signDay(day as DayNumber, [{ pair: 'ETH-USD', round: from, ids: [] }])
    return openPriceTable(database).days.saveDay(signedDay, { from, before })
  }

  await signWithoutHistory(TODAY)
  const before = await listDays()
  await deleteVoidDays()
  assert.deepEqual([before[0], await listDays()], [FIRST_DAY, before.filter((day) => day !== TODAY - 8)])

  await signWithoutHistory(TODAY + 8)
  await deleteVoidDays()
  assert.deepEqual(await listDays(), [TODAY + 8])
  assert.equal((await openPriceTable(database).days.listRecordIds()).length, 1)
})

it('a backup can be merged after an ORM has emptied the unsigned times', { skip }, async (t) => {
  const { succeed } = await openShell(t)
  const [original, restored] = [await createHistory(t), await createTestDatabase(t)]
  for (const table of ['prices', 'equivocations']) {
    await original.query(`
      ALTER TABLE ${table} ALTER created_time DROP NOT NULL, ALTER lastsigned_time DROP NOT NULL;
      SET session_replication_role = replica;
      UPDATE ${table} SET created_time = NULL, lastsigned_time = CASE WHEN id < '0x8' THEN lastsigned_time END`)
  }
  await succeed(BACK_UP, original.url)
  await succeed(MERGE, restored.url)
  const readIds = 'SELECT id FROM prices UNION ALL SELECT id FROM equivocations ORDER BY id'
  assert.deepEqual(await restored.query(readIds), await original.query(readIds))
})
