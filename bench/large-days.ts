// Measures the work that grows with the number of rows in a day.

import process from 'node:process'
import { getDayRounds } from '../src/agreements/days/open-days.ts'
import { PostgresPriceHistory } from '../src/db/read/price-history.ts'
import type { NetworkDatabaseOptions } from '../src/db/write/prepared-database.ts'
import { PostgresPriceTable } from '../src/db/write/price-table.ts'
import { systemClock } from '../src/lib/clock.ts'
import { noopMetrics } from '../src/lib/measurements.ts'
import { DAY_MS } from '../src/lib/time.ts'
import { HistoryListings } from '../src/p2p/sync/history-listings.ts'
import { MAX_LEAVES_PER_PAGE } from '../src/p2p/sync/sync-messages.ts'
import type { DayNumber, RoundContent } from '../src/protocol/days/day-record.ts'
import { type HistoryRange, type UtcDay, getUtcDay } from '../src/protocol/history.ts'
import type { StatementId } from '../src/protocol/statement.ts'
import { fillLargeTable } from '../test/helpers/db/unsigned-rows.ts'
import { signDay } from '../test/helpers/protocol/signed-days.ts'
import { attest, statement, testSigners } from '../test/helpers/protocol/statements.ts'
import type { Measurement } from './report.ts'
import { type Workbench, logger, query, readPostgresCpuMs } from './workbench.ts'

const NETWORK = statement().network
const PAIRS = Array.from({ length: 64 }, (_, index) => `ETH-Q${index + 1}`)
/** The generated table has five proposers. With these rounds, a day has as many rows as with 19 signers and 10-minute rounds. */
const INTERVAL_SECONDS = 158
const ROWS_PER_DAY = 175_104
const SIGNERS = testSigners(19)
const COMPONENTS = { clock: systemClock, counters: noopMetrics.counters, logger }

export async function measureLargeDays(workbench: Workbench): Promise<Measurement[]> {
  const [version] = workbench.versions
  if (version === undefined) return []
  const url = await workbench.createDatabase(version)
  await fillLargeTable(url, {
    network: NETWORK,
    pairs: PAIRS,
    rows: 2 * ROWS_PER_DAY,
    intervalSeconds: INTERVAL_SECONDS,
  })

  const options = { url, network: NETWORK, intervalMs: 1_000 * INTERVAL_SECONDS }
  const yesterday = getUtcDay(Date.now() - DAY_MS)
  const range = { fromDay: yesterday, untilMs: Date.now() }
  const history = new PostgresPriceHistory(COMPONENTS, options)
  try {
    const storingMs = await measureStoring(options, Number(yesterday) as DayNumber)
    const addingMs = await measureAddingRound(history, range)
    const listingMs = await measurePostgres(url, () => listOnBothSides(history, yesterday, range))
    return [
      { name: 'Postgres: storing a signed day', unit: 'CPU s', values: [storingMs / 1_000], target: 2 },
      { name: "node: adding a round's rows to the history", unit: 'CPU ms', values: [addingMs], target: 50 },
      { name: 'Postgres: finding a missing round', unit: 'CPU s', values: [listingMs / 1_000], target: 8 },
    ]
  } finally {
    await history.close()
  }
}

async function measureStoring(options: NetworkDatabaseOptions, day: DayNumber): Promise<number> {
  const dayRounds = getDayRounds(day, options)
  const select = `
    SELECT pair, round::float8 AS round, json_agg(id ORDER BY price) AS ids
    FROM prices WHERE round >= $1 AND round < $2 GROUP BY prices.round, pair`
  const signedDay = signDay(day, await query<RoundContent>(options.url, select, [dayRounds.from, dayRounds.before]))
  const table = new PostgresPriceTable(COMPONENTS, options)
  try {
    return await measurePostgres(options.url, () => table.days.saveDay(signedDay, dayRounds))
  } finally {
    await table.close()
  }
}

/** Adds the rows to yesterday, which is complete at any time of day, and hashes that day again. */
async function measureAddingRound(history: PostgresPriceHistory, range: HistoryRange): Promise<number> {
  const observedAt = range.untilMs - DAY_MS
  const attestations = SIGNERS.flatMap(({ address: proposer }) =>
    PAIRS.map((pair) => attest(statement({ pair, proposer, observedAt }))),
  )
  await history.readDays(range)

  const before = process.threadCpuUsage()
  for (const attestation of attestations)
    history.handle({ kind: 'committed', rows: [{ id: attestation.id, attestation }] })
  await history.readDays(range)
  const { user, system } = process.threadCpuUsage(before)
  return (user + system) / 1_000
}

/** To catch up on a single round, a node lists the whole day in its own database, and pages through the list of a peer. */
async function listOnBothSides(history: PostgresPriceHistory, day: UtcDay, range: HistoryRange): Promise<void> {
  await history.readLeafList(day, range)

  const listings = new HistoryListings({
    clock: systemClock,
    getSigners: () => [],
    chargeUnknownPeers: () => undefined,
  })
  let after: StatementId | undefined
  do {
    const leaves = await listings.readPage(history, { peerId: 'peer', day, range, after, limit: MAX_LEAVES_PER_PAGE })
    after = leaves.at(-1)?.id
  } while (after !== undefined)
}

/** @returns the CPU time that the server uses during the task, in milliseconds */
async function measurePostgres(url: string, task: () => Promise<void>): Promise<number> {
  const cpuMsBefore = await readPostgresCpuMs(url)
  await task()
  return (await readPostgresCpuMs(url)) - cpuMsBefore
}
