import { spawn } from 'node:child_process'
import { chmod, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'
import { freePorts } from '../ports.ts'
import { defer } from '../defer.ts'
import { findExecutable } from '../find-executable.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { skipUnless } from '../required-tools.ts'

/** The user id for pgbouncer if the tests run as root, because it refuses to run as root. */
const NOBODY_UID = 65_534
const MISSING = 'there is no pgbouncer here: apt-get install --no-install-recommends pgbouncer'

/** The `skip` option for pooler tests: the reason why they cannot run, or false if they can run or are required. */
export const WITHOUT_POOLER: false | string = skipUnless(findExecutable('pgbouncer') !== undefined, MISSING)

/**
 * Starts a pgbouncer with default settings in front of a server.
 *
 * @param options - `mode` is the pool mode: a client keeps its server connection for a session, a transaction or a statement
 * @returns the database URL through the pooler
 */
export async function startPooler(
  t: TestContext,
  url: string,
  { mode }: { readonly mode: 'session' | 'transaction' | 'statement' },
): Promise<string> {
  const program = findExecutable('pgbouncer')
  if (program === undefined) throw new Error(MISSING)
  const directory = await temporaryDirectory(t)
  await chmod(directory, 0o755)
  const { hostname, port: serverPort, username, password } = new URL(url)
  const port = await freePorts(1)
  const users = join(directory, 'users.txt')
  const configuration = join(directory, 'pgbouncer.ini')
  await writeFile(users, `"${username}" "${password}"\n`)
  await writeFile(
    configuration,
    `[databases]
* = host=${hostname} port=${serverPort}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ${port}
unix_socket_dir =
auth_type = scram-sha-256
auth_file = ${users}
pool_mode = ${mode}
`,
  )
  const isRoot = process.getuid?.() === 0
  const pooler = spawn(program, [configuration], {
    stdio: ['ignore', 'ignore', 'pipe'],
    ...(isRoot && { uid: NOBODY_UID, gid: NOBODY_UID }),
  })
  const ended = new Promise((resolve) => pooler.once('close', resolve))
  defer(t, async () => {
    pooler.kill('SIGKILL')
    await ended
  })
  const output: string[] = []
  const up = Promise.withResolvers<void>()
  createInterface({ input: pooler.stderr }).on('line', (line) => {
    output.push(line)
    if (line.includes('process up')) up.resolve()
  })
  void ended.then(() => up.reject(new Error(`pgbouncer ended:\n${output.join('\n')}`)))
  await up.promise
  return Object.assign(new URL(url), { hostname: '127.0.0.1', port: String(port) }).href
}
