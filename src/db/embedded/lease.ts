import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, constants, openSync, readSync } from 'node:fs'
import { open, stat } from 'node:fs/promises'
import { getErrorCode } from '../../lib/errors.ts'
import { type ServerPaths, type ServerUser, runProgram } from './data-directory.ts'

const { O_NONBLOCK, O_RDONLY, O_RDWR, O_WRONLY } = constants

/**
 * A share in a running server. Leases are writing ends of one named pipe, to which nobody ever writes: the operating
 * system counts them, and closes those of a process that ends, however it ends. A watcher reads the pipe and sees the end
 * of the file when the last lease is gone.
 */
export class Lease {
  readonly #path: string
  #writingEnd: number | undefined

  constructor(path: string, writingEnd: number) {
    this.#path = path
    this.#writingEnd = writingEnd
  }

  /** Takes a lease on a server that runs; undefined when nobody watches the pipe. */
  static join(path: string): Lease | undefined {
    const writingEnd = openWritingEnd(path)
    return writingEnd === undefined ? undefined : new Lease(path, writingEnd)
  }

  /** Whether a watcher still reads the pipe: without one the server is about to end. */
  isWatched(): boolean {
    const probe = openWritingEnd(this.#path)
    if (probe !== undefined) closeSync(probe)
    return probe !== undefined
  }

  /**
   * Gives the lease back; idempotent.
   *
   * @returns whether others hold one
   */
  release(): boolean {
    if (this.#writingEnd !== undefined) closeSync(this.#writingEnd)
    this.#writingEnd = undefined
    const readingEnd = openSync(this.#path, O_RDONLY | O_NONBLOCK)
    try {
      // The end of the file when nobody has the pipe open for writing, else EAGAIN.
      readSync(readingEnd, new Uint8Array(1))
      return false
    } catch (error) {
      if (getErrorCode(error) !== 'EAGAIN') throw error
      return true
    } finally {
      closeSync(readingEnd)
    }
  }
}

function openWritingEnd(path: string): number | undefined {
  try {
    return openSync(path, O_WRONLY | O_NONBLOCK)
  } catch (error) {
    if (!['ENXIO', 'ENOENT'].includes(getErrorCode(error))) throw error
    return undefined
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
  // By default this memory is in /dev/shm, where systemd's RemoveIPC deletes a user's files when the user logs out.
  dynamic_shared_memory_type: 'mmap',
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
 * @returns the first lease, and the shell that ends after the server; without a process id when it could not be started
 */
export async function spawnServer(
  { data, log, lease: pipe }: ServerPaths,
  { postgres, user, port }: { readonly postgres: string; readonly user: ServerUser; readonly port: number },
): Promise<{ readonly lease: Lease; readonly shell: ChildProcess }> {
  const settings = Object.entries({ ...SETTINGS, port }).flatMap(([name, value]) => ['-c', `${name}=${value}`])
  const script = ['-c', SERVE_WHILE_LEASED, 'gossip-price-postgres', postgres, '-D', data, ...settings]
  const [file, args, options] = user.wrapCommand('/bin/sh', script)
  const stats = await stat(pipe).catch(() => undefined)
  if (stats?.isFIFO() !== true) await runProgram('mkfifo', ['-m', '600', pipe])
  await using logFile = await open(log, 'a', 0o600)
  // Opening one end waits for the other, except while the pipe is open for both.
  await using _bothEnds = await open(pipe, O_RDWR | O_NONBLOCK)
  await using readingEnd = await open(pipe, O_RDONLY)
  const shell = spawn(file, args, { ...options, detached: true, stdio: [readingEnd.fd, logFile.fd, logFile.fd] })
  shell.once('error', () => undefined)
  shell.unref()
  return { lease: new Lease(pipe, openSync(pipe, O_WRONLY)), shell }
}
