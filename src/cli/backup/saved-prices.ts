// The rows of an external database in a backup. They are a plain dump, which is split into pieces, because a tar needs each
// file's size first. If the database fails in the middle, the tar is still valid, but has no last piece.

import { posix } from 'node:path'
import { type DumpOptions, readDump } from '../../db/dump/read-dump.ts'
import type { RowBatch } from '../../db/dump/row-batch.ts'
import { DATA_FILES } from '../../lib/data-files.ts'
import { PeekableStream } from '../../lib/peekable-stream.ts'
import { BackupError, USE_ANOTHER_BACKUP } from './backup-error.ts'
import { CHECKSUM_DIRECTORY } from './checksums.ts'
import type { TarItem } from './tar-stream.ts'

/** No release unpacks this directory into a data directory. */
const PIECE_PREFIX = `${CHECKSUM_DIRECTORY}prices.sql.`
const LAST_PIECE_SUFFIX = '.last'
const PIECE_BYTES = 4_000_000

/** Converts a dump to entries of a tar. Their names sort in their order. */
export async function* splitIntoPieces(dump: AsyncIterable<Buffer>): AsyncGenerator<TarItem> {
  const attributes = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0, mtime: new Date() }
  let chunks: Buffer[] = []
  let size = 0
  let number = 0

  function* finishPiece(suffix = ''): Generator<TarItem> {
    const path = `${PIECE_PREFIX}${`${number}`.padStart(6, '0')}${suffix}`
    yield { ...attributes, path, type: 'File', mode: 0o600, size }
    yield* chunks
    chunks = []
    size = 0
    number++
  }

  for await (const chunk of dump) {
    if (size >= PIECE_BYTES) yield* finishPiece()
    chunks.push(chunk)
    size += chunk.length
  }
  yield* finishPiece(LAST_PIECE_SUFFIX)
}

/** Whether this entry shows that a backup has all rows of an external database. */
export function isLastPiece(item: TarItem): boolean {
  return !Buffer.isBuffer(item) && getPieceNumber(item.path) !== undefined && item.path.endsWith(LAST_PIECE_SUFFIX)
}

function getPieceNumber(path: string): number | undefined {
  const normalized = `./${posix.normalize(path)}`
  return normalized.startsWith(PIECE_PREFIX) ? Number.parseInt(normalized.slice(PIECE_PREFIX.length), 10) : undefined
}

/**
 * Yields the rows in a backup. It reads all items, so that the backup's checksums are verified before the last batch.
 *
 * @param readEmbedded - is called after the last item, if the backup has no rows of an external database
 * @throws {BackupError} or a `DumpError`
 */
export async function* readBackupRows(
  items: AsyncIterable<TarItem>,
  readEmbedded: () => AsyncIterable<RowBatch>,
  { warn }: DumpOptions,
): AsyncGenerator<RowBatch> {
  let usesExternalDatabase = false
  async function* watchItems(): AsyncGenerator<TarItem> {
    for await (const item of items) {
      usesExternalDatabase ||= !Buffer.isBuffer(item) && posix.normalize(item.path) === DATA_FILES.externalDatabase.name
      yield item
    }
  }

  await using dump = new PeekableStream(joinPieces(watchItems()))
  const hasPieces = (await dump.peekBytes(1)).length > 0
  yield* hasPieces ? readDump(dump.read() as AsyncIterable<Buffer>, { warn }) : readEmbedded()
  if (!hasPieces && usesExternalDatabase) {
    warn(
      "the backup has only the prices of the node's former embedded Postgres, and not those in its GP_DATABASEURL: merge a backup of that database too",
    )
  }
}

async function* joinPieces(items: AsyncIterable<TarItem>): AsyncGenerator<Buffer> {
  let pieceCount = 0
  let isInPiece = false
  let isComplete = false
  for await (const item of items) {
    if (Buffer.isBuffer(item)) {
      if (isInPiece) yield item
      continue
    }
    const number = getPieceNumber(item.path)
    isInPiece = number !== undefined
    if (!isInPiece) continue
    if (number !== pieceCount) {
      const advice = `${USE_ANOTHER_BACKUP}. If you have packed this one again, repeat that with tar --sort=name`
      throw new BackupError('corrupt', `the backup's prices are incomplete or out of order: ${advice}`)
    }
    pieceCount++
    isComplete = isLastPiece(item)
  }
  if (pieceCount === 0 || isComplete) return
  throw new BackupError(
    'cut-off',
    'the database failed while this backup was made, so its prices are incomplete: use an earlier one',
  )
}
