import { fillLargeTable } from '../test/helpers/db/unsigned-rows.ts'
import { NETWORK, readDocumentedQueries } from './documented-queries.ts'
import type { Version } from './node-process.ts'
import { type Measurement, computeMedian } from './report.ts'
import { type Workbench, query } from './workbench.ts'

const PAIR_COUNTS = [1, 64]
/** Two weeks of rounds with five proposers. */
const ROWS_PER_PAIR = 10_000
const ORDERS = 10_000
const RUNS = 5

/** Spreads the orders evenly over the history. */
const CREATE_ORDERS = `
CREATE TABLE orders AS
SELECT id, 'ETH-USD'::text AS pair, first + (last - first) * id / ${ORDERS} AS time
FROM generate_series(1, ${ORDERS}) AS id,
  (SELECT min(observed_time) AS first, max(observed_time) AS last FROM prices) AS history;
ANALYZE orders`

interface ExplainRow {
  readonly 'QUERY PLAN': readonly [
    {
      readonly Plan: { readonly 'Shared Hit Blocks': number; readonly 'Shared Read Blocks': number }
      readonly 'Execution Time': number
    },
  ]
}

interface JoinCost {
  readonly buffers: number
  readonly durationMs: number
}

/** Measures the documented join of one pair's orders to their prices, in networks with different numbers of pairs. */
export async function measureOrderJoin(workbench: Workbench): Promise<Measurement[]> {
  const measurements: Measurement[] = []
  for (const pairCount of PAIR_COUNTS) {
    const costs: JoinCost[] = []
    for (const version of workbench.versions) {
      costs.push(await measureJoin(await createTables(workbench, version, pairCount)))
    }
    const pairs = pairCount === 1 ? '1 pair' : `${pairCount} pairs`
    measurements.push(
      { name: `${pairs}: buffers read`, unit: '', values: costs.map(({ buffers }) => buffers) },
      { name: `${pairs}: duration`, unit: 'ms', values: costs.map(({ durationMs }) => durationMs) },
    )
  }
  return measurements
}

/** Creates a database with prices and orders, and returns its URL. */
async function createTables(workbench: Workbench, version: Version, pairCount: number): Promise<string> {
  const url = await workbench.createDatabase(version)
  const otherPairs = Array.from({ length: pairCount - 1 }, (_, index) => `COIN${index}-USD`)
  await fillLargeTable(url, { network: NETWORK, pairs: ['ETH-USD', ...otherPairs], rows: pairCount * ROWS_PER_PAIR })
  await query(url, CREATE_ORDERS)
  return url
}

async function measureJoin(url: string): Promise<JoinCost> {
  const explain = `EXPLAIN (ANALYZE, BUFFERS, TIMING OFF, FORMAT JSON) ${readJoinQuery()}`
  const rows: ExplainRow[] = []
  for (let run = 0; run < RUNS; run++) rows.push(...(await query<ExplainRow>(url, explain)))

  const results = rows.map((row) => row['QUERY PLAN'][0])
  return {
    buffers: computeMedian(results.map(({ Plan }) => Plan['Shared Hit Blocks'] + Plan['Shared Read Blocks'])),
    durationMs: computeMedian(results.map((result) => result['Execution Time'])),
  }
}

/** Returns the documented query without its sample orders, so that it reads the table of that name. */
function readJoinQuery(): string {
  const sampleOrders = /^WITH orders .*\n/
  const join = readDocumentedQueries().find(({ sql }) => sampleOrders.test(sql))
  if (join === undefined) throw new Error('sql/queries.sql has no query that starts with "WITH orders"')
  return join.sql.replace(sampleOrders, '')
}
