import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { rm, stat, symlink, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { createBackup } from '../../../../src/cli/backup/create-backup.ts'
import { describeMissingParts } from '../../../../src/cli/backup/missing-parts.ts'
import { requireNodeDirectory } from '../../../../src/cli/backup/node-directory.ts'
import { lockFile } from '../../../../src/db/disk/sqlite.ts'
import { NODE_FILES, backUp, createFiles, readFiles } from '../../../helpers/cli/node-files.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

async function unpackWithTar(t: TestContext, input: Buffer, ...paths: string[]) {
  const directory = await temporaryDirectory(t)
  execFileSync('tar', ['-C', directory, '-xf', '-', ...paths], { input })
  await rm(join(directory, '.restoring'), { recursive: true, force: true })
  return readFiles(directory)
}

describe('a backup', () => {
  it("is an ordinary tar with the operator's files, and without the signing history", async (t) => {
    const saved = { ...NODE_FILES, [`sources/${'long-'.repeat(30)}.yaml`]: 'pairs' }
    const leftOut = ['node.sqlite', 'node.sqlite-wal', 'old/node.sqlite', 'connection.json', 'replaced-1/peer-key']
    const { tar } = await backUp(
      await createFiles(t, { ...saved, ...Object.fromEntries(leftOut.map((name) => [name, ''])) }),
    )

    assert.deepEqual(await unpackWithTar(t, tar), saved)
    assert.deepEqual(await unpackWithTar(t, tar, './postgres/password'), { 'postgres/password': 'secret' })
  })

  it('follows links except to a parent, and warns about a broken one', async (t) => {
    const dataDir = await createFiles(t, { 'peer-key': 'peer' })
    const secrets = await createFiles(t, { key: 'linked' })
    await symlink(join(secrets, 'key'), join(dataDir, 'signing-key.json'))
    await symlink(join(secrets, 'missing'), join(dataDir, 'signing-key.password'))
    await symlink(dataDir, join(dataDir, 'loop'))

    const { tar, warnings } = await backUp(dataDir)
    assert.deepEqual(await unpackWithTar(t, tar), { 'peer-key': 'peer', 'signing-key.json': 'linked' })
    assert.equal(warnings.length, 1)
  })

  it('lists the SHA-256 of each file as sha256sum does', async (t) => {
    const { tar } = await backUp(await createFiles(t, { 'peer-key': 'abc', 'two\nlines': 'abc' }))
    const list = execFileSync('tar', ['-xOf', '-', './.restoring/sha256sums'], { input: tar, encoding: 'utf8' })
    const digest = 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad'
    assert.equal(list, `${digest}  ./peer-key\n\\${digest}  ./two\\nlines\n`)
  })

  it('fails if a part of the database links to a missing disk', async (t) => {
    for (const path of ['postgres', 'postgres/data', 'postgres/data/base', 'postgres/data/base/1']) {
      const dataDir = await createFiles(t, NODE_FILES)
      await rm(join(dataDir, path), { recursive: true })
      await symlink('missing', join(dataDir, path))
      await assert.rejects(backUp(dataDir), { code: 'cannot-copy', message: new RegExp(`/${path} `) })
    }
  })

  it('only warns about a link to a missing disk that has none of the rows', async (t) => {
    for (const [path, files] of [
      ['postgres/data/base/pgsql_tmp', NODE_FILES],
      ['postgres', { 'peer-key': '', 'external-database': '' }],
    ] as const) {
      const dataDir = await createFiles(t, files)
      await symlink('missing', join(dataDir, path))
      assert.ok((await backUp(dataDir)).warnings.join().includes(join(dataDir, path)), path)
    }
  })

  it('warns about earlier backups in the data directory, but not about rotated logs', async (t) => {
    const backups = ['node.tar', 'node.tar.gz.new', 'backups/monday.gz', 'backups/monday.tar-1', 'node.zst']
    const others = ['node.log.1.gz', 'node.target', 'postgres/17/node_modules/a.tgz']
    const files = Object.fromEntries([...backups, ...others].map((name) => [name, '']))
    const { warnings } = await backUp(await createFiles(t, { ...NODE_FILES, ...files }))
    const isReported = (name: string) => warnings.some((warning) => warning.includes(`/${name} `))
    assert.deepEqual([...backups, ...others].filter(isReported), backups)
  })

  it('fails if a stopped Postgres has run meanwhile, as it can if the lock is on a read-only mount', async (t) => {
    const dataDir = await createFiles(t, NODE_FILES)
    const source = { dataDir, logger: new RecordingLogger(), warn: assert.fail, destination: await stat('/') }
    await assert.rejects(
      async () => {
        for await (const chunk of createBackup(source)) {
          if (chunk.includes('./postgres/data/base/1'))
            await utimes(join(dataDir, 'postgres/data/global/pg_control'), 1, 1)
        }
      },
      { code: 'postgres-unavailable' },
    )
  })

  it('is never written into the data directory', async (t) => {
    const dataDir = await createFiles(t, { ...NODE_FILES, 'backups/node.tar': '' })
    for (const destination of ['.', 'backups', 'backups/node.tar']) {
      await assert.rejects(backUp(dataDir, join(dataDir, destination)), { code: 'bad-destination' })
    }
  })

  it("is written although another program has left files in Postgres's directory for tablespaces", async (t) => {
    const saved = { ...NODE_FILES, 'postgres/data/pg_tblspc/.DS_Store': '', 'postgres/data/pg_tblspc/1.keep': '' }
    const { tar } = await backUp(await createFiles(t, saved))
    assert.deepEqual(await unpackWithTar(t, tar), saved)
  })

  it('fails if Postgres has crashed, is starting, or has a tablespace', async (t) => {
    const crashed = await createFiles(t, { ...NODE_FILES, 'postgres/data/postmaster.pid': '0' })
    await assert.rejects(backUp(crashed), { code: 'postgres-unavailable' })

    const starting = await createFiles(t, NODE_FILES)
    using _lock = { [Symbol.dispose]: lockFile(join(starting, 'postgres/start.lock')) ?? assert.fail() }
    await assert.rejects(backUp(starting), { code: 'postgres-unavailable' })

    const withTablespace = await createFiles(t, { ...NODE_FILES, 'postgres/data/pg_tblspc/16384': '' })
    await assert.rejects(backUp(withTablespace), { code: 'cannot-copy' })
  })

  it("refuses a cluster's directories and an empty one, but not a single node next to a cluster", async (t) => {
    const root = await createFiles(t, {
      'cluster.lock': '',
      'node1/peer-key': '',
      'node/peer-key': '',
      'home/.bashrc': '',
    })
    assert.throws(() => requireNodeDirectory(root), { code: 'cluster' })
    assert.throws(() => requireNodeDirectory(join(root, 'node1')), { code: 'cluster' })
    assert.throws(() => requireNodeDirectory(join(root, 'home')), { code: 'not-a-node' })
    requireNodeDirectory(join(root, 'node'))
  })

  it('reports a key or a database that is elsewhere', async (t) => {
    const describeMissing = async (files: Record<string, string>) =>
      describeMissingParts(await createFiles(t, files)).join()
    assert.equal(await describeMissing(NODE_FILES), '')
    assert.match(await describeMissing({ ...NODE_FILES, 'external-database': '' }), /GP_DATABASEURL/)
    assert.match(await describeMissing({ 'signing-key.json': '' }), /signing-key\.password/)
    assert.match(await describeMissing({ 'peer-key': '' }), /signing-key\.json.*database/)
  })
})
