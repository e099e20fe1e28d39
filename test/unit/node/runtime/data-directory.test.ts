import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { type TestContext, describe, it } from 'node:test'
import { toNodeDiskError } from '../../../../src/db/disk/sqlite.ts'
import { lockNodeDirectory } from '../../../../src/node/runtime/data-directory.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

function refuseWrite(): never {
  throw Object.assign(new Error('EROFS: read-only file system'), { code: 'EROFS' })
}

/** Permissions wouldn't stop a test that runs as root. */
async function createReadOnlyDirectory(t: TestContext): Promise<string> {
  const directory = await temporaryDirectory(t)
  const mocks = [t.mock.method(fs, 'accessSync', refuseWrite), t.mock.method(fs, 'mkdirSync', refuseWrite)]
  syncBuiltinESMExports()
  t.after(() => {
    for (const { mock } of mocks) mock.restore()
    syncBuiltinESMExports()
  })
  return directory
}

describe('a read-only data directory', () => {
  it('is named in the error, together with its variable', async (t) => {
    const directory = await createReadOnlyDirectory(t)
    const { code, message } = toNodeDiskError(new Error('unable to open'), join(directory, 'node.sqlite'))
    assert.equal(code, 'read-only')
    assert.ok(message.includes('GP_DATADIR') && message.includes(`${directory} `), message)
  })

  it('causes a warning about other nodes only in a bootstrap node, which can run on it', async (t) => {
    const directory = await createReadOnlyDirectory(t)
    const logger = new RecordingLogger()
    const warn = t.mock.method(logger, 'warn')
    lockNodeDirectory({ logger }, directory)
    assert.equal(warn.mock.callCount(), 0)
    lockNodeDirectory({ logger }, directory, { canBeReadOnly: true })
    assert.equal(warn.mock.callCount(), 1)
  })
})
