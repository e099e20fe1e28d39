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
import type * as RowReader from '../src/verify/row-reader.ts'
import { textOf } from '../test/helpers/documents.ts'
import { INTERVAL_MS, testSigner } from '../test/helpers/protocol/statements.ts'
import type { Version } from './node-process.ts'
import { type Measurement, median } from './report.ts'
import { fillLargeTable } from './unsigned-rows.ts'
import { type Workbench, logger } from './workbench.ts'

/** Of the examples in the documentation. */
const NETWORK = 'gossip-price'
/** A query is repeated at least so often, and for so long. */
const LEAST = { runs: 21, ms: 5_000 }

type Query = readonly [name: string, run: () => Promise<unknown>, targetMs?: number]

/** Measures the main queries of nodes, the HTTP API and the documentation in a table of so many rows. */
export async function measureLargeTable(workbench: Workbench, rows: number): Promise<Measurement[]> {
  await using connections = new AsyncDisposableStack()
  const ofVersions: (readonly Query[])[] = []
  for (const version of workbench.versions) {
    const url = await workbench.createDatabase(version)
    const queries = await queriesOf(version, url, connections)
    await fillLargeTable(url, { network: NETWORK, rows })
    ofVersions.push(queries)
  }
  const measurements: Measurement[] = []
  for (const [index, [name, , target]] of (ofVersions[0] ?? []).entries()) {
    const values = await timeInTurn(ofVersions.map((queries) => queries[index] as Query))
    measurements.push({ name, unit: 'ms', values, ...(target !== undefined && { target }) })
  }
  return measurements
}

/** @returns the median duration of each query, in milliseconds */
async function timeInTurn(queries: readonly Query[]): Promise<readonly number[]> {
  const timed = queries.map(([, run]) => ({ run, times: [] as number[] }))
  const endMs = performance.now() + LEAST.ms
  for (let count = 0; count < LEAST.runs || performance.now() < endMs; count++) {
    for (const { run, times } of timed) {
      const startedAt = performance.now()
      await run()
      times.push(performance.now() - startedAt)
    }
  }
  return timed.map(({ times }) => median(times))
}

/** With the code of a version. @param connections - gets those that are opened */
async function queriesOf(version: Version, url: string, connections: AsyncDisposableStack): Promise<readonly Query[]> {
  const { createRowReader } = await load<typeof RowReader>(version, 'verify/row-reader.ts')
  const { createPostgresPriceReader } = await load<typeof PriceReader>(version, 'db/read/postgres-price-reader.ts')
  const { PostgresPriceHistory } = await load<typeof PriceHistory>(version, 'db/read/price-history.ts')
  const components = { logger, counters: noopMetrics.counters, clock: systemClock }
  const audit = connections.adopt(createRowReader(components, { url }), (opened) => opened.close())
  const reader = connections.adopt(createPostgresPriceReader(components, { url, network: NETWORK }), (opened) =>
    opened.close(),
  )
  const client = connections.adopt(new Client({ connectionString: url }), (opened) => opened.end())
  await client.connect()
  const readHistory = async (): Promise<void> => {
    const history = new PostgresPriceHistory(components, { url, network: NETWORK, intervalMs: INTERVAL_MS })
    await history.readDays({ fromDay: 0 as UtcDay, untilMs: Date.now() })
    await history.close()
  }
  return [
    [
      'node: first check of the audit',
      () => audit.findChanges({ from: { prices: 0, equivocations: 0 }, limit: 500 }),
      50,
    ],
    ['node: history root after the start', readHistory],
    ['API: latest prices', () => reader.getLatestRounds({}), 50],
    ['API: 100 prices', () => reader.listPrices({ limit: 100 }), 50],
    [
      'API: prices of an unknown proposer',
      () => reader.listPrices({ proposer: testSigner(1).address, limit: 100 }),
      50,
    ],
    ['API: price at a moment', () => reader.getPriceAt({ pair: 'ETH-USD', timeMs: Date.now() - 30 * DAY_MS }), 50],
    [
      'API: a year of daily prices',
      () => reader.listDailyPrices({ timezone: 'Asia/Tokyo', from: dayBefore(365) }),
      500,
    ],
    ['API: 100 rounds', () => reader.listRounds({ limit: 100 }), 50],
    ...documentedQueries().map(({ name, sql }): Query => [`docs: ${name}`, () => client.query(sql)]),
  ]
}

/** Imports a file in `src` of a version. */
async function load<Module>({ directory }: Version, file: string): Promise<Module> {
  const path = resolve(directory, 'src', file)
  if (!existsSync(path)) throw new Error(`${path} does not exist: compare queries with the checkout of a later version`)
  return (await import(pathToFileURL(path).href)) as Module
}

function dayBefore(days: number): string | undefined {
  return findDayStartingAt((Math.floor(Date.now() / DAY_MS) - days) * DAY_MS)
}

/** The queries in sql/queries.sql, by the beginning of the comment before each. */
function documentedQueries(): readonly { readonly name: string; readonly sql: string }[] {
  const queries = textOf('sql/queries.sql').matchAll(/^-- ([^,:\n]*).*\n([^;\n][^;]*);/gm)
  return Array.from(queries, ([, name = '', sql = '']) => ({ name, sql }))
}
