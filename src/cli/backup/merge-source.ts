// Recognizes what a user passes to `merge`, by its content and not by its name.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { DatabaseError } from 'pg'
import { connectDatabase } from '../../db/connection/connection.ts'
import { toUnavailableError } from '../../db/connection/database-errors.ts'
import { URL_SETTING, describeDatabase, inlinePgVariables } from '../../db/connection/database-target.ts'
import { type DumpOptions, readDump } from '../../db/dump/read-dump.ts'
import { type RowBatch, DumpError, RAW_BYTES } from '../../db/dump/row-batch.ts'
import { writeDump } from '../../db/dump/write-dump.ts'
import { ConnectionStringError } from '../../lib/connection-string.ts'
import { getErrorMessage, isBug } from '../../lib/errors.ts'
import type { Logger } from '../../lib/logger.ts'
import { PeekableStream } from '../../lib/peekable-stream.ts'
import { BackupError } from './backup-error.ts'
import { openInput } from './open-input.ts'
import { readPostgresFolder, readTarRows } from './postgres-copy.ts'
import type { BackupListeners } from './read-backup.ts'
import { gunzipIfCompressed } from './tar-stream.ts'
import { BLOCK_SIZE, isTarHeader } from './tar-tail.ts'

/** A URL, libpq's `name=value` format, or a URL without its scheme, whose password must not be printed as the name of a missing file. */
const CONNECTION_STRING = /^\s*(?:[\w+]+:\/\/|\w+\s*=|[^/]*:.*@)/
/** The first bytes of pg_dump's custom format. */
const CUSTOM_FORMAT = 'PGDMP'
/** The first file in pg_dump's formats `directory` and `tar`. */
const TABLE_OF_CONTENTS = 'toc.dat'

/** The formats that we can't read, by their first bytes in hex, with a command that converts them. */
const OTHER_FORMATS = [
  { start: /^(?:fffe|feff)/, problem: 'in UTF-16, as after > in PowerShell', command: 'iconv -f UTF-16 -t UTF-8' },
  { start: /^(?:28b52ffd|5.2a4d18)/, problem: 'compressed with zstd', command: 'zstd -dc' },
  { start: /^04224d18/, problem: 'compressed with lz4', command: 'lz4 -dc' },
  { start: /^fd377a58/, problem: 'compressed with xz', command: 'xz -dc' },
  { start: /^425a683/, problem: 'compressed with bzip2', command: 'bzip2 -dc' },
] as const

export interface SourceOptions extends DumpOptions, BackupListeners {
  readonly logger: Logger
  /** Called with the number of bytes that have been read from a file, and with its size if that is known. */
  readonly onRead: (byteCount: number, totalBytes: number | undefined) => void
}

/**
 * Opens a backup, a dump, a folder with an embedded Postgres, or a database. The result must be read to its end before any row is trusted.
 *
 * @param source - a path, a connection string, or `-` for standard input
 */
export async function openMergeSource(source: string, options: SourceOptions): Promise<AsyncIterable<RowBatch>> {
  if (CONNECTION_STRING.test(source) && !existsSync(source)) {
    return readDump(dumpDatabase(options.logger, parseSourceUrl(source)), options)
  }
  if (source !== '-' && statSync(source).isDirectory()) {
    const isDump = existsSync(join(source, TABLE_OF_CONTENTS))
    return isDump ? readDump(convertDump(['--', source], []), options) : readPostgresFolder(source)
  }

  const { stream, stats } = await openInput(source)
  async function* trackInput(): AsyncGenerator<Buffer> {
    let byteCount = 0
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      byteCount += chunk.length
      options.onRead(byteCount, stats.isFile() ? stats.size : undefined)
      yield chunk
    }
  }
  return readFileRows(trackInput(), options)
}

/** The result includes the PG* variables, because they are cleared if the merge's own database is an embedded one. */
function parseSourceUrl(source: string): string {
  try {
    return inlinePgVariables(source.trim())
  } catch (cause) {
    if (!(cause instanceof ConnectionStringError)) throw cause
    throw new DumpError(
      'unreadable',
      `the source is neither a file nor a valid Postgres URL: expected ${cause.message}`,
    )
  }
}

async function* readFileRows(chunks: AsyncIterable<Buffer>, options: SourceOptions): AsyncGenerator<RowBatch> {
  await using input = new PeekableStream(gunzipIfCompressed(chunks))
  const start = Buffer.from(await input.peekBytes(BLOCK_SIZE))
  const format = OTHER_FORMATS.find((candidate) => candidate.start.test(start.toString('hex')))
  if (format !== undefined) {
    const advice = `pipe the output of ${format.command} FILE to gossip-price merge -`
    throw new DumpError('unreadable', `the source is ${format.problem}: ${advice}`)
  }

  const startsWith = (prefix: string): boolean => start.toString(RAW_BYTES, 0, prefix.length) === prefix
  const content = input.read() as AsyncIterable<Buffer>

  if (startsWith(CUSTOM_FORMAT) || startsWith(`${TABLE_OF_CONTENTS}\0`))
    yield* readDump(convertDump([], content), options)
  else if (isTarHeader(start)) yield* readTarRows(content, options)
  else yield* readDump(content, options)
}

async function* dumpDatabase(logger: Logger, url: string): AsyncGenerator<Buffer> {
  try {
    await using client = await connectDatabase({ logger }, url)
    yield* writeDump(client)
  } catch (cause) {
    if (isBug(cause)) throw cause
    // The usual advice for a failed connection refers to the database that the command writes to.
    const explained = cause instanceof DatabaseError ? toUnavailableError(cause, url) : cause
    const reason = getErrorMessage(explained).replaceAll(URL_SETTING, "the source's URL")
    throw new DumpError('unreadable', `cannot read the source ${describeDatabase(url)}: ${reason}`, { cause })
  }
}

/** Converts one of pg_dump's archive formats to SQL. Without a database, pg_restore runs none of it. */
async function* convertDump(
  args: readonly string[],
  input: AsyncIterable<Buffer> | readonly Buffer[],
): AsyncGenerator<Buffer> {
  const converter = spawn('pg_restore', ['--file=-', '--schema=public', ...args])
  using _cleanup = { [Symbol.dispose]: () => void converter.kill() }
  await once(converter, 'spawn').catch((cause: unknown) => {
    const advice = 'install it, or run pg_restore --file=- elsewhere and pipe its output to gossip-price merge -'
    throw new DumpError('unreadable', `a dump in this format needs pg_restore (${getErrorMessage(cause)}): ${advice}`, {
      cause,
    })
  })

  // pg_restore may exit before it has read everything. Its exit code then says whether it has failed.
  const feeding = pipeline(Readable.from(input), converter.stdin).catch((error: unknown) => error)
  const ended = Promise.all([once(converter, 'close'), text(converter.stderr)])
  yield* converter.stdout

  const [[exitCode], errors] = await ended
  const inputError = await feeding
  if (inputError instanceof BackupError) throw inputError
  if (exitCode === 0) return
  const advice = 'use another copy, or a pg_restore that is at least as new as the pg_dump that made it'
  throw new DumpError('unreadable', `pg_restore cannot read the dump (${errors.trim()}): ${advice}`)
}
