// Opens the embedded Postgres of the given directory, which processes share, and prints its URL. Releases it when
// standard input ends or on SIGINT, after one more query.
import process from 'node:process'
import { startEmbeddedPostgres } from '../../../src/db/embedded/embedded-postgres.ts'
import { systemClock } from '../../../src/lib/clock.ts'
import { query } from './postgres-server.ts'
import { RecordingLogger } from '../recorders.ts'

const [directory = ''] = process.argv.slice(2)
const postgres = await startEmbeddedPostgres(
  { logger: new RecordingLogger(), clock: systemClock },
  { directory, database: 'prices' },
)

async function end(): Promise<void> {
  const [row] = await query<{ last: string }>(postgres.url, `SELECT 'flushed' AS last`)
  process.stdout.write(`${row?.last}\n`)
  await postgres.stop()
  process.exit(0)
}
process.once('SIGINT', () => void end())
process.stdin.once('end', () => void end()).resume()
process.stdout.write(`${postgres.url}\n`)
