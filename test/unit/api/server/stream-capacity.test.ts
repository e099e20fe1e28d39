import assert from 'node:assert/strict'
import { it } from 'node:test'
import { API_LIMITS } from '../../../../src/api/server/access-control.ts'
import { fitStreamLimit } from '../../../../src/api/server/stream-capacity.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('allows fewer event streams if file descriptors or memory are scarce, and logs that', () => {
  for (const { streams, ...processLimits } of [
    { openFiles: 256, memoryBytes: 8e9, streams: 64 },
    { openFiles: 1_500, memoryBytes: 8e9, streams: 540 },
    { openFiles: Infinity, memoryBytes: 1e9, streams: 333 },
    { openFiles: 1_960, memoryBytes: 2e9, streams: 1_000 },
    { openFiles: Infinity, memoryBytes: 8e9, streams: 1_000 },
  ]) {
    const logger = new RecordingLogger()
    assert.equal(fitStreamLimit(logger, API_LIMITS, processLimits).streams, streams)
    assert.equal(logger.at('info').length, streams < 1_000 ? 1 : 0)
  }
})
