import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { codeOf } from '../../lib/error-code.ts'
import { unlessMissing } from '../../lib/files.ts'
import type { Binaries } from './binaries.ts'
import type { ServerPaths } from './data-directory.ts'
import { type ServerUser, run } from './server-user.ts'

/** The main process of a server, as its `postmaster.pid` describes it. */
export interface Postmaster {
  readonly pid: number
  readonly port: number
  /** Whether it accepts connections; false while it starts or ends. */
  readonly isReady: boolean
}

/**
 * The server that runs on these data, whoever started it; undefined when none does. The process id in a file that a power
 * failure left may be that of any other program by now.
 *
 * @see https://www.postgresql.org/docs/18/storage-file-layout.html for the lines of the file; the eighth is the state
 */
export async function findPostmaster(data: string): Promise<Postmaster | undefined> {
  const lines = (await readPidFile(data)).split('\n')
  // A negative number is a server in single-user mode, as while it is initialised.
  const number = Number.parseInt(lines[0] ?? '', 10)
  const pid = Math.abs(number)
  if (!(pid > 0) || !isRunning(pid) || !(await isServerOf(data, pid))) return undefined
  return { pid, port: Number.parseInt(lines[3] ?? '', 10), isReady: lines[7]?.trim() === 'ready' && number > 0 }
}

/**
 * Removes a `postmaster.pid` whose process id another program has by now: Postgres would take that for a server, and not
 * start. The caller holds the lock and has found no server.
 */
export async function removeStalePidFile(data: string): Promise<void> {
  const pid = Math.abs(Number.parseInt(await readPidFile(data), 10))
  if (pid > 0 && isRunning(pid) && !(await isServerOf(data, pid))) await rm(join(data, 'postmaster.pid'))
}

async function readPidFile(data: string): Promise<string> {
  return (await readFile(join(data, 'postmaster.pid'), 'utf8').catch(unlessMissing)) ?? ''
}

/** Whether a process of this id exists, whoever owns it. */
export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return codeOf(error) !== 'ESRCH'
  }
}

/** When in doubt the process is the server of these data: two servers would destroy them. */
async function isServerOf(data: string, pid: number): Promise<boolean> {
  const command = await commandOf(pid)
  if (command === undefined) return true
  // The processes that a server starts are called `postgres: checkpointer` and the like.
  if (!/(^|\/)postgres( |$)/.test(command)) return false
  const folder = / -D *(\/.*?)(?: -|\s*$)/.exec(command)?.[1]
  const [theirs, ours] = await Promise.all([folder ?? '', data].map((path) => stat(path).catch(() => undefined)))
  return theirs === undefined || (theirs.dev === ours?.dev && theirs.ino === ours.ino)
}

async function commandOf(pid: number): Promise<string | undefined> {
  try {
    return (await readFile(`/proc/${pid}/cmdline`, 'utf8')).replaceAll('\0', ' ')
  } catch {
    // macOS has no /proc.
    const listed = run('ps', ['-ww', '-o', 'command=', '-p', String(pid)])
    return listed.then(({ stdout }) => stdout).catch(() => undefined)
  }
}

/**
 * Runs the server and, beside it, a watcher that ends it when the last lease is gone: it reads from the pipe on standard
 * input, which never brings anything but the end of the file. SIGINT is Postgres's fast shutdown. The shell stays as the
 * parent of both, so that neither outlives the other and none is left for process 1 to reap.
 */
const SERVE_WHILE_LEASED = `
  exec 3<&0 </dev/null
  "$@" 3<&- &
  server=$!
  ( while read -r _ <&3; do :; done; kill -INT $server ) &
  watcher=$!
  exec 3<&-
  wait $server
  status=$?
  kill $watcher 2>/dev/null
  wait
  exit $status
`

const SETTINGS = {
  listen_addresses: '127.0.0.1',
  // Paths of sockets may be 107 bytes long, those of data directories any length.
  unix_socket_directories: '',
  password_encryption: 'scram-sha-256',
  // A cluster of 64 nodes, each of which writes on one connection and listens on another, and room for people.
  max_connections: '160',
  shared_buffers: '32MB',
  // Some rows a minute need no helper processes, nor a gigabyte of log to replay.
  io_method: 'sync',
  max_wal_size: '128MB',
  min_wal_size: '32MB',
  log_checkpoints: 'off',
  lc_messages: 'C',
  timezone: 'UTC',
  log_timezone: 'UTC',
} as const

/**
 * Starts a server, in a session of its own: a terminal's Ctrl-C reaches those who use it, not the server, which ends after
 * them.
 *
 * @param readingEnd - of the pipe of its leases; still to be closed by the caller
 * @returns the shell that ends after the server; without a process id when it could not be started
 */
export function spawnServer(
  { binaries, user }: { readonly binaries: Binaries; readonly user: ServerUser },
  { data, log }: ServerPaths,
  { port, readingEnd }: { readonly port: number; readonly readingEnd: number },
): ChildProcess {
  const settings = Object.entries({ ...SETTINGS, port }).flatMap(([name, value]) => ['-c', `${name}=${value}`])
  const script = ['-c', SERVE_WHILE_LEASED, 'gossip-price-postgres', binaries.postgres, '-D', data, ...settings]
  const [file, args, options] = user.command('/bin/sh', script)
  const logFile = openSync(log, 'a', 0o600)
  try {
    const shell = spawn(file, args, { ...options, detached: true, stdio: [readingEnd, logFile, logFile] })
    shell.once('error', () => undefined)
    shell.unref()
    return shell
  } finally {
    closeSync(logFile)
  }
}
