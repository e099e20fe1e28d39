import { readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { getErrorCode } from '../../lib/errors.ts'
import { ignoreMissingFile } from '../../lib/files.ts'
import { runProgram } from './data-directory.ts'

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
  if (!(pid > 0) || !isProcessRunning(pid) || !(await isServerForData(data, pid))) return undefined
  return { pid, port: Number.parseInt(lines[3] ?? '', 10), isReady: lines[7]?.trim() === 'ready' && number > 0 }
}

/**
 * Removes a `postmaster.pid` whose process id another program has by now: Postgres would take that for a server, and not
 * start. The caller holds the lock and has found no server.
 */
export async function removeStalePidFile(data: string): Promise<void> {
  const pid = Math.abs(Number.parseInt(await readPidFile(data), 10))
  if (pid > 0 && isProcessRunning(pid) && !(await isServerForData(data, pid))) await rm(join(data, 'postmaster.pid'))
}

async function readPidFile(data: string): Promise<string> {
  return (await readFile(join(data, 'postmaster.pid'), 'utf8').catch(ignoreMissingFile)) ?? ''
}

/** Whether a process of this id exists, whoever owns it. */
export function isProcessRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return getErrorCode(error) !== 'ESRCH'
  }
}

/** When in doubt the process is the server of these data: two servers would destroy them. */
async function isServerForData(data: string, pid: number): Promise<boolean> {
  const command = await readCommandLine(pid)
  if (command === undefined) return true
  // The processes that a server starts are called `postgres: checkpointer` and the like.
  if (!/(^|\/)postgres( |$)/.test(command)) return false
  const folder = / -D *(\/.*?)(?: -|\s*$)/.exec(command)?.[1]
  const [theirs, ours] = await Promise.all([folder ?? '', data].map((path) => stat(path).catch(() => undefined)))
  return theirs === undefined || (theirs.dev === ours?.dev && theirs.ino === ours.ino)
}

async function readCommandLine(pid: number): Promise<string | undefined> {
  try {
    return (await readFile(`/proc/${pid}/cmdline`, 'utf8')).replaceAll('\0', ' ')
  } catch {
    // macOS has no /proc.
    const listed = runProgram('ps', ['-ww', '-o', 'command=', '-p', String(pid)])
    return listed.then(({ stdout }) => stdout).catch(() => undefined)
  }
}
