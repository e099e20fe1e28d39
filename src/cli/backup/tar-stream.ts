// Reads and writes a tar as a stream, so that memory doesn't grow with its size. We write the files ourselves, because
// the synchronous extractor of the package `tar` ignores a partial write to a full disk.

import { Readable, pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { Header } from 'tar/header'
import { Parser } from 'tar/parse'
import { Pax } from 'tar/pax'
import type { ReadEntry } from 'tar/read-entry'
import type { EntryTypeName } from 'tar/types'
import { getErrorCode } from '../../lib/errors.ts'
import { BackupError } from './backup-error.ts'

const BLOCK_SIZE = 512
/** A tar starts with a file name instead of this control character. */
const GZIP_FIRST_BYTE = 0x1f
const ADVICE = 'use another copy or an earlier backup'

export interface TarEntry {
  readonly path: string
  readonly type: EntryTypeName
  /** The length of the content in bytes. */
  readonly size: number
  readonly mode: number
  readonly uid: number
  readonly gid: number
  readonly mtime: Date
}

/** In a stream of these, each entry is followed by its content, in any number of pieces. */
export type TarItem = TarEntry | Buffer

/** Encodes a tar. Its end marker comes only after `items` has ended without an error, and {@link readTar} requires it. */
export async function* writeTar(items: AsyncIterable<TarItem>): AsyncGenerator<Buffer> {
  let padding = Buffer.alloc(0)
  for await (const item of items) {
    if (Buffer.isBuffer(item)) {
      yield item
      continue
    }
    yield Buffer.concat([padding, encodeHeader(item)])
    padding = Buffer.alloc((BLOCK_SIZE - (item.size % BLOCK_SIZE)) % BLOCK_SIZE)
  }
  yield Buffer.concat([padding, Buffer.alloc(2 * BLOCK_SIZE)])
}

function encodeHeader(entry: TarEntry): Buffer {
  const block = Buffer.alloc(BLOCK_SIZE)
  const needsExtendedHeader = new Header(entry).encode(block)
  return needsExtendedHeader ? Buffer.concat([new Pax(entry).encode(), block]) : block
}

/**
 * Decodes a tar.
 *
 * @throws {BackupError} if it is invalid or has no end marker. GNU tar accepts a file that is cut off between two entries
 */
export async function* readTar(chunks: AsyncIterable<Buffer>): AsyncGenerator<TarItem> {
  const parsed: TarItem[] = []
  let failure: Error | undefined
  let hasEntries = false
  let hasEndMarker = false

  function addEntry({ path, type, size, mode = 0, uid = 0, gid = 0, mtime = new Date(0) }: ReadEntry): void {
    hasEntries = true
    hasEndMarker = false
    parsed.push({ path, type, size, mode, uid, gid, mtime })
  }

  // The parser emits the events for a chunk before `write` returns.
  const parser = new Parser({ strict: true, brotli: false, zstd: false })
  parser.on('entry', (entry: ReadEntry) => {
    addEntry(entry)
    entry.on('data', (content: Buffer) => parsed.push(content))
  })
  // The parser skips the content of unusual types, such as sparse files. The caller should still learn of them.
  parser.on('ignoredEntry', addEntry)
  parser.on('eof', () => (hasEndMarker = true))
  parser.on('error', (error: Error) => (failure ??= error))

  for await (const chunk of chunks) {
    parser.write(chunk)
    if (failure !== undefined) break
    yield* parsed.splice(0)
  }

  if (!hasEntries) {
    const message = 'the file is empty or is not a tar: specify a file that gossip-price backup has written'
    throw new BackupError('not-a-tar', message, { cause: failure })
  }
  if (failure !== undefined) {
    throw new BackupError('corrupt', `the backup is corrupt (${failure.message}): ${ADVICE}`, { cause: failure })
  }
  if (!hasEndMarker) throw new BackupError('cut-off', `the backup is cut off: ${ADVICE}`)
}

/**
 * Decompresses gzip, and passes other data on unchanged.
 *
 * @throws {BackupError} if the compressed data is cut off or has a wrong checksum
 */
export async function* gunzipIfCompressed(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const input = Readable.from(chunks, { objectMode: false })
  try {
    const isCompressed = (await peekFirstByte(input)) === GZIP_FIRST_BYTE
    // An error of the pipeline also destroys its last stream, so the callback has nothing to do.
    yield* isCompressed ? pipeline(input, createGunzip({ chunkSize: 65_536 }), () => undefined) : input
  } catch (cause) {
    const code = getErrorCode(cause)
    if (code === 'Z_BUF_ERROR') throw new BackupError('cut-off', `the backup is cut off: ${ADVICE}`, { cause })
    if (code === 'Z_DATA_ERROR') throw new BackupError('corrupt', `the backup is corrupt: ${ADVICE}`, { cause })
    throw cause
  }
}

/** Returns undefined if the stream is empty. */
async function peekFirstByte(input: Readable): Promise<number | undefined> {
  for await (const chunk of input.iterator({ destroyOnReturn: false })) {
    input.unshift(chunk)
    return (chunk as Buffer)[0]
  }
  return undefined
}
