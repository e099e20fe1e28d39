import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { DatabaseSync, type SQLInputValue, type StatementSync } from 'node:sqlite'
import { CodedError } from '../../lib/errors.ts'
import { getOrInsert } from '../../lib/memoize.ts'

export type NodeDiskErrorCode = 'in-use' | 'foreign' | 'newer' | 'corrupt' | 'full' | 'read-only' | 'unusable'

/** A node's own disk cannot be used. The message says what to do. */
export class NodeDiskError extends CodedError<NodeDiskErrorCode> {
  override readonly name = 'NodeDiskError'
}

/** SQLite's primary result codes. @see https://sqlite.org/rescode.html */
const BUSY = 5
const READONLY = 8
const CORRUPT = 11
const FULL = 13
const CONSTRAINT = 19
const NOTADB = 26

/** SQLite's result code; undefined for any other error. */
function getResultCode(error: unknown): number | undefined {
  const { errcode } = error as { readonly errcode?: number }
  return errcode === undefined ? undefined : errcode & 0xff
}

/** What went wrong with `file`, as a sentence for an operator. */
export function toNodeDiskError(cause: unknown, file: string): NodeDiskError {
  if (cause instanceof NodeDiskError) return cause
  const code = getResultCode(cause)
  if (code === BUSY) return createInUseError(file, { cause })
  if (code === CORRUPT || code === NOTADB) return createCorruptError(file, { cause })
  if (code === FULL) return new NodeDiskError('full', describeFullDisk(file), { cause })
  // SQLite has several codes for what comes of a directory that cannot be written.
  if (code === READONLY || !canWriteIn(dirname(resolve(file)))) {
    const message = `${file} cannot be written: let the user that runs this node write there, and see that the disk at ${findMountPoint(file)} is not mounted read-only`
    return new NodeDiskError('read-only', message, { cause })
  }
  const message = `${file} cannot be used (${(cause as Error).message}): check GP_DATADIR`
  return new NodeDiskError('unusable', message, { cause })
}

export function createInUseError(file: string, options?: ErrorOptions): NodeDiskError {
  const message = `another process uses ${file}: stop it, or give this node a GP_DATADIR of its own`
  return new NodeDiskError('in-use', message, options)
}

export function createCorruptError(file: string, options?: ErrorOptions): NodeDiskError {
  const message = `${file} is damaged: it holds what this node has signed, and rows that wait for Postgres`
  return new NodeDiskError('corrupt', message, options)
}

/** What to say of a disk without space for `file`. */
export function describeFullDisk(file: string): string {
  return `the disk at ${findMountPoint(file)} is full, and GP_DATADIR ${dirname(resolve(file))} is on it: free some space there`
}

function canWriteIn(directory: string): boolean {
  try {
    accessSync(findExistingAncestor(directory), constants.W_OK)
    return true
  } catch {
    return false
  }
}

/** `directory`, or its nearest parent that exists. */
function findExistingAncestor(directory: string): string {
  return existsSync(directory) || dirname(directory) === directory
    ? directory
    : findExistingAncestor(dirname(directory))
}

/** The highest directory above a file that is on the same disk. */
function findMountPoint(file: string): string {
  let directory = findExistingAncestor(dirname(resolve(file)))
  const { dev } = statSync(directory)
  while (dirname(directory) !== directory && statSync(dirname(directory)).dev === dev) directory = dirname(directory)
  return directory
}

/** An SQLite database that prepares each statement once. */
export class SqliteDatabase extends DatabaseSync {
  readonly #statements = new Map<string, StatementSync>()

  all<Row>(sql: string, ...values: readonly SQLInputValue[]): Row[] {
    return this.#prepared(sql).all(...values) as Row[]
  }

  /** The first column of the first row; undefined when there is no row. */
  getValue(sql: string, ...values: readonly SQLInputValue[]): unknown {
    return Object.values(this.#prepared(sql).get(...values) ?? {})[0]
  }

  /** Call it in {@link transaction}. @returns how many rows were changed */
  run(sql: string, ...values: readonly SQLInputValue[]): number {
    return Number(this.#prepared(sql).run(...values).changes)
  }

  /** Runs one statement as a {@link transaction}. */
  write(sql: string, ...values: readonly SQLInputValue[]): void {
    this.transaction(() => this.run(sql, ...values))
  }

  /**
   * All that `write` does or nothing of it; on the disk when this returns.
   *
   * @throws {NodeDiskError} when the disk does not take it; and what `write` throws
   */
  transaction<T>(write: () => T): T {
    this.exec('BEGIN IMMEDIATE')
    try {
      const result = write()
      this.exec('COMMIT')
      return result
    } catch (error) {
      // SQLite has rolled some failures back by itself, a full disk among them.
      if (this.isTransaction) this.exec('ROLLBACK')
      const code = getResultCode(error)
      throw code === undefined || code === CONSTRAINT ? error : toNodeDiskError(error, this.location() ?? '')
    }
  }

  #prepared(sql: string): StatementSync {
    return getOrInsert(this.#statements, sql, () => this.prepare(sql))
  }
}

/**
 * Locks a file for this process; it is made where it is missing, and stays empty. The lock is the operating system's,
 * taken through SQLite: it ends with the process, however that ends, so that nothing stale is left to remove.
 *
 * @param waitMs - for how long to wait, blocking, while another process holds the lock
 * @returns releases the lock; undefined when another process holds it
 * @throws {NodeDiskError} when the file cannot be made or locked
 */
export function lockFile(file: string, { waitMs = 0 }: { readonly waitMs?: number } = {}): (() => void) | undefined {
  let database: DatabaseSync | undefined
  try {
    database = new DatabaseSync(file, { timeout: waitMs })
    database.exec('PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE')
    return () => database?.[Symbol.dispose]()
  } catch (error) {
    database?.close()
    if (getResultCode(error) === BUSY) return undefined
    throw toNodeDiskError(error, file)
  }
}
