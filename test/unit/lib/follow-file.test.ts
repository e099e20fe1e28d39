import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { followFile } from '../../../src/lib/follow-file.ts'
import { RecordingLogger } from '../../helpers/recorders.ts'
import { temporaryDirectory } from '../../helpers/temporary-directory.ts'

describe('followFile', () => {
  it('does not read a pipe again, which would block the process', async (t) => {
    const path = join(await temporaryDirectory(t), 'pipe')
    execFileSync('mkfifo', [path])
    const logger = new RecordingLogger()
    const current = followFile(logger, { path, initial: 'first', read: () => 'second' })
    assert.equal(current(), 'first')
    assert.deepEqual(logger.lines, [])
  })
})
