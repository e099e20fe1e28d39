import { constants } from 'node:fs'
import { access, statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { NodeDisk } from '../db/disk/node-disk.ts'
import { describeFullDisk, toNodeDiskError } from '../db/disk/sqlite.ts'
import type { Components } from '../lib/components.ts'

/** The pause after each check, milliseconds. */
const CHECK_EVERY_MS = 15_000
/** How often a disk is written without need: each time wears an SD card by a few kilobytes. */
const WRITE_EVERY_MS = 60_000
/** Below this a disk counts as full: what a node signs in some hours takes as much, bytes. */
const MIN_FREE_BYTES = 1_048_576

/**
 * Checks whether a node's own disk can be written, between rounds as well: free space and permissions each time, and by
 * writing once a minute, or each time while something is wrong. SQLite goes on for a while on a full disk, in the space
 * that its journal has already.
 */
export function createDiskWatch(
  { clock, logger }: Pick<Components, 'clock' | 'logger'>,
  disk: Pick<NodeDisk, 'file' | 'checkWritable'>,
): { fault(): string | undefined; start(): void; stop(): Promise<void> } {
  const { file } = disk
  const stopping = new AbortController()
  /** On the monotonic clock. */
  let writeAtMs = Number.NEGATIVE_INFINITY
  let fault: string | undefined
  let running: Promise<void> | undefined

  async function run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const found = await findFault().catch((error: unknown) => toNodeDiskError(error, file).message)
      if (signal.aborted) return
      if (found === undefined && fault !== undefined) logger.info('the disk of GP_DATADIR can be written again')
      if (found !== undefined && found !== fault) logger.error(`${found}. What is not on the disk is not signed`)
      fault = found
      await clock.sleep(CHECK_EVERY_MS, signal).catch(() => undefined)
    }
  }

  async function findFault(): Promise<string | undefined> {
    const { blocks, bavail, bsize } = await statfs(file)
    // Some file systems do not know their size.
    if (blocks > 0 && bavail * bsize < MIN_FREE_BYTES) return describeFullDisk(file)
    await access(dirname(file), constants.W_OK)
    const nowMs = clock.now().monoMs
    if (nowMs >= writeAtMs || fault !== undefined) {
      disk.checkWritable()
      writeAtMs = nowMs + WRITE_EVERY_MS
    }
    return undefined
  }

  return {
    /** What the last check found, in a sentence; undefined when it found nothing wrong. */
    fault: (): string | undefined => fault,
    /** Checks at once, and then regularly; idempotent. */
    start: (): void => void (running ??= run(stopping.signal)),
    /** Ends a check that is under way; idempotent. */
    async stop(): Promise<void> {
      stopping.abort()
      await running
    },
  }
}
