import assert from 'node:assert/strict'
import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { type TestContext, describe, it } from 'node:test'
import { promisify } from 'node:util'
import { findPostmaster } from '../../../../src/db/embedded/postmaster.ts'
import { createPreparedDirectory, start, temporaryDirectory } from '../../../helpers/db/embedded-servers.ts'
import { defer } from '../../../helpers/defer.ts'

const run = promisify(execFile)

/** With these arguments, `unshare` runs a command that sees /proc as a unit with `ProtectProc=invisible` does. */
const HIDE_PROCESSES = ['--mount', 'sh', '-c', 'mount -t proc -o hidepid=invisible proc /proc && exec "$@"', 'sh']
const canHideProcesses = spawnSync('unshare', [...HIDE_PROCESSES, 'true']).status === 0
const SERVICE_UID = 54_321
/** The import comes first, because the service's user may be unable to read the checkout. */
const FIND_AS_SERVICE = `
  import { findPostmaster } from '${import.meta.resolve('../../../../src/db/embedded/postmaster.ts')}'
  process.setgroups([])
  process.setgid(${SERVICE_UID})
  process.setuid(${SERVICE_UID})
  process.stdout.write(String((await findPostmaster(process.argv[1])) !== undefined))`

async function startProcessNamedPostgres(t: TestContext, cwd: string) {
  const shell = spawn('sh', [], { argv0: 'postgres', cwd })
  defer(t, () => shell.kill())
  // Right after `spawn` has returned, the command line in /proc can still be empty.
  shell.stdin.write('echo\n')
  await once(shell.stdout, 'data')
  return shell
}

describe('the process in postmaster.pid', { skip: process.platform !== 'linux' && 'requires Linux' }, () => {
  it("is not the server merely because it is called postgres, like a container's", async (t) => {
    const directory = await temporaryDirectory(t)
    const other = await startProcessNamedPostgres(t, '/')
    await writeFile(join(directory, 'postmaster.pid'), `${other.pid}\n${directory}\n0\n1\n\n\n1234 0\nready\n`)
    assert.equal(await findPostmaster(directory), undefined)
  })

  it('is the server if it works in the directory, even if its shared memory is in another namespace', async (t) => {
    const directory = await temporaryDirectory(t)
    const server = await startProcessNamedPostgres(t, directory)
    await writeFile(join(directory, 'postmaster.pid'), `${server.pid}\n${directory}\n0\n1\n\n\n1234 0\nready\n`)
    assert.equal((await findPostmaster(directory))?.pid, server.pid)
  })

  const skip = !canHideProcesses && 'requires a user that may mount file systems'
  it('is identified by its shared memory if it is hidden', { skip }, async (t) => {
    const [original, copy] = [await createPreparedDirectory(t), await temporaryDirectory(t)]
    await start(t, original)
    const lines = (await readFile(join(original, 'data', 'postmaster.pid'), 'utf8')).split('\n')
    const [, segmentId = ''] = lines[6]?.trim().split(/ +/) ?? []
    async function isServer(pidFile: readonly string[]): Promise<boolean> {
      await writeFile(join(copy, 'postmaster.pid'), pidFile.join('\n'))
      await run('chown', ['-R', `${SERVICE_UID}`, copy])
      const { stdout } = await run('unshare', [...HIDE_PROCESSES, process.execPath, '-e', FIND_AS_SERVICE, copy])
      return stdout === 'true'
    }

    assert.equal(await isServer(lines), true, "a former owner's server")
    assert.equal(await isServer(lines.slice(0, 5)), true, 'a server that is just starting')
    assert.equal(await isServer(lines.with(0, `${process.pid}`)), false, 'another program, while the port is in use')
    assert.equal(await isServer(lines.with(6, `1234 ${segmentId}`)), false, "another directory's server")
    await run('ipcrm', ['-m', segmentId])
    assert.equal(await isServer(lines), true, 'a server whose user has logged out')
  })
})
