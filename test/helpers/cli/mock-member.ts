import type { TestContext } from 'node:test'
import { startControlServer } from '../../../src/agreements/members/control-socket.ts'
import { TestControl, testMembership } from '../agreements/members/test-membership.ts'
import { defer } from '../defer.ts'
import { NODE_KEY } from './mock-node.ts'
import { RecordingLogger } from '../recorders.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { type CliOptions, runCli } from './run-cli.ts'

const CONNECTION = { network: 'acme-eth', databaseUrl: undefined, key: NODE_KEY }

/** Runs commands beside a node whose operator types them. */
export async function startWithCli(
  t: TestContext,
  state = testMembership(),
  input: Pick<CliOptions, 'stdin' | 'terminals'> = {},
) {
  const directory = await temporaryDirectory(t)
  const control = new TestControl(state)
  const server = await startControlServer(
    { logger: new RecordingLogger() },
    { directory, control, connection: CONNECTION },
  )
  defer(t, () => server.close())
  const cli = (...args: readonly string[]) => runCli(args, { ...input, directory, env: { GP_DATADIR: directory } })
  return { control, cli }
}
