import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, readdir, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { describe, it } from 'node:test'
import { promisify } from 'node:util'
import { findBinaries } from '../../../../src/db/embedded/binaries.ts'
import { startEmbeddedPostgres } from '../../../../src/db/embedded/embedded-postgres.ts'
import { findServerUser } from '../../../../src/db/embedded/server-user.ts'
import { systemClock } from '../../../../src/lib/clock.ts'
import { defer } from '../../../helpers/defer.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { until } from '../../../helpers/until.ts'
import {
  NOBODY,
  createPreparedDirectory,
  isRoot,
  isUp,
  onlyForRoot,
  readServerPid,
  readServerUid,
  start,
  startOwner,
  waitForServersToExit,
} from '../../../helpers/db/embedded-servers.ts'

describe('the embedded Postgres', () => {
  it('is shared with processes that start later, survives the first one being killed, and stops with the last one', async (t) => {
    const directory = await createPreparedDirectory(t)
    const owner = await startOwner(t, directory)
    const second = await start(t, directory)
    const third = await start(t, directory, { port: 1, database: 'other' })
    assert.equal(second.url, owner.url)
    assert.equal(third.port, second.port)
    assert.match(third.url, /\/other$/)
    owner.process.kill('SIGKILL')
    await once(owner.process, 'exit')
    assert.ok(await isUp(second.url))
    await second.stop()
    assert.ok(await isUp(third.url))
    await third.stop()
    assert.ok(!(await isUp(third.url)))
    await waitForServersToExit(directory)
  })

  it('stays available while the processes that use it shut down after Ctrl-C', async (t) => {
    const directory = await createPreparedDirectory(t)
    const owner = await startOwner(t, directory)
    process.kill(-(owner.process.pid ?? assert.fail()), 'SIGINT')
    assert.equal(await owner.nextLine(), 'flushed')
    await once(owner.process, 'exit')
    await waitForServersToExit(directory)
  })

  it('keeps no files in /dev/shm, even if the data directory is configured to', async (t) => {
    const directory = await createPreparedDirectory(t)
    // What initdb wrote for existing data directories.
    await appendFile(join(directory, 'data', 'postgresql.conf'), 'dynamic_shared_memory_type = posix\n')
    const { url } = await start(t, directory)
    assert.deepEqual(await query(url, 'SHOW dynamic_shared_memory_type'), [{ dynamic_shared_memory_type: 'mmap' }])
    assert.notDeepEqual(await readdir(join(directory, 'data', 'pg_dynshmem')), [])
  })

  it('uses a server that was started manually, and leaves it running', async (t) => {
    const directory = await createPreparedDirectory(t)
    const first = await start(t, directory)
    await first.stop()
    const data = join(directory, 'data')
    const { postgres } = await findBinaries(join(directory, 'programs'))
    const { uid, gid } = await stat(data)
    const settings = ['listen_addresses=127.0.0.1', 'unix_socket_directories=', `port=${first.port}`]
    const manual = spawn(postgres, ['-D', data, ...settings.flatMap((setting) => ['-c', setting])], {
      stdio: 'ignore',
      ...(isRoot ? { uid, gid } : {}),
    })
    defer(t, async () => {
      manual.kill('SIGINT')
      await once(manual, 'exit')
    })
    await until(() => isUp(first.url), 'the manually started server is running')
    const logger = new RecordingLogger()
    const joined = await startEmbeddedPostgres({ logger, clock: systemClock }, { directory, database: 'prices' })
    assert.equal(joined.url, first.url)
    assert.match(logger.at('warn').join(), /pg_ctl/)
    await joined.stop()
    assert.ok(await isUp(first.url))
  })

  it('starts when the process id in a stale postmaster.pid now belongs to another program or Postgres', async (t) => {
    const [directory, elsewhere] = [await createPreparedDirectory(t), await createPreparedDirectory(t)]
    const other = await start(t, elsewhere)
    const server = await readServerPid(elsewhere)
    const [{ helper }] = (await query(
      other.url,
      "SELECT pid AS helper FROM pg_stat_activity WHERE backend_type = 'checkpointer'",
    )) as [{ helper: number }]
    for (const pid of [process.pid, server, helper]) {
      await leavePidFile(directory, pid, other.port)
      const postgres = await start(t, directory)
      assert.notEqual(postgres.port, other.port)
      assert.ok(await isUp(postgres.url))
      await postgres.stop()
    }
    assert.equal(await readServerPid(elsewhere), server)
    assert.ok(await isUp(other.url))
  })

  it('is started only once by concurrent processes, even with a stale postmaster.pid', async (t) => {
    const [directory, elsewhere] = [await createPreparedDirectory(t), await createPreparedDirectory(t)]
    const other = await start(t, elsewhere)
    await leavePidFile(directory, await readServerPid(elsewhere), other.port)
    const [first, second] = await Promise.all([startOwner(t, directory), startOwner(t, directory)])
    assert.equal(first.url, second.url)
    const leftOvers = (await readdir(join(directory, 'data'))).filter((name) => name.startsWith('postmaster.pid.'))
    assert.deepEqual(leftOvers, [])
  })
})

/** Writes the postmaster.pid that a server leaves in its data directory when it is killed. */
async function leavePidFile(directory: string, pid: number, port = 1): Promise<void> {
  const data = join(directory, 'data')
  await writeFile(join(data, 'postmaster.pid'), `${pid}\n${data}\n0\n${port}\n\n\n\nready\n`)
}

describe('the system user of an embedded Postgres that is started by root', { skip: onlyForRoot }, () => {
  it('can run the binaries from a private directory, for example one under /root', async (t) => {
    const directory = await createPreparedDirectory(t, 0o700)
    const { postgres } = await findBinaries(join(directory, 'programs'))
    await promisify(execFile)('cp', ['-a', join(postgres, '..', '..'), join(directory, 'native')])
    const copy = join(directory, 'native', 'bin', 'postgres')
    const data = join(directory, 'data')
    const user = await findServerUser({ initdb: '', postgres: copy }, { directory, data })
    const [file, args, options] = user.wrapCommand(copy, ['-C', 'max_connections', '-D', data])
    assert.match((await promisify(execFile)(file, args, options)).stdout, /^\d+\n$/)
  })

  it('is unprivileged even if the data directory belongs to root, as it did in earlier releases', async (t) => {
    const directory = await createPreparedDirectory(t, 0o700)
    await promisify(execFile)('chown', ['-R', '0:0', join(directory, 'data')])
    assert.ok(await isUp((await start(t, directory)).url))
  })

  it("is the directory's owner if that is not root", async (t) => {
    const directory = await createPreparedDirectory(t, 0o700)
    await promisify(execFile)('chown', ['-R', `${NOBODY}:${NOBODY}`, directory])
    await start(t, directory)
    assert.equal(await readServerUid(directory), NOBODY)
  })
})
