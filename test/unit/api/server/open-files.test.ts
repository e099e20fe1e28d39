import assert from 'node:assert/strict'
import { it } from 'node:test'
import { API_LIMITS } from '../../../../src/api/server/access-control.ts'
import { fitToOpenFileLimit } from '../../../../src/api/server/open-files.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('allows fewer event streams if file descriptors are scarce, and warns about it', () => {
  for (const { files, streams, warnings } of [
    { files: 256, streams: 64, warnings: 1 },
    { files: 1_500, streams: 540, warnings: 1 },
    { files: 1_960, streams: 1_000, warnings: 0 },
    { files: Infinity, streams: 1_000, warnings: 0 },
  ]) {
    const logger = new RecordingLogger()
    assert.equal(fitToOpenFileLimit(logger, API_LIMITS, files).streams, streams)
    assert.equal(logger.at('warn').length, warnings)
  }
})
