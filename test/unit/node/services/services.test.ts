import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { NodeEvents } from '../../../../src/core/events.ts'
import { Emitter } from '../../../../src/lib/emitter.ts'
import { Shutdown } from '../../../../src/node/runtime/shutdown.ts'
import { onTableOpened } from '../../../../src/node/services/services.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('the audit and the other readers of the database start only once the stored versions are read', async (t) => {
  const events: NodeEvents = new Emitter(new RecordingLogger())
  const versionsRead = Promise.withResolvers<void>()
  const storedVersions = { handle: () => versionsRead.promise }
  const startReaders = t.mock.fn()
  onTableOpened({ shutdown: new Shutdown(), events, storedVersions }, startReaders)

  events.emit({ kind: 'table', event: { kind: 'invalidated' } })
  await setImmediate()
  assert.equal(startReaders.mock.callCount(), 0)

  versionsRead.resolve()
  await setImmediate()
  assert.equal(startReaders.mock.callCount(), 1)
})
