import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Client } from 'pg'
import type * as PriceReader from '../src/db/read/postgres-price-reader.ts'
import type * as PriceHistory from '../src/db/read/price-history.ts'
import { systemClock } from '../src/lib/clock.ts'
import { noopMetrics } from '../src/lib/measurements.ts'
import { DAY_MS, findDayStartingAt } from '../src/lib/time.ts'
import type { UtcDay } from '../src/protocol/history.ts'
import type * as RowReader from '../src/db/verify/row-reader.ts'
import { fillLargeTable } from '../test/helpers/db/unsigned-rows.ts'
import { INTERVAL_MS, testSigner } from '../test/helpers/protocol/statements.ts'
import { NETWORK, readDocumentedQueries } from './documented-queries.ts'
import type { Version } from './node-process.ts'
import { type Measurement, computeMedian } from './report.ts'
import { type Workbench, logger } from './workbench.ts'

/** Each query is run at least this many times, and for at least this long in total. */
const MIN_RUNS = 21
const MIN_DURATION_MS = 5_000

interface Query {
  readonly name: string
  readonly run: () => Promise<unknown>
  readonly targetMs?: number
}

/** Measures the main queries of the node, the HTTP API and the documentation on a table with the given number of rows. */
export async function measureLargeTable(workbench: Workbench, rows: number): Promise<Measurement[]> {
  await using connections = new AsyncDisposableStack()
  const queriesByVersion: (readonly Query[])[] = []
  for (const version of workbench.versions) {
    const url = await workbench.createDatabase(version)
    const queries = await createQueries(version, url, connections)
    await fillLargeTable(url, { network: NETWORK, rows })
    queriesByVersion.push(queries)
  }

  const measurements: Measurement[] = []
  for (const [index, { name, targetMs }] of (queriesByVersion[0] ?? []).entries()) {
    const values = await timeAlternately(queriesByVersion.map((queries) => queries[index] as Query))
    measurements.push({ name, unit: 'ms', values, target: targetMs })
  }
  return measurements
}

/**
 * Alternates between the queries, so that other load on the machine affects them equally.
 *
 * @returns the median duration of each query, in milliseconds
 */
export async function timeAlternately(queries: readonly Query[]): Promise<readonly number[]> {
  const timings = queries.map(({ run }) => ({ run, durationsMs: [] as number[] }))
  const endMs = performance.now() + MIN_DURATION_MS
  for (let count = 0; count < MIN_RUNS || performance.now() < endMs; count++) {
    for (const { run, durationsMs } of timings) {
      const startedAtMs = performance.now()
      await run()
      durationsMs.push(performance.now() - startedAtMs)
    }
  }
  return timings.map(({ durationsMs }) => computeMedian(durationsMs))
}

/**
 * Creates the queries from the source code of the given version.
 *
 * @param connections - the caller's stack, to which every database connection is added so that the caller closes it
 */
async function createQueries(
  version: Version,
  url: string,
  connections: AsyncDisposableStack,
): Promise<readonly Query[]> {
  const { createRowReader } = await importSource<typeof RowReader>(version, 'db/verify/row-reader.ts')
  const { createPostgresPriceReader } = await importSource<typeof PriceReader>(
    version,
    'db/read/postgres-price-reader.ts',
  )
  const { PostgresPriceHistory } = await importSource<typeof PriceHistory>(version, 'db/read/price-history.ts')
  const components = { logger, counters: noopMetrics.counters, clock: systemClock }

  const audit = createRowReader(components, { url })
  connections.defer(() => audit.close())
  const reader = createPostgresPriceReader(components, { url, network: NETWORK })
  connections.defer(() => reader.close())
  const client = new Client({ connectionString: url })
  connections.defer(() => client.end())
  await client.connect()

  // A `PostgresPriceHistory` caches what it has read, so each run needs a new instance.
  const readAncestors = async (): Promise<void> => {
    const options = { url, network: NETWORK, intervalMs: INTERVAL_MS }
    const history = new PostgresPriceHistory(components, options)
    await history.readDays({ fromDay: 0 as UtcDay, untilMs: Date.now() })
    await history.close()
  }

  return [
    {
      name: 'node: first check of the audit',
      run: () => audit.findChanges({ from: { prices: 0, equivocations: 0 }, limit: 500 }),
      targetMs: 50,
    },
    { name: 'node: history root at startup', run: readAncestors },
    { name: 'API: latest prices', run: () => reader.getLatestRounds({}), targetMs: 50 },
    { name: 'API: 100 prices', run: () => reader.listPrices({ limit: 100 }), targetMs: 50 },
    {
      name: 'API: prices of an unknown proposer',
      run: () => reader.listPrices({ proposer: testSigner(1).address, limit: 100 }),
      targetMs: 50,
    },
    {
      name: 'API: price at a given time',
      run: () => reader.getPriceAt({ pair: 'ETH-USD', timeMs: Date.now() - 30 * DAY_MS }),
      targetMs: 50,
    },
    {
      name: 'API: a year of daily prices',
      run: () => reader.listDailyPrices({ timezone: 'Asia/Tokyo', from: getDateDaysAgo(365) }),
      targetMs: 500,
    },
    { name: 'API: 100 rounds', run: () => reader.listRounds({ limit: 100 }), targetMs: 50 },
    ...readDocumentedQueries().map(({ name, sql }) => ({ name: `docs: ${name}`, run: () => client.query(sql) })),
  ]
}

async function importSource<Module>({ directory }: Version, file: string): Promise<Module> {
  const path = resolve(directory, 'src', file)
  if (!existsSync(path)) throw new Error(`${path} does not exist: compare queries with a checkout of a later version`)
  return (await import(pathToFileURL(path).href)) as Module
}

function getDateDaysAgo(days: number): string | undefined {
  const today = Math.floor(Date.now() / DAY_MS)
  return findDayStartingAt((today - days) * DAY_MS)
}
