import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { readFile, readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { firstVersion } from '../../../../helpers/agreements/members/version-chains.ts'
import { mockRunningNode } from '../../../../helpers/cli/mock-node.ts'
import { createFiles } from '../../../../helpers/cli/node-files.ts'
import { runCli } from '../../../../helpers/cli/run-cli.ts'
import { readTables } from '../../../../helpers/db/backup-shell.ts'
import { type TestDatabase, createTestDatabase } from '../../../../helpers/db/postgres.ts'
import { priceRow } from '../../../../helpers/db/price-rows.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { createDatabase, readIds, rowAt, saveDay, writeRows } from '../../../../helpers/db/short-history.ts'
import { readRepositoryFile } from '../../../../helpers/documents.ts'
import { alice, dave, price } from '../../../../helpers/protocol/statements.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const KEY_FILES = {
  'signing-key.json': JSON.stringify({ address: alice.address.slice(2) }),
  'signing-key.password': 'secret',
}

/** A stopped node that has used this database, and a directory for its backups. */
async function openNode(t: TestContext, { url }: TestDatabase) {
  const { host, pathname } = new URL(url)
  const dataDir = await createFiles(t, { ...KEY_FILES, 'external-database': `node@${host}${pathname}\n` })
  const directory = await temporaryDirectory(t)
  const run = (...args: string[]) => runCli(args, { directory })
  const backUp = (databaseUrl = url, ...flags: string[]) =>
    runCli(['backup', 'node.tar', ...flags], { directory, env: { GP_DATADIR: dataDir, GP_DATABASEURL: databaseUrl } })
  return { dataDir, directory, run, backUp }
}

describe('a backup of a node with its own Postgres', () => {
  it("brings back every table from several pieces, and needs only the reader's role", async (t) => {
    const rows = Array.from({ length: 9 }, (_, index) => rowAt(index, [dave], 'other'))
    const original = await createDatabase(t, [rowAt(0), ...rows])
    await writeRows(original, [priceRow({ price: price('1') }), rowAt(1)])
    const { record } = await saveDay(original, rowAt(0))
    const table = openPriceTable(original)
    await table.versions.saveVersions([firstVersion([[alice, 'é']], { minimum: 1 })])
    await table.timestamps.saveTimestamp({ day: record.day, text: '{}', token: 'AAAA', timeMs: 1_000 })
    await original.query(`
      CREATE TABLE orders (id serial);
      ALTER TABLE prices ADD note text COMPRESSION pglz;
      SET session_replication_role = replica;
      UPDATE prices SET note = E'é\\t\\\\' || repeat(id, 11500)`)
    const reader = await original.createRole()
    await original.query(readRepositoryFile('sql/prices-reader.sql').replaceAll('prices_reader', reader.role))
    const { directory, run, backUp } = await openNode(t, original)

    const backup = await backUp(reader.url)
    assert.equal(backup.exitCode, 0, backup.stderr)
    assert.match(backup.stderr, /: public\.orders\./)
    assert.ok((await readFile(join(directory, 'node.tar'))).includes('prices.sql.000002.last'))

    // Neither an application's rows nor a node that has only connected keep a database from counting as empty.
    const empty = await createTestDatabase(t)
    await empty.query('ALTER TABLE prices ADD note text; CREATE TABLE orders AS SELECT 1 AS id')
    await openPriceTable(empty).write([])
    const { exitCode, stderr } = await run('restore', 'node.tar', '--data-dir', 'new', '--database', empty.url)
    assert.equal(exitCode, 0, stderr)
    const tables = await readTables(original)
    assert.deepEqual(
      Object.keys(tables).filter((name) => (tables[name] as unknown[]).length === 0),
      [],
    )
    assert.ok(JSON.stringify(await readTables(empty)) === JSON.stringify(tables), 'the tables are equal')
    assert.deepEqual(await readdir(join(directory, 'new')), [
      'external-database',
      'node.lock',
      ...Object.keys(KEY_FILES),
    ])
  })

  it('gets the URL from the running node, is silent with --quiet, and can be merged despite generated columns', async (t) => {
    const [original, live] = [await createDatabase(t, [rowAt(0)]), await createDatabase(t, [rowAt(1)])]
    // Postgres computes a generated column again, so a dump must have neither its name nor its values.
    await original.query(`
      CREATE TABLE orders ();
      ALTER TABLE prices ADD dropped text, ADD cents numeric GENERATED ALWAYS AS (price * 100) STORED, ADD note text DEFAULT 'kept';
      ALTER TABLE prices DROP dropped;
      ALTER TABLE networks ADD label text GENERATED ALWAYS AS (upper(network)) STORED`)
    await live.query('ALTER TABLE prices ADD note text, ADD cents numeric GENERATED ALWAYS AS (price * 100) STORED')
    const { dataDir, directory, run, backUp } = await openNode(t, original)
    await mockRunningNode(t, dataDir, { databaseUrl: original.url })
    assert.deepEqual(await backUp('', '--quiet'), { exitCode: 0, stdout: '', stderr: '' })

    const { stderr } = await run('restore', 'node.tar', '--data-dir', 'new')
    assert.match(stderr, /gossip-price merge node\.tar.*Start the node/s)
    await writeFile(join(directory, 'node.tgz'), gzipSync(await readFile(join(directory, 'node.tar'))))
    const merged = await run('merge', 'node.tgz', '--database', live.url, '--unchecked')
    assert.equal(merged.exitCode, 0)
    assert.match(merged.stdout, /backup was made at \d{4}-/)
    assert.deepEqual(await live.query('SELECT note, cents = price * 100 AS computed FROM prices ORDER BY round'), [
      { note: 'kept', computed: true },
      { note: null, computed: true },
    ])
  })

  it('saves the keys without replacing a backup, if the database is down, is another one, or fails halfway', async (t) => {
    const [database, other] = [await createDatabase(t, [rowAt(0)]), await createTestDatabase(t)]
    const { directory, run, backUp } = await openNode(t, database)
    await writeFile(join(directory, 'node.tar'), 'previous')
    const wrongPassword = Object.assign(new URL(database.url), { password: 'hunter2' }).href
    await database.query(`
      ALTER TABLE networks ADD padding text;
      UPDATE networks SET padding = repeat('x', 4100000);
      ALTER TABLE day_stamps RENAME TO stamps;
      CREATE VIEW day_stamps AS SELECT 1 / 0 AS day`)

    for (const [index, url] of [wrongPassword, other.url, database.url].entries()) {
      const { exitCode, stderr } = await backUp(url, '--quiet')
      const keysOnly = `node.tar.keys-only-${index + 1}`
      assert.equal(exitCode, 1)
      assert.ok(stderr.includes(keysOnly) && !stderr.includes('hunter2'), stderr)
      assert.equal(await readFile(join(directory, 'node.tar'), 'utf8'), 'previous')
    }

    assert.equal((await run('restore', 'node.tar.keys-only-3', '--data-dir', 'a', '--database', other.url)).exitCode, 1)
    const restored = await run('restore', 'node.tar.keys-only-3', '--data-dir', 'new')
    assert.deepEqual([restored.exitCode, restored.stderr.includes('gossip-price merge')], [0, false])
    assert.ok(existsSync(join(directory, 'new/signing-key.json')))
  })

  it("sends a writer's role to prices_migrator before it mentions the privilege to own the tables", async (t) => {
    const [original, empty] = [await createDatabase(t, [rowAt(0)]), await createTestDatabase(t, { migrated: false })]
    const { run, backUp } = await openNode(t, original)
    await backUp()
    const writer = await empty.createRole()
    const { exitCode, stderr } = await run('restore', 'node.tar', '--data-dir', 'new', '--database', writer.url)
    assert.equal(exitCode, 1)
    assert.deepEqual(stderr.match(/prices_migrator|GRANT CREATE/g), ['prices_migrator', 'GRANT CREATE'])
  })

  it('restores nothing if the database has prices or the backup is corrupt, and fails if rows are left out', async (t) => {
    const [original, empty] = [await createDatabase(t, [rowAt(0)]), await createTestDatabase(t)]
    const { directory, run, backUp } = await openNode(t, original)
    await backUp()
    const tar = await readFile(join(directory, 'node.tar'), 'latin1')
    await writeFile(join(directory, 'corrupt.tar'), tar.replace('coinbase', 'coinbasf'), 'latin1')
    const restore = (file: string, { url }: TestDatabase) =>
      run('restore', file, '--data-dir', 'new', '--database', url)

    for (const { exitCode } of [await restore('node.tar', original), await restore('corrupt.tar', empty)]) {
      assert.equal(exitCode, 1)
    }
    assert.equal((await run('merge', 'corrupt.tar', '--database', empty.url, '--unchecked')).exitCode, 1)
    assert.deepEqual([await readIds(empty), existsSync(join(directory, 'new/signing-key.json'))], [[], false])

    await empty.query('ALTER TABLE prices ADD CHECK (false)')
    assert.equal((await restore('node.tar', empty)).exitCode, 1)
    assert.ok(existsSync(join(directory, 'new/signing-key.json')))
  })
})
