import assert from 'node:assert/strict'
import { availableParallelism, loadavg } from 'node:os'
import type { TestContext } from 'node:test'
import { Client } from 'pg'
import type { OwnPostgres } from './postgres.ts'
import { query, replaceDatabaseName } from './postgres-server.ts'
import type { ProcessCluster } from '../cluster/process-cluster.ts'

type StatementKind = 'write' | 'read' | 'finality' | 'other'

/** The statements that a server has run since the last mark. */
export interface StatementCount {
  readonly rows: number
  readonly writes: number
  readonly reads: number
  /** The statements of finality reports, which count as neither writes nor reads. */
  readonly finality: number
  /** The counted statements with their number of calls. */
  readonly statements: readonly { readonly text: string; readonly calls: number }[]
}

/** Counts the SQL statements that clients send to the price database, on the server. */
export interface StatementCounter {
  /** Resets the counters. */
  mark(): Promise<void>
  count(): Promise<StatementCount>
}

// Excludes the statements of the counter itself.
const UNCOUNTED = '-c pg_stat_statements.track=none'

/** Enables statement counting on a server, which is restarted and must not be in use. */
export async function countStatements(postgres: OwnPostgres): Promise<StatementCounter> {
  const maintenance = replaceDatabaseName(postgres.url, 'postgres')
  await query(maintenance, `ALTER SYSTEM SET shared_preload_libraries = 'pg_stat_statements'`)
  await postgres.stop()
  await postgres.start()
  await query(maintenance, 'CREATE EXTENSION pg_stat_statements')
  const database = new URL(postgres.url).pathname.slice(1)
  let rowsBefore = 0
  return {
    async mark() {
      rowsBefore = await countRows(postgres.url)
      await query(maintenance, 'SELECT pg_stat_statements_reset()')
    },
    async count() {
      const found = await query<{ text: string; calls: number }>(
        maintenance,
        `SELECT query AS text, sum(calls)::integer AS calls
         FROM pg_stat_statements JOIN pg_database ON pg_database.oid = dbid
         WHERE datname = $1 AND toplevel
         GROUP BY query`,
        [database],
      )
      const rows = (await countRows(postgres.url)) - rowsBefore
      const countCalls = (kind: StatementKind): number =>
        found.filter(({ text }) => classifyStatement(text) === kind).reduce((sum, entry) => sum + entry.calls, 0)
      return {
        rows,
        writes: countCalls('write'),
        reads: countCalls('read'),
        finality: countCalls('finality'),
        statements: found,
      }
    },
  }
}

const MOST_WRITES_A_ROW = 1.2
/**
 * Five nodes write five rows per round, and each queries the table once per round. With signed days and the audit, that
 * makes 1.4 to 1.7 reads per row.
 */
const MOST_READS_A_ROW = 2
/** Each node reports two or three times per round, with three statements. */
const MAX_FINALITY_STATEMENTS_PER_ROW = 9

/** The number of attempts, each over the given number of rounds: slow start-ups may affect the first ones. */
const LOOKS = 8
/** Load per core above which the test is skipped: co-signing turns are half a second apart, and would be missed. */
const BUSY = 2

/** Checks that a cluster without faults stays within the limits of statements per row on a shared database. */
export async function checkStatementCount(
  {
    cluster: { log, nodes },
    counter,
    t,
  }: { readonly cluster: ProcessCluster; readonly counter: StatementCounter; readonly t: TestContext },
  { rounds }: { readonly rounds: number },
): Promise<void> {
  const hasCommitted = ({ name }: { readonly name: string }): boolean => log.findRecords(name, /^committed /).length > 0
  await log.until(() => nodes.every(hasCommitted), 'all nodes have committed rows')
  await log.waitForRounds(1)
  const looks: string[] = []
  for (let look = 1; look <= LOOKS; look++) {
    await counter.mark()
    await log.waitForRounds(rounds)
    const { rows, writes, reads, finality, statements } = await counter.count()
    t.diagnostic(`${rows} rows, ${writes} writes, ${reads} reads, ${finality} statements for finality`)
    const areRowsCheap = writes <= MOST_WRITES_A_ROW * rows && reads <= MOST_READS_A_ROW * rows
    if (areRowsCheap && finality <= MAX_FINALITY_STATEMENTS_PER_ROW * rows) return
    const texts = statements.map(({ text, calls }) => `${calls} × ${text}`).join('\n')
    looks.push(`${writes} writes and ${reads} reads for ${rows} rows:\n${texts}`)
  }
  const [load = 0] = loadavg()
  if (load > BUSY * availableParallelism()) t.skip(`this machine is too busy: load ${load}`)
  else assert.fail(looks.join('\n\n'))
}

/** Unknown statements count as reads. */
function classifyStatement(text: string): StatementKind {
  // Each new connection identifies its server. That depends on the elapsed time, not on the number of rows.
  if (/SELECT concat_ws\(.*pg_postmaster_start_time/.test(text)) return 'other'
  if (/WITH finality AS|AS "isDisputed"/.test(text)) return 'finality'
  if (/\b(INSERT|UPDATE|DELETE|MERGE|CREATE|ALTER)\b/i.test(text)) return 'write'
  return /^\s*(LISTEN|UNLISTEN|BEGIN|COMMIT|ROLLBACK|SET|RESET|DEALLOCATE|DISCARD)\b/i.test(text) ? 'other' : 'read'
}

async function countRows(url: string): Promise<number> {
  const client = new Client({ connectionString: url, options: UNCOUNTED })
  client.on('error', () => undefined)
  await client.connect()
  try {
    const { rows } = await client.query<{ count: number }>('SELECT count(*)::integer AS count FROM prices')
    return rows[0]?.count ?? 0
  } finally {
    await client.end()
  }
}
