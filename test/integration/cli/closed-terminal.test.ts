import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import process from 'node:process'
import { createInterface } from 'node:readline'
import { it } from 'node:test'

const PROGRAM = `
  import { watchForStop } from '${new URL('../../../src/node/runtime/stop-signals.ts', import.meta.url).href}'
  setInterval(() => undefined, 1e6)
  const timers = new Set()
  const after = (_, callback) => {
    timers.add(callback)
    return () => timers.delete(callback)
  }
  const clock = { now: () => ({ monoMs: 0 }), after }
  process.on('SIGUSR2', () => {
    for (const callback of [...timers]) {
      timers.delete(callback)
      callback()
    }
    console.log('timers have run')
  })
  const { reason } = watchForStop({ clock, logger: { info: console.log } }, { deadlineMs: 0 })
  console.log('started')
  await reason
  process.exit(7)
`

// Without a terminal, as after nohup: npm, the parent process, ends at SIGHUP whatever nohup does.
it('a process without a terminal keeps running after SIGHUP and after npm exits, and stops on SIGTERM', async () => {
  const shell = `"$@" & echo $!; read -r _`
  const args = ['-c', shell, 'sh', process.execPath, '--input-type=module', '-e', PROGRAM]
  const env = { ...process.env, npm_lifecycle_event: 'node' }
  const parent = spawn('sh', args, { env, stdio: ['pipe', 'pipe', 'ignore'] })
  const lines = createInterface({ input: parent.stdout })[Symbol.asyncIterator]()
  const pid = Number((await lines.next()).value)
  assert.equal((await lines.next()).value, 'started')
  process.kill(pid, 'SIGHUP')
  assert.match((await lines.next()).value ?? '', /SIGHUP/)
  parent.kill('SIGKILL')
  await once(parent, 'exit')
  process.kill(pid, 'SIGUSR2')
  assert.equal((await lines.next()).value, 'timers have run')
  process.kill(pid, 'SIGTERM')
  assert.match((await lines.next()).value ?? '', /^stopping: SIGTERM$/)
  assert.equal((await lines.next()).done, true)
})

it('a node in a cluster stops when its channel closes, without polling its parent', async () => {
  const program = `
    import { watchForStop } from '${new URL('../../../src/node/runtime/stop-signals.ts', import.meta.url).href}'
    let timerCount = 0
    const clock = { now: () => ({ monoMs: 0 }), after: () => timerCount++ }
    const { reason } = watchForStop({ clock, logger: { info() {} } }, { deadlineMs: 0 })
    process.send(timerCount)
    await reason
    process.exit(7)
  `
  const env = { ...process.env, npm_lifecycle_event: 'start' }
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    env,
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  })
  const [timerCount] = await once(child, 'message')
  child.disconnect()
  const [exitCode] = await once(child, 'exit')
  assert.deepEqual({ timerCount, exitCode }, { timerCount: 0, exitCode: 7 })
})
