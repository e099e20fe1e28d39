// Reads the entries of a backup, and decides how to check that it is intact.

import { CHECKSUM_DIRECTORY, collectChecksums, verifyChecksums } from './checksums.ts'
import { type TarItem, readTar } from './tar-stream.ts'
import { TarTail, checkOtherData } from './tar-tail.ts'

/**
 * Yields the entries of the first backup in an uncompressed file. They can only be trusted once the generator has ended.
 *
 * @throws {BackupError} if that backup is cut off or corrupt
 */
export async function* readBackupItems(
  chunks: AsyncIterable<Buffer>,
  warn: (message: string) => void,
): AsyncGenerator<TarItem> {
  const tail = new TarTail()
  const collected = yield* collectChecksums(readTar(chunks, tail))
  // A tar that was packed again doesn't begin with the announcement, and neither does a backup of release 1.15.0.
  const hasChecksums = collected.firstPath === CHECKSUM_DIRECTORY
  // As after `backup - | gzip >> FILE`
  const hasSeveralBackups = tail.nextPath === collected.firstPath || tail.nextPath === CHECKSUM_DIRECTORY

  if (!hasSeveralBackups) checkOtherData(tail, { hasChecksums, warn })
  if (hasChecksums) verifyChecksums(collected, warn)
  if (hasSeveralBackups) {
    warn(
      'the file has several backups, and only the first was restored, which is probably the oldest: give each its own file',
    )
  }
}
