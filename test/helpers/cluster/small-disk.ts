import { execFile } from 'node:child_process'
import { appendFileSync, rmSync } from 'node:fs'
import { chmod } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { defer } from '../defer.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { ARE_TOOLS_REQUIRED } from '../required-tools.ts'

const run = promisify(execFile)

/** A small file system that can be filled. */
export interface SmallDisk {
  readonly directory: string
  /** Fills it completely. */
  fill(): void
  /** Removes the files that {@link fill} created. */
  free(): void
}

/** Mounts a small disk for the duration of the test. Skips the test and returns undefined if this machine can't. */
export async function openSmallDisk(
  t: TestContext,
  { megabytes = 4 }: { readonly megabytes?: number } = {},
): Promise<SmallDisk | undefined> {
  const directory = await temporaryDirectory(t)
  await chmod(directory, 0o755)
  try {
    await run('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m,mode=755`, 'tmpfs', directory])
  } catch (error) {
    if (ARE_TOOLS_REQUIRED) throw error
    t.skip('requires Linux, and a user that may mount file systems')
    return undefined
  }
  // Processes that use it may still be ending.
  defer(t, () => run('umount', ['--lazy', directory]))
  const filler = join(directory, 'filler')
  return {
    directory,
    fill() {
      try {
        for (;;) appendFileSync(filler, Buffer.alloc(4_096))
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error
      }
    },
    free: () => rmSync(filler),
  }
}
