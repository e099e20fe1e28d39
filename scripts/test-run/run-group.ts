import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import process from 'node:process'
import { ROOT } from '../build/files.ts'
import type { TestGroup } from './test-groups.ts'
import type { TestMessage } from './test-report.ts'

const TEST_TIMEOUT_MS = 600_000

const RUNNER_ARGS = [
  '--test',
  '--test-isolation=none',
  '--test-reporter=./test/helpers/reporter.ts',
  `--test-timeout=${TEST_TIMEOUT_MS}`,
]

/**
 * Runs a group of files with Node's test runner. If the process crashes or exits early, that is reported as a failed test.
 *
 * @param options - more options for the runner, which override ours
 */
export async function runGroup(
  { name, files }: TestGroup,
  options: readonly string[],
  onMessage: (message: TestMessage) => void,
): Promise<void> {
  const env = {
    ...process.env,
    // With the cache, the processes don't all compile the same modules again.
    NODE_COMPILE_CACHE: join(ROOT, 'node_modules/.cache/gossip-price'),
    // If this is called from a test, the runner would inherit the variable and ignore our reporter.
    NODE_TEST_CONTEXT: undefined,
  }
  const runner = spawn(process.execPath, [...RUNNER_ARGS, ...options, ...files], {
    cwd: ROOT,
    env,
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })

  const receivedKinds = new Set<TestMessage['kind']>()
  runner.on('message', (message: TestMessage) => {
    receivedKinds.add(message.kind)
    onMessage(message)
  })

  const [exitCode, signal] = (await once(runner, 'close')) as [number | null, NodeJS.Signals | null]
  const status = signal ?? `exit code ${exitCode}`
  if (!receivedKinds.has('finished')) {
    onMessage({ kind: 'failed', name, error: `The process ended with ${status} before all of its tests had run.` })
  } else if (exitCode !== 0 && !receivedKinds.has('failed')) {
    onMessage({ kind: 'failed', name, error: `No test failed, but the process ended with ${status}.` })
  }
}
