import assert from 'node:assert/strict'
import { mkdir, readFile, readdir, rm, rmdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { describe, it } from 'node:test'
import { moveStrayTablespaceFiles, restoreEmptyDirectories } from '../../../../src/db/embedded/copied-data.ts'
import { getServerPaths } from '../../../../src/db/embedded/data-directory.ts'
import { createStartFailedError } from '../../../../src/db/embedded/start-failure.ts'
import type { ServerUser } from '../../../../src/db/embedded/server-user.ts'
import { type Clock, systemClock } from '../../../../src/lib/clock.ts'
import { HOUR_MS } from '../../../../src/lib/time.ts'
import {
  createPreparedDirectory,
  readServerPid,
  waitForServersToExit,
  start,
  temporaryDirectory,
} from '../../../helpers/db/embedded-servers.ts'
import { query } from '../../../helpers/db/postgres-server.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

/** Higher than any system's limit. */
const UNUSED_PID = 99_999_999

/** Returns a clock on which each wait takes an hour, so that a time limit expires after the first retry. */
function createImpatientClock(): Clock {
  let monoMs = 0
  return {
    ...systemClock,
    now: () => ({ ...systemClock.now(), monoMs }),
    sleep: async () => void (monoMs += HOUR_MS),
  }
}

async function removeEmptyDirectories(directory: string): Promise<void> {
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    if (entry.isDirectory()) await removeEmptyDirectories(join(directory, entry.name))
  }
  if ((await readdir(directory)).length === 0) await rmdir(directory)
}

describe('the embedded Postgres', () => {
  it('starts from a copy without empty directories, with a file for its pipe and NUL bytes for its pid', async (t) => {
    const { directory, data, lease } = getServerPaths(await createPreparedDirectory(t))
    // A backup of a running server has no files here.
    await rm(join(data, 'pg_subtrans'), { recursive: true })
    await removeEmptyDirectories(data)
    await rm(lease, { force: true })
    await writeFile(lease, '')
    await writeFile(join(data, 'postmaster.pid'), Buffer.alloc(100))

    const { url } = await start(t, directory)
    await query(url, 'CHECKPOINT')
  })

  it('recovers from a crash although there is a placeholder among its tablespaces', async (t) => {
    const { directory, data } = getServerPaths(await createPreparedDirectory(t))
    const crashed = await start(t, directory)
    await writeFile(join(data, 'pg_tblspc', '.keep'), '')
    // After this signal, Postgres exits without a checkpoint.
    process.kill(await readServerPid(directory), 'SIGQUIT')
    await crashed.stop()
    await waitForServersToExit(directory)
    await start(t, directory)
  })

  it('keeps its tablespaces in place, and deletes no placeholder', async (t) => {
    const paths = getServerPaths(await temporaryDirectory(t))
    const tablespaces = join(paths.data, 'pg_tblspc')
    await mkdir(tablespaces, { recursive: true })
    await symlink(paths.directory, join(tablespaces, '16384'))
    await writeFile(join(tablespaces, '.keep'), 'placeholder')
    await moveStrayTablespaceFiles(new RecordingLogger(), paths)
    assert.deepEqual(await readdir(tablespaces), ['16384'])
    assert.equal(await readFile(join(paths.data, 'pg_tblspc-.keep'), 'utf8'), 'placeholder')
  })

  it("does not start a second server if the pid file of a running one is empty, or another container's", async (t) => {
    const { directory, data } = getServerPaths(await createPreparedDirectory(t))
    await start(t, directory)
    const pidFile = join(data, 'postmaster.pid')
    const intact = await readFile(pidFile, 'utf8')
    try {
      for (const contents of ['', intact.replace(/^\d+/, String(UNUSED_PID))]) {
        await writeFile(pidFile, contents)
        const second = start(t, directory, { clock: createImpatientClock() })
        await assert.rejects(second, { code: 'start-failed', message: /already running/ })
        assert.equal(await readFile(pidFile, 'utf8'), contents)
      }
    } finally {
      await writeFile(pidFile, intact)
    }
  })

  it('names the remedy for an empty PG_VERSION and a missing postgresql.conf', async (t) => {
    const { directory, data } = getServerPaths(await createPreparedDirectory(t))
    await writeFile(join(data, 'PG_VERSION'), '')
    await rm(join(data, 'postgresql.conf'))
    await assert.rejects(start(t, directory), { code: 'cannot-run', message: /echo 18 > .*PG_VERSION/ })

    await writeFile(join(data, 'PG_VERSION'), '18\n')
    await assert.rejects(start(t, directory), { code: 'start-failed', message: /^(?![^]*corrupt)[^]*empty file/ })

    await writeFile(join(data, 'postgresql.conf'), '')
    await start(t, directory)
  })

  it('creates no directories in the mount point of a missing disk', async (t) => {
    const data = await temporaryDirectory(t)
    const user: ServerUser = { owner: undefined, wrapCommand: (file, args) => [file, [...args], {}] }
    await restoreEmptyDirectories({ ...getServerPaths(data), data }, user)
    assert.deepEqual(await readdir(data), [])
  })

  it('does not advise creating postgresql.conf in the mount point of a missing disk', async (t) => {
    const paths = getServerPaths(await temporaryDirectory(t))
    await writeFile(
      paths.log,
      'postgres: could not access the server configuration file "x": No such file or directory',
    )
    assert.doesNotMatch((await createStartFailedError(paths, 0)).message, /empty file/)
  })
})
