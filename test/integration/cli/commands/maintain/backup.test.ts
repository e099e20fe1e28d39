import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { chown, cp, open, readFile, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import { type TestContext, describe, it } from 'node:test'
import { startEmbeddedPostgres } from '../../../../../src/db/embedded/embedded-postgres.ts'
import { findPostmaster } from '../../../../../src/db/embedded/postmaster.ts'
import { systemClock } from '../../../../../src/lib/clock.ts'
import { startCommand } from '../../../../helpers/cli/child-process.ts'
import { limitFileSize } from '../../../../helpers/cli/file-size-limit.ts'
import { NODE_FILES, backUp, createFiles, readFiles } from '../../../../helpers/cli/node-files.ts'
import { runCli, runProcess, spawnCli } from '../../../../helpers/cli/run-cli.ts'
import { query } from '../../../../helpers/db/postgres-server.ts'
import { defer } from '../../../../helpers/defer.ts'
import { ROOT } from '../../../../helpers/documents.ts'
import { RecordingLogger } from '../../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../../helpers/temporary-directory.ts'
import { TIMEOUT_MS, until } from '../../../../helpers/until.ts'

const CAN_MOUNT = spawnSync('unshare', ['--mount', 'true']).status === 0

async function startPostgres(t: TestContext, dataDir: string) {
  const components = { clock: systemClock, logger: new RecordingLogger() }
  const postgres = await startEmbeddedPostgres(components, { directory: join(dataDir, 'postgres'), database: 'prices' })
  defer(t, () => postgres.stop())
  return postgres
}

/** Starts a backup to a pipe that nobody reads yet, and waits until Postgres is blocked by that. */
async function startStalledBackup(t: TestContext, dataDir: string, url: string) {
  const child = spawnCli(['backup', '-', '--data-dir', dataDir], { directory: await temporaryDirectory(t) })
  defer(t, () => void child.kill('SIGKILL'))
  const exited = once(child, 'exit')
  const isSending = async () =>
    (await query(url, `SELECT FROM pg_stat_progress_basebackup WHERE phase = 'streaming database files'`)).length > 0
  // Reading the few files before the database is not enough to let the server finish.
  const start: Buffer[] = []
  await until(async () => {
    start.push(child.stdout.read() ?? Buffer.alloc(0))
    return isSending()
  }, 'Postgres is sending its files')
  return async () => {
    const tar = Buffer.concat([...start, await buffer(child.stdout)])
    return { tar, exitCode: (await exited)[0] }
  }
}

describe('gossip-price backup', { timeout: TIMEOUT_MS }, () => {
  it("refuses to write after npm's banner or an earlier backup, where restore would not find it", async (t) => {
    const directory = await createFiles(t, { 'node.tar': 'previous' })
    const args = ['backup', '-', '--data-dir', await createFiles(t, NODE_FILES)]
    const appending = startCommand(t, args, { directory, through: ['sh', '-c', 'exec "$@" >> node.tar', 'sh'] })
    assert.equal(await appending.ended, 1)
    assert.deepEqual(await readFiles(directory), { 'node.tar': 'previous' })

    for (const [logLevel, exitCode] of Object.entries({ error: 1, silent: 0 })) {
      const env = { npm_lifecycle_event: 'gossip-price', npm_config_loglevel: logLevel }
      assert.equal((await runProcess(args, { directory, env })).exitCode, exitCode, logLevel)
    }
  })

  it('fails on a full disk, and keeps the previous backup', async (t) => {
    const [dataDir, directory] = [await createFiles(t, NODE_FILES), await createFiles(t, { 'node.tar': 'previous' })]
    const toFile = startCommand(t, ['backup', 'node.tar', '--data-dir', dataDir], { directory, ...limitFileSize() })
    assert.equal(await toFile.ended, 1)
    assert.deepEqual(await readFiles(directory), { 'node.tar': 'previous' })

    const redirected = { directory, ...limitFileSize('> node.tar.new') }
    assert.equal(await startCommand(t, ['backup', '-', '--data-dir', dataDir], redirected).ended, 1)
  })

  it('fails on a closed pipe', async (t) => {
    const dataDir = await createFiles(t, NODE_FILES)
    const child = spawnCli(['backup', '-', '--data-dir', dataDir], { directory: await temporaryDirectory(t) })
    child.stdout.destroy()
    const [stderr, [exitCode]] = await Promise.all([text(child.stderr), once(child, 'exit')])
    assert.equal(exitCode, 1, stderr)
  })

  it('keeps the previous backup after Ctrl-C', async (t) => {
    const [dataDir, directory] = [await temporaryDirectory(t), await createFiles(t, { 'node.tar': 'previous' })]
    await startPostgres(t, dataDir)
    const { pid } = (await findPostmaster(join(dataDir, 'postgres/data'))) ?? assert.fail()
    process.kill(pid, 'SIGSTOP')
    defer(t, () => void process.kill(pid, 'SIGCONT'))

    const command = startCommand(t, ['backup', 'node.tar', '--data-dir', dataDir], { directory })
    await until(async () => (await readdir(directory)).length > 1, 'there is a draft')
    command.send('SIGINT')
    assert.equal(await command.ended, 'SIGINT')
    assert.deepEqual(await readFiles(directory), { 'node.tar': 'previous' })
  })

  it('is consistent, although the database is written and checkpointed meanwhile', async (t) => {
    const [dataDir, directory] = [await temporaryDirectory(t), await temporaryDirectory(t)]
    const { url } = await startPostgres(t, dataDir)
    await query(url, 'CREATE TABLE orders (id int PRIMARY KEY)')
    const finishBackup = await startStalledBackup(t, dataDir, url)
    for (const id of [1, 2, 3]) {
      await query(url, `INSERT INTO orders VALUES (${id}); SELECT pg_switch_wal()`)
      await query(url, 'CHECKPOINT')
    }
    const { tar, exitCode } = await finishBackup()
    assert.equal(exitCode, 0)

    await writeFile(join(directory, 'node.tar'), tar)
    assert.equal((await runProcess(['restore', 'node.tar', '--data-dir', 'restored'], { directory })).exitCode, 0)
    const restored = await startPostgres(t, join(directory, 'restored'))
    assert.deepEqual(await query(restored.url, 'SELECT sum(id)::int FROM orders'), [{ sum: 6 }])
  })

  it('lets Postgres stop, and then fails with a tar that is not restored', async (t) => {
    const [dataDir, directory] = [await temporaryDirectory(t), await temporaryDirectory(t)]
    const postgres = await startPostgres(t, dataDir)
    const finishBackup = await startStalledBackup(t, dataDir, postgres.url)
    await postgres.stop()
    const { tar, exitCode } = await finishBackup()
    assert.equal(exitCode, 1)

    await writeFile(join(directory, 'node.tar'), tar)
    assert.equal((await runProcess(['restore', 'node.tar'], { directory })).exitCode, 1)
  })

  it("follows a link to a running server's settings, and names one to its tables", async (t) => {
    const [dataDir, directory] = [await temporaryDirectory(t), await temporaryDirectory(t)]
    const options = { directory, env: { GP_DATADIR: dataDir } }
    await startPostgres(t, dataDir)
    async function replaceWithLink(name: string) {
      await rename(join(dataDir, 'postgres/data', name), join(dataDir, 'postgres', `other-${name}`))
      await symlink(`../other-${name}`, join(dataDir, 'postgres/data', name))
    }

    await replaceWithLink('pg_hba.conf')
    assert.equal((await runProcess(['backup', 'node.tar'], options)).exitCode, 0)
    assert.ok((await readFile(join(directory, 'node.tar'))).includes('./postgres/data/pg_hba.conf'))

    await rm(join(directory, 'node.tar'))
    await replaceWithLink('base')
    const { exitCode, stderr } = await runProcess(['backup', 'node.tar'], options)
    assert.equal(exitCode, 1)
    assert.ok(stderr.includes(join(dataDir, 'postgres/data/base')), stderr)
    assert.deepEqual(await readdir(directory), [])
  })

  it('leads to a repair if a page is damaged, and works after it', async (t) => {
    const [dataDir, directory] = [await temporaryDirectory(t), await temporaryDirectory(t)]
    const options = { directory, env: { GP_DATADIR: dataDir } }
    const { url } = await startPostgres(t, dataDir)
    await query(url, 'CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1); CHECKPOINT')
    const [index] = await query<{ path: string }>(url, `SELECT pg_relation_filepath('orders_pkey') AS path`)
    {
      await using file = await open(join(dataDir, 'postgres/data', index?.path ?? assert.fail()), 'r+')
      await file.write('damage', 12_000)
    }

    const { exitCode, stderr } = await runProcess(['backup', 'node.tar'], options)
    assert.equal(exitCode, 1)
    assert.match(stderr, /docs\/data-directory\.md/)
    await query(url, 'REINDEX DATABASE prices')
    assert.equal((await runProcess(['backup', 'node.tar'], options)).exitCode, 0)
  })

  it('saves a stopped node from a read-only mount', { skip: !CAN_MOUNT && 'needs the right to mount' }, async (t) => {
    for (const lockFiles of [{}, { 'postgres/start.lock': '' }]) {
      const [dataDir, directory] = [await createFiles(t, { ...NODE_FILES, ...lockFiles }), await temporaryDirectory(t)]
      await chown(join(dataDir, 'postgres'), 1234, 1234)
      const through = ['unshare', '--mount', 'sh', '-c', 'mount --bind -o ro "$0" "$0" && exec "$@"', dataDir]
      assert.equal(
        await startCommand(t, ['backup', 'node.tar', '--data-dir', dataDir], { directory, through }).ended,
        0,
      )
      assert.ok((await readFile(join(directory, 'node.tar'))).includes('./postgres/data/base/1'))
    }
  })

  it('warns about a file inside the installed package, but not about one next to it', async (t) => {
    const modules = join(await temporaryDirectory(t), 'node_modules')
    const installed = join(modules, 'gossip-price')
    await cp(join(ROOT, 'dist'), join(installed, 'dist'), {
      recursive: true,
      filter: (path) => !path.includes('dist/cache'),
    })
    await cp(join(ROOT, 'package.json'), join(installed, 'package.json'))
    const env = { GP_DATADIR: await createFiles(t, NODE_FILES) }
    const options = { directory: installed, main: join(installed, 'dist/main.js'), env }

    assert.match((await runProcess(['backup', 'node.tar'], options)).stderr, /docs\/install\.md/)
    assert.match((await runProcess(['keys', 'new', '--light', '--out', 'k.json'], options)).stderr, /docs\/install\.md/)
    assert.equal((await runProcess(['backup', '../gossip-price.tar'], options)).stderr, '')
  })
})

describe('gossip-price restore', { timeout: TIMEOUT_MS }, () => {
  it('leaves no files after Ctrl-C, and works afterwards', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    const directory = await temporaryDirectory(t)
    const args = ['restore', '-', '--data-dir', directory]
    const interrupted = spawnCli(args, { directory })
    interrupted.stdin.write(tar.subarray(0, 20_000))
    await until(() => existsSync(join(directory, '.restoring/postgres/data')), 'some files are unpacked')
    interrupted.kill('SIGINT')
    assert.deepEqual(await once(interrupted, 'exit'), [null, 'SIGINT'])
    assert.deepEqual(await readFiles(directory), {})

    const repeated = spawnCli(args, { directory })
    repeated.stdin.end(tar)
    assert.deepEqual(await once(repeated, 'exit'), [0, null])
    assert.deepEqual(await readFiles(directory), NODE_FILES)
  })

  it('leaves no files on a full disk, even if only the end of a file is lost', async (t) => {
    const { tar } = await backUp(await createFiles(t, { 'peer-key': 'x'.repeat(2_000) }))
    const directory = await temporaryDirectory(t)
    await writeFile(join(directory, 'node.tar'), tar)
    const command = startCommand(t, ['restore', 'node.tar', '--data-dir', 'node'], { directory, ...limitFileSize() })
    assert.equal(await command.ended, 1)
    assert.deepEqual(await readFiles(join(directory, 'node')), {})
  })
})

describe('gossip-price restore --replace', { timeout: TIMEOUT_MS }, () => {
  it('refuses while Postgres runs, and afterwards brings back its rows and names the old files', async (t) => {
    const [dataDir, directory] = [await temporaryDirectory(t), await temporaryDirectory(t)]
    const options = { directory, env: { GP_DATADIR: dataDir } }
    const postgres = await startPostgres(t, dataDir)
    await query(postgres.url, 'CREATE TABLE orders AS SELECT 1 AS id')
    assert.equal((await runProcess(['backup', 'node.tar'], options)).exitCode, 0)
    await query(postgres.url, 'DROP TABLE orders')

    const args = ['restore', 'node.tar', '--replace', 'database']
    const refused = await runProcess(args, options)
    assert.equal(refused.exitCode, 1)
    assert.match(refused.stderr, /nothing was restored.*stop the node/s)

    await postgres.stop()
    const { exitCode, stderr } = await runProcess(args, options)
    assert.equal(exitCode, 0, stderr)
    const folder = (await readdir(dataDir)).find((name) => name.startsWith('replaced-')) ?? assert.fail()
    assert.ok(stderr.includes(join(dataDir, folder)), stderr)
    assert.doesNotMatch(stderr, /Warning/)
    assert.deepEqual(await query((await startPostgres(t, dataDir)).url, 'SELECT id FROM orders'), [{ id: 1 }])
  })

  it('prints only what is true for a node that is restored in place', async (t) => {
    const [dataDir, directory] = [await createFiles(t, NODE_FILES), await temporaryDirectory(t)]
    await writeFile(join(directory, 'node.tar'), (await backUp(dataDir)).tar)
    async function replace(part: string): Promise<string> {
      const args = ['restore', 'node.tar', '--replace', part, '--data-dir', dataDir]
      const { exitCode, stderr } = await runCli(args, { directory })
      assert.equal(exitCode, 0, stderr)
      return stderr
    }

    assert.match(await replace('database'), /no node\.sqlite/)
    await writeFile(join(dataDir, 'node.sqlite'), 'history')
    assert.doesNotMatch(await replace('database'), /node\.sqlite/)
    assert.doesNotMatch(await replace('all'), /original node/)
  })

  it(
    'leaves the node as it was if a part is a mount point',
    { skip: !CAN_MOUNT && 'needs the right to mount' },
    async (t) => {
      const current = { ...NODE_FILES, 'node.sqlite': 'history' }
      const [dataDir, directory] = [await createFiles(t, current), await temporaryDirectory(t)]
      await writeFile(join(directory, 'node.tar'), (await backUp(dataDir)).tar)
      const through = [
        'unshare',
        '--mount',
        'sh',
        '-c',
        'mount --bind "$0" "$0" && exec "$@" 2> errors',
        join(dataDir, 'postgres'),
      ]
      const args = ['restore', 'node.tar', '--replace', 'all', '--data-dir', dataDir]
      assert.equal(await startCommand(t, args, { directory, through }).ended, 1)
      assert.match(await readFile(join(directory, 'errors'), 'utf8'), /mount point/)
      assert.deepEqual(await readFiles(dataDir), current)
    },
  )

  it('leaves the node as it was after Ctrl-C, and on a full disk', async (t) => {
    const { tar } = await backUp(await createFiles(t, NODE_FILES))
    const current = { ...NODE_FILES, 'postgres/data/base/1': 'newer', 'node.sqlite': 'history' }
    const [dataDir, directory] = [await createFiles(t, current), await temporaryDirectory(t)]
    const flags = ['--replace', 'all', '--data-dir', dataDir]

    const interrupted = spawnCli(['restore', '-', ...flags], { directory })
    interrupted.stdin.write(tar.subarray(0, 20_000))
    await until(() => existsSync(join(dataDir, '.restoring/postgres/data')), 'some files are unpacked')
    interrupted.kill('SIGINT')
    assert.deepEqual(await once(interrupted, 'exit'), [null, 'SIGINT'])
    assert.deepEqual(await readFiles(dataDir), current)

    await writeFile(join(directory, 'node.tar'), tar)
    assert.equal(await startCommand(t, ['restore', 'node.tar', ...flags], { directory, ...limitFileSize() }).ended, 1)
    assert.deepEqual(await readFiles(dataDir), current)
  })
})
