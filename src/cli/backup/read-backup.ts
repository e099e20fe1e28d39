// Reads the entries of a backup, and decides how to check that it is intact.

import { formatCount, formatUtcTime } from '../../lib/text.ts'
import { DAY_MS } from '../../lib/time.ts'
import { CHECKSUM_DIRECTORY, collectChecksums, verifyChecksums } from './checksums.ts'
import { type TarItem, readTar } from './tar-stream.ts'
import { TarTail, checkOtherData } from './tar-tail.ts'

export interface BackupListeners {
  /** Reports something that the operator should know, such as a file in the backup that is not restored. */
  readonly warn: (message: string) => void
  /** Receives a sentence that says how old the backup is. A file's name or time may be misleading. */
  readonly reportAge?: ((message: string) => void) | undefined
}

/**
 * Yields the entries of the first backup in an uncompressed file. They can only be trusted once the generator has ended.
 *
 * @throws {BackupError} if that backup is cut off or corrupt
 */
export async function* readBackupItems(
  chunks: AsyncIterable<Buffer>,
  { warn, reportAge }: BackupListeners,
): AsyncGenerator<TarItem> {
  const tail = new TarTail()
  const collected = yield* collectChecksums(readTar(chunks, tail))
  const { firstEntry, newestFileMs } = collected
  // A tar that was packed again doesn't begin with the announcement, and neither does a backup of release 1.15.0.
  const hasChecksums = firstEntry?.path === CHECKSUM_DIRECTORY
  // As after `backup - | gzip >> FILE`
  const hasSeveralBackups = tail.nextPath === firstEntry?.path || tail.nextPath === CHECKSUM_DIRECTORY

  if (!hasSeveralBackups) checkOtherData(tail, { hasChecksums, warn })
  if (hasChecksums) verifyChecksums(collected, warn)
  if (hasSeveralBackups) {
    warn(
      'the file has several backups, and only the first was restored, which is probably the oldest: give each its own file',
    )
  }
  if (hasChecksums) reportAge?.(`The backup was made at ${formatAge(firstEntry.mtime.getTime())}.`)
  else reportAge?.(`The newest file in the backup is from ${formatAge(newestFileMs)}.`)
}

function formatAge(timeMs: number): string {
  const days = Math.floor((Date.now() - timeMs) / DAY_MS)
  return days < 1 ? formatUtcTime(timeMs) : `${formatUtcTime(timeMs)}, ${formatCount(days, 'day')} ago`
}
