import assert from 'node:assert/strict'
import childProcess, { ChildProcess } from 'node:child_process'
import { syncBuiltinESMExports } from 'node:module'
import { it } from 'node:test'
import { NODE_VARIABLES, startNodeProcess } from '../../../../src/cli/cluster/node-process.ts'
import { ManualClock } from '../../../helpers/manual-clock.ts'
import { RecordingLogger } from '../../../helpers/recorders.ts'

it('a cluster reports each failure to spawn a node again, and keeps trying until it is stopped', async (t) => {
  const clock = new ManualClock()
  const logger = new RecordingLogger()
  let child = Object.assign(new ChildProcess(), { pid: 1, stdout: null, stderr: null }) as ChildProcess
  const { mock } = t.mock.method(childProcess, 'spawn', () => child)
  syncBuiltinESMExports()
  t.after(() => {
    mock.restore()
    syncBuiltinESMExports()
  })
  const node = startNodeProcess({ clock, logger, onLine() {}, onFatal: assert.fail }, { name: 'node1', env: {} })
  assert.partialDeepStrictEqual(mock.calls[0]?.arguments[2], { env: NODE_VARIABLES })
  child.emit('message', { kind: 'ready' })
  child.emit('exit', 1, null)

  child = new ChildProcess()
  await clock.advance(1_000)
  child.emit('error', new Error('EMFILE'))
  mock.mockImplementationOnce(() => assert.fail('ENOMEM'))
  await clock.advance(30_000)
  assert.match(logger.at('warn').join(), /EMFILE.*ENOMEM/)
  assert.equal(mock.callCount(), 4)

  await node.stop()
  child.emit('error', new Error('EAGAIN'))
  await clock.advance(60_000)
  assert.equal(mock.callCount(), 4)
})
