import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { access, chmod, chown, constants, mkdir, readlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { type TestContext, describe, it } from 'node:test'
import { promisify } from 'node:util'
import { prepareBinaries } from '../../../../src/db/embedded/binaries.ts'
import { requireSupportedSystem } from '../../../../src/db/embedded/server-user.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

const NOBODY = 65_534
const MODULE = new URL('../../../../src/db/embedded/binaries.ts', import.meta.url).href

/** A package as npm installs it without running install scripts: no symbolic links, and here no execute permission. */
async function createBarePackage(t: TestContext): Promise<string> {
  const directory = await temporaryDirectory(t)
  await chmod(directory, 0o755)
  const native = join(directory, 'native')
  for (const name of ['bin', 'lib', 'share']) await mkdir(join(native, name), { recursive: true })
  const links = [{ source: 'native/lib/libpq.so.5.18', target: 'native/lib/libpq.so.5' }]
  const files = {
    'pg-symlinks.json': JSON.stringify(links),
    'lib/libpq.so.5.18': '',
    'share/postgres.bki': '',
    'bin/initdb': '',
    'bin/postgres': '',
  }
  for (const [name, content] of Object.entries(files)) {
    await writeFile(join(native, name), content, { mode: 0o644 })
  }
  return native
}

describe('the package with the embedded Postgres binaries', () => {
  it('gets its missing links and permissions, even when several processes repair it at once', async (t) => {
    const native = await createBarePackage(t)
    const unused = join(native, 'unused')
    await Promise.all(Array.from({ length: 8 }, () => prepareBinaries(native, unused)))
    for (const program of ['initdb', 'postgres']) await access(join(native, 'bin', program), constants.X_OK)
    assert.equal(await readlink(join(native, 'lib', 'libpq.so.5')), 'libpq.so.5.18')
    await assert.rejects(access(unused))
  })

  // For a script, a missing interpreter causes the same error as a missing loader does for a binary.
  for (const [system, program] of [
    ['has no loader for glibc, like Alpine', '#!/missing/ld-linux.so\n'],
    ['has a loader that refuses to run it, like NixOS', '#!/bin/sh\nexit 127\n'],
  ] as const) {
    it(`is reported as unusable if the system ${system}`, async (t) => {
      const native = await createBarePackage(t)
      await writeFile(join(native, 'bin', 'postgres'), program)
      const binaries = await prepareBinaries(native, join(native, 'unused'))
      await assert.rejects(requireSupportedSystem(binaries), { code: 'cannot-run', message: /GP_DATABASEURL/ })
    })
  }

  it('is prepared in another directory at every start when this user cannot write to it', async (t) => {
    const native = await createBarePackage(t)
    const directory = join(await temporaryDirectory(t), 'programs')
    // File modes do not restrict root, so the check runs as another user.
    const user = process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {}
    if ('uid' in user) await chown(dirname(directory), NOBODY, NOBODY)
    else for (const name of ['bin', 'lib']) await chmod(join(native, name), 0o555)
    const paths = [native, directory].map((path) => JSON.stringify(path)).join()
    const program = `console.log((await (await import(${JSON.stringify(MODULE)})).prepareBinaries(${paths})).postgres)`
    for (const _ of [1, 2]) {
      const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], user)
      assert.equal(stdout.trim(), join(directory, 'bin', 'postgres'))
    }
    await access(join(directory, 'bin', 'postgres'), constants.X_OK)
    for (const name of ['lib/libpq.so.5', 'share/postgres.bki']) await access(join(directory, name))
  })
})
