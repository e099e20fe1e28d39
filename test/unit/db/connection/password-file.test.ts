import assert from 'node:assert/strict'
import { chmod, chown, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { it } from 'node:test'
import { findPasswordInFile } from '../../../../src/db/connection/credentials.ts'
import { resolveDatabaseTarget } from '../../../../src/db/connection/database-target.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

it('a password file may be readable by its group only if it belongs to root', async (t) => {
  const file = join(await temporaryDirectory(t), 'passwords')
  await writeFile(file, '*:*:*:*:secret\n')
  const target = resolveDatabaseTarget(`postgres://me@db/prices?passfile=${encodeURIComponent(file)}`)
  async function readWithMode(mode: number): Promise<string | undefined> {
    await chmod(file, mode)
    return findPasswordInFile(new RecordingLogger(), { host: 'db', port: 5432 }, target)
  }

  if (process.getuid?.() === 0) {
    assert.equal(await readWithMode(0o640), 'secret')
    assert.equal(await readWithMode(0o660), undefined)
    assert.equal(await readWithMode(0o644), undefined)
    await chown(file, 1000, 1000)
  }
  assert.equal(await readWithMode(0o600), 'secret')
  assert.equal(await readWithMode(0o640), undefined)
})
