import fs from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import type { TestContext } from 'node:test'

/** The error code with which flushing each kind of file fails. */
interface FlushErrors {
  readonly directory?: string
  readonly file?: string
}

/** Replaces fsync, and returns the list to which the inode of each flushed file or directory is added. */
export async function mockFlushes(t: TestContext, errors: FlushErrors = {}): Promise<readonly number[]> {
  const inodes: number[] = []
  function flush(descriptor: number): void {
    const stats = fs.fstatSync(descriptor)
    const code = stats.isDirectory() ? errors.directory : errors.file
    if (code !== undefined) throw Object.assign(new Error(`${code}: fsync`), { code })
    inodes.push(stats.ino)
  }

  await using handle = await open(import.meta.filename)
  t.mock.method(Object.getPrototypeOf(handle), 'sync', async function (this: FileHandle) {
    flush(this.fd)
  })
  const blockingFlush = t.mock.method(fs, 'fsyncSync', flush)
  syncBuiltinESMExports()
  t.after(() => {
    blockingFlush.mock.restore()
    syncBuiltinESMExports()
  })
  return inodes
}
