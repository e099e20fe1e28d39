// Copies a running embedded Postgres with the same command as pg_basebackup, which its package doesn't include.
// See https://www.postgresql.org/docs/18/protocol-replication.html

import { randomBytes } from 'node:crypto'
import { PassThrough } from 'node:stream'
import { Client, type ClientConfig } from 'pg'

const CONNECT_TIMEOUT_MS = 30_000
/** The first byte of a message that carries a piece of the tar. The other messages name the tar or report progress. */
const ARCHIVE_DATA = 'd'.charCodeAt(0)

/**
 * Yields a tar of the server's data directory, with the write-ahead log that makes the copy consistent. The server sends
 * no faster than the caller reads.
 *
 * @param onWarning - receives the server's warnings, for example about a file that it has skipped
 * @throws possibly after the last chunk, because only then does the server report pages with a wrong checksum
 */
export async function* readBaseBackup(url: string, onWarning: (message: string) => void): AsyncGenerator<Buffer> {
  const config: ClientConfig & { readonly replication: string } = {
    connectionString: url,
    connectionTimeoutMillis: CONNECT_TIMEOUT_MS,
    ssl: false,
    replication: 'true',
  }
  const client = new Client(config)
  const { connection } = client
  const chunks = new PassThrough()
  // The stream can fail before anybody reads it. Reading it then throws the same error.
  chunks.on('error', () => undefined)
  chunks.on('drain', () => connection.stream.resume())
  client.on('error', (error) => chunks.destroy(error))
  client.on('notice', ({ severity, message = '' }) => {
    if (severity === 'WARNING') onWarning(message)
  })

  try {
    await client.connect()
    // Without a slot, a checkpoint could delete log segments that the copy needs. The slot ends with the connection.
    const slot = `backup_${randomBytes(8).toString('hex')}`
    await client.query(`CREATE_REPLICATION_SLOT ${slot} TEMPORARY PHYSICAL (RESERVE_WAL)`)

    connection.on('copyData', ({ chunk }: { readonly chunk: Buffer }) => {
      if (chunk[0] !== ARCHIVE_DATA) return
      // The driver reuses its buffer, so the data has to be copied.
      const hasRoom = chunks.write(Buffer.from(chunk.subarray(1)))
      if (!hasRoom) connection.stream.pause()
    })
    client.query(`BASE_BACKUP (WAL, CHECKPOINT 'fast', WAIT false)`).then(
      () => chunks.end(),
      (error: Error) => chunks.destroy(error),
    )
    yield* chunks
    await client.end()
  } finally {
    connection.stream.destroy()
  }
}
