import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'
import { defer } from '../defer.ts'
import { findExecutable } from '../find-executable.ts'
import { freePorts } from '../ports.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { skipUnless } from '../required-tools.ts'

const MISSING = 'there is no Pgpool-II here: apt-get install --no-install-recommends pgpool2'

/** The `skip` option for tests of Pgpool-II: the reason why they cannot run, or false if they can run or are required. */
export const WITHOUT_PGPOOL: false | string = skipUnless(findExecutable('pgpool') !== undefined, MISSING)

/**
 * Starts a Pgpool-II that balances reads evenly between a primary and a standby, also inside transactions.
 *
 * @returns the database URL through Pgpool-II
 */
export async function startPgpool(t: TestContext, primaryUrl: string, standbyUrl: string): Promise<string> {
  const program = findExecutable('pgpool')
  if (program === undefined) throw new Error(MISSING)
  const directory = await temporaryDirectory(t)
  const [primary, standby] = [new URL(primaryUrl), new URL(standbyUrl)]
  const port = await freePorts(2)
  const configuration = join(directory, 'pgpool.conf')
  const administrators = join(directory, 'pcp.conf')
  await writeFile(administrators, '')
  await writeFile(join(directory, 'pool_passwd'), `${primary.username}:TEXT${primary.password}\n`)
  await writeFile(
    configuration,
    `backend_clustering_mode = 'streaming_replication'
listen_addresses = '127.0.0.1'
port = ${port}
pcp_listen_addresses = ''
pcp_port = ${port + 1}
socket_dir = '${directory}'
pcp_socket_dir = '${directory}'
logdir = '${directory}'
pid_file_name = '${directory}/pgpool.pid'
num_init_children = 8
backend_hostname0 = '${primary.hostname}'
backend_port0 = ${primary.port}
backend_weight0 = 1
backend_hostname1 = '${standby.hostname}'
backend_port1 = ${standby.port}
backend_weight1 = 1
sr_check_user = '${primary.username}'
disable_load_balance_on_write = 'off'
`,
  )

  const pgpool = spawn(program, ['-n', '-f', configuration, '-F', administrators], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  const ended = once(pgpool, 'close')
  defer(t, async () => {
    // SIGINT is a fast shutdown, which also ends the child processes.
    pgpool.kill('SIGINT')
    await ended
  })
  const output: string[] = []
  const started = Promise.withResolvers<void>()
  createInterface({ input: pgpool.stderr }).on('line', (line) => {
    output.push(line)
    if (line.includes('successfully started')) started.resolve()
  })
  void ended.then(() => started.reject(new Error(`Pgpool-II ended:\n${output.join('\n')}`)))
  await started.promise
  return Object.assign(new URL(primaryUrl), { port: String(port) }).href
}
