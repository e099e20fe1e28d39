import assert from 'node:assert/strict'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { createPrivateFile } from '../../../../src/core/keys/key-files.ts'
import { mockFlushes } from '../../../helpers/lib/flushes.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'
import { temporaryDirectory } from '../../../helpers/temporary-directory.ts'

describe('createPrivateFile', () => {
  it('flushes the file, and then its directory', async (t) => {
    const directory = await temporaryDirectory(t)
    const file = join(directory, 'key')
    const flushedInodes = await mockFlushes(t)
    await createPrivateFile(file, 'secret', new RecordingLogger())
    assert.deepEqual(flushedInodes, [(await stat(file)).ino, (await stat(directory)).ino])
  })
})
