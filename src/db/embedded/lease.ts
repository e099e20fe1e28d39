import { closeSync, constants, openSync, readSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { codeOf } from '../../lib/error-code.ts'
import { run } from './server-user.ts'

const { O_NONBLOCK, O_RDONLY, O_RDWR, O_WRONLY } = constants

/**
 * A share in a running server. Leases are writing ends of one named pipe, to which nobody ever writes: the operating
 * system counts them, and closes those of a process that ends, however it ends. A watcher reads the pipe and sees the end
 * of the file when the last lease is gone.
 */
export class Lease {
  readonly #path: string
  #writingEnd: number | undefined

  private constructor(path: string, writingEnd: number) {
    this.#path = path
    this.#writingEnd = writingEnd
  }

  /** Takes a lease on a server that runs; undefined when nobody watches the pipe. */
  static join(path: string): Lease | undefined {
    const writingEnd = openWritingEnd(path)
    return writingEnd === undefined ? undefined : new Lease(path, writingEnd)
  }

  /**
   * Takes the first lease on a server that is to be started, and makes the pipe where it is missing.
   *
   * @returns also the reading end: a file descriptor for the watcher's standard input, to be closed by the caller
   */
  static async create(path: string): Promise<{ readonly lease: Lease; readonly readingEnd: number }> {
    const stats = await stat(path).catch(() => undefined)
    if (stats?.isFIFO() !== true) await run('mkfifo', ['-m', '600', path])
    // Opening one end waits for the other, except while the pipe is open for both.
    const bothEnds = openSync(path, O_RDWR | O_NONBLOCK)
    try {
      return { lease: new Lease(path, openSync(path, O_WRONLY)), readingEnd: openSync(path, O_RDONLY) }
    } finally {
      closeSync(bothEnds)
    }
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
      if (codeOf(error) !== 'EAGAIN') throw error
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
    if (!['ENXIO', 'ENOENT'].includes(codeOf(error))) throw error
    return undefined
  }
}
