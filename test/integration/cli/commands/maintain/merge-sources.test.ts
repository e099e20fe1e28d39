import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { appendFile, chmod, mkdir, readFile, readdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { zstdCompressSync } from 'node:zlib'
import { DUMP_END } from '../../../../../src/db/dump/read-dump.ts'
import { firstVersion } from '../../../../helpers/agreements/members/version-chains.ts'
import { openMergeShell } from '../../../../helpers/cli/merge-shell.ts'
import { STATIC_MEMBERS, mockRunningNode } from '../../../../helpers/cli/mock-node.ts'
import { NODE_FILES, backUp, createFiles } from '../../../../helpers/cli/node-files.ts'
import { runCli, runProcess } from '../../../../helpers/cli/run-cli.ts'
import { readTables } from '../../../../helpers/db/backup-shell.ts'
import { WITHOUT_POOLER, startPooler } from '../../../../helpers/db/pgbouncer.ts'
import { query } from '../../../../helpers/db/postgres-server.ts'
import { dump } from '../../../../helpers/db/dump.ts'
import { createTestDatabase, startOwnPostgres } from '../../../../helpers/db/postgres.ts'
import { openPriceTable } from '../../../../helpers/db/price-tables.ts'
import { createDatabase, getId, readIds, rowAt } from '../../../../helpers/db/short-history.ts'
import { alice, bob, carol, testSigner } from '../../../../helpers/protocol/statements.ts'
import { SIGNERS } from '../../../../helpers/protocol/timestamped-days.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'

const STRANGER = testSigner(91)

describe('gossip-price merge', () => {
  it('chooses the same node as verify beside nodes of two networks', async (t) => {
    const members = [alice, bob, carol]
    const version = firstVersion(members.map((member) => [member, ''] as const))
    const live = await createDatabase(t, [rowAt(0), rowAt(0, [bob], 'open'), rowAt(0, [bob], 'third')])
    await openPriceTable(live).versions.saveVersions([version])
    const source = await createDatabase(t, [
      rowAt(1, [STRANGER]),
      rowAt(2, [STRANGER], 'open'),
      rowAt(3, [STRANGER], 'third'),
    ])
    const { directory, run } = await openMergeShell(t, live)
    await mockRunningNode(t, directory, { databaseUrl: live.url, network: 'open' })
    await mkdir(join(directory, 'second'))
    const membership = { ...STATIC_MEMBERS, version: { ...version.version, id: version.id } }
    await mockRunningNode(t, join(directory, 'second'), {
      databaseUrl: live.url.replace(/\/\/\w+/, '//node'),
      membership,
    })

    const network = ['--network', 'test-network']
    assert.equal((await run('verify', ...network)).exitCode, 0)
    assert.equal((await run('verify', ...network, '--database', live.url)).exitCode, 2)
    assert.match((await run('merge', source.url, ...network)).stdout, /^Added 0 prices/)
    assert.match((await run('merge', source.url, '--pin', version.id)).stdout, /^Added 0 prices/)
    // An open network accepts a stranger's price, but only for itself.
    assert.match((await run('merge', source.url)).stdout, /^Added 1 price.*rows of open were checked only/s)
  })

  it('adds nothing from a source that it cannot read to the end, and names the next step', async (t) => {
    const [sql, live] = [await dump(await createDatabase(t, [rowAt(0)])), await createTestDatabase(t)]
    const bin = await createFiles(t, {})
    const { run, mergeFile } = await openMergeShell(t, live, { PATH: bin })
    const folder = await createFiles(t, { 'prices.dump': 'PGDMP', 'keys.tar': '' })
    const oldBackup = await backUp(await createFiles(t, { ...NODE_FILES, 'postgres/data/PG_VERSION': '9' }))

    for (const [{ exitCode, stdout, stderr }, advice] of [
      [await mergeFile(sql.replace(DUMP_END, '')), /cut off/],
      [await mergeFile(sql, '--source-database', 'other'), /no database other/],
      [await mergeFile(Buffer.from(`\uFEFF${sql}`, 'utf16le')), /iconv -f UTF-16/],
      [await mergeFile(zstdCompressSync(sql)), /zstd -dc/],
      [await mergeFile(oldBackup.tar), /from Postgres 9,/],
      [await mergeFile('PGDMP'), /needs pg_restore/],
      [await mergeFile(execFileSync('tar', ['-C', folder, '-cf', '-', '.'])), /prices\.dump/],
      [await run('merge', folder, ...SIGNERS), /prices\.dump/],
      [await run('merge', 'postgres://user:hunter2@127.0.0.1:1/prices', ...SIGNERS), /127\.0\.0\.1:1/],
      [await run('merge', 'host=127.0.0.1 port=x password=hunter2', ...SIGNERS), /port/],
      [await run('merge', 'user:hunter2@127.0.0.1:1/prices', ...SIGNERS), /URL/],
    ] as const) {
      assert.deepEqual([exitCode, stdout], [1, ''], stderr)
      assert.match(stderr, advice)
      assert.doesNotMatch(stderr, /hunter2|GP_DATABASEURL/)
    }
    assert.deepEqual(await readIds(live), [])
  })

  it("converts an archive with pg_restore, heeds its exit code, and runs none of a dump's SQL", async (t) => {
    const [sql, live] = [await dump(await createDatabase(t, [rowAt(0)])), await createTestDatabase(t)]
    const bin = await createFiles(t, { pg_restore: '#!/bin/sh\nread -r _ code; /bin/cat; exit "$code"' })
    await chmod(join(bin, 'pg_restore'), 0o755)
    const { mergeFile } = await openMergeShell(t, live, { PATH: bin })

    assert.equal((await mergeFile(`PGDMP 1\n${sql}`)).exitCode, 1)
    assert.deepEqual(await readIds(live), [])
    assert.equal((await mergeFile(`PGDMP 0\n${sql.replace(DUMP_END, 'DROP TABLE prices CASCADE;\n$&')}`)).exitCode, 0)
    assert.deepEqual(await readIds(live), [getId(rowAt(0))])
  })

  it("passes pg_dump's formats directory and tar to pg_restore", async (t) => {
    const [sql, live] = [await dump(await createDatabase(t, [rowAt(0)])), await createTestDatabase(t)]
    const bin = await createFiles(t, { pg_restore: '#!/bin/sh\nread -r _; /bin/cat ${4:+"$4/toc.dat"}' })
    await chmod(join(bin, 'pg_restore'), 0o755)
    const { run, mergeFile } = await openMergeShell(t, live, { PATH: bin })

    assert.match((await mergeFile(`toc.dat\0\n${sql}`)).stdout, /^Added 1 price/)
    assert.match((await run('merge', await createFiles(t, { 'toc.dat': sql }), ...SIGNERS)).stdout, /^Added 0 prices/)
  })

  it("takes the source's password from PGPASSWORD", async (t) => {
    const [source, live] = [await createDatabase(t, [rowAt(0)]), await createTestDatabase(t)]
    const { run } = await openMergeShell(t, live, { PGPASSWORD: decodeURIComponent(new URL(source.url).password) })
    const withoutPassword = Object.assign(new URL(source.url), { password: '' }).href
    assert.match((await run('merge', withoutPassword, ...SIGNERS)).stdout, /^Added 1 price/)
  })

  it('names a pooler that ends its transaction', { skip: WITHOUT_POOLER }, async (t) => {
    const [source, live] = [await createDatabase(t, [rowAt(0)]), await createTestDatabase(t)]
    const { run } = await openMergeShell(t, live)
    const pooled = await startPooler(t, live.url, { mode: 'statement' })
    for (const args of [[source.url, '--database', pooled], [pooled]]) {
      const { exitCode, stderr } = await run('merge', ...args, ...SIGNERS)
      assert.equal(exitCode, 1)
      assert.match(stderr, /pooler .* ended a transaction/)
    }
  })

  it('advises a backup of a running Postgres, and reads a stopped one without changing it or using its settings', async (t) => {
    const [server, history] = [await startOwnPostgres(t), await createDatabase(t, [rowAt(0)])]
    const live = await createTestDatabase(t)
    const temporary = await temporaryDirectory(t)
    await chmod(temporary, 0o711)
    const { directory, env, run } = await openMergeShell(t, live, { TMPDIR: temporary })
    await run('merge', history.url, '--database', server.url, ...SIGNERS)
    const folder = await createFiles(t, { 'peer-key': '' })
    await symlink(server.directory, join(folder, 'postgres'))
    assert.match((await run('merge', folder, ...SIGNERS)).stderr, /is running/)

    // backup.test.ts recovers from such a backup.
    const backup = await runCli(['backup', 'node.tar', '--data-dir', folder], { directory })
    assert.equal(backup.exitCode, 0, backup.stderr)
    const names = execFileSync('tar', ['-tf', join(directory, 'node.tar')], { encoding: 'utf8' })
    for (const name of [/backup_label$/m, /base\/\d+\/\d+$/m, /global\/pg_control$/m, /pg_wal\/[0-9A-F]{24}$/m]) {
      assert.match(names, name)
    }

    await query(server.url, "SELECT pg_create_physical_replication_slot('standby')")
    await server.stop()

    const marker = join(await temporaryDirectory(t), 'archived')
    const settings = `archive_mode = on\narchive_command = 'touch ${marker}'\nshared_preload_libraries = 'missing'\n`
    await appendFile(join(server.directory, 'data/postgresql.auto.conf'), settings)
    const readControlFile = () => readFile(join(server.directory, 'data/global/pg_control'))
    const control = await readControlFile()
    const { exitCode, stderr } = await runProcess(['merge', folder, ...SIGNERS], { directory, env })

    assert.equal(exitCode, 0, stderr)
    assert.deepEqual(await readTables(live), await readTables(history))
    assert.deepEqual([await readControlFile(), existsSync(marker), await readdir(temporary)], [control, false, []])
  })

  it('reads a backup that another process writes to standard output, which fails without its prices', async (t) => {
    const [source, live] = [await createDatabase(t, [rowAt(0)]), await createTestDatabase(t)]
    const { directory, env } = await openMergeShell(t, live)
    await writeFile(join(directory, 'peer-key'), '')
    const backup = await runProcess(['backup', '-', '--database', source.url], { directory, env })
    const merged = await runProcess(['merge', '-', ...SIGNERS], { directory, env, stdin: backup.stdout })
    assert.deepEqual([backup.exitCode, merged.exitCode], [0, 0], backup.stderr + merged.stderr)
    assert.deepEqual(await readIds(live), [getId(rowAt(0))])

    const keysOnly = await runProcess(['backup', '-', '--database', `${source.url}_missing`], { directory, env })
    const restored = await runProcess(['restore', '-', '--data-dir', 'new'], { directory, stdin: keysOnly.stdout })
    assert.deepEqual([keysOnly.exitCode, restored.exitCode], [1, 0], keysOnly.stderr + restored.stderr)
  })
})
