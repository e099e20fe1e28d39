import { spawnSync } from 'node:child_process'
import { symlink } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import type { TestContext } from 'node:test'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { StoredDay } from '../../../src/protocol/days/day-json.ts'
import { type DayNumber, ANCESTOR_DELAY_DAYS, getFirstRoundOfDay } from '../../../src/protocol/days/day-record.ts'
import { ROOT } from '../documents.ts'
import { type TestDatabase, createTestDatabase } from './postgres.ts'
import { priceRow } from './price-rows.ts'
import { openPriceTable } from './price-tables.ts'
import { type CliResult, runProcess } from '../cli/run-cli.ts'
import { signDay } from '../protocol/signed-days.ts'
import { INTERVAL_MS, bob, price, round } from '../protocol/statements.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { skipUnless } from '../required-tools.ts'

export const skip = skipUnless(spawnSync('psql', ['--version']).status === 0, 'needs psql: install postgresql-client')

export const network = 'test-network'
const RULES = { network, intervalMs: INTERVAL_MS }
export const TODAY = Math.floor(Date.now() / DAY_MS)
export const [FIRST_DAY, UNSIGNED_DAY] = [TODAY - 94, TODAY - 93]

/** Writes one price for each day before today, and signs all days but one. The first day also has a disputed slot. */
export async function createHistory(t: TestContext): Promise<TestDatabase> {
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  const disputed = { observedAt: FIRST_DAY * DAY_MS, proposer: bob.address }
  await table.write([priceRow(disputed), priceRow({ ...disputed, price: price('1') })])
  await openPriceTable(database, { network: 'other' }).write([
    priceRow({ network: 'other', observedAt: FIRST_DAY * DAY_MS }),
  ])
  const history: StoredDay[] = []
  for (let day = FIRST_DAY; day < TODAY; day++) {
    const row = priceRow({ observedAt: day * DAY_MS })
    await table.write([row])
    if (day === UNSIGNED_DAY) continue
    const [from, before] = [getFirstRoundOfDay(day, RULES), getFirstRoundOfDay(day + 1, RULES)]
    const rounds = Array.from({ length: before - from }, (_, index) => ({
      pair: 'ETH-USD',
      round: round(from + index),
      ids: index === 0 ? [row.attestation.id] : [],
    }))
    const earlier = history.filter(({ record }) => record.day <= day - ANCESTOR_DELAY_DAYS)
    const signed = signDay(day as DayNumber, rounds, { history: earlier })
    history.push(signed)
    await table.days.saveDay(signed, { from, before })
  }
  return database
}

/** Returns a function that runs the command line in a directory that has `sql/`, as a checkout does. */
export async function createShell(
  t: TestContext,
  database: TestDatabase,
): Promise<(...args: string[]) => Promise<CliResult>> {
  const directory = await temporaryDirectory(t)
  await symlink(join(ROOT, 'sql'), join(directory, 'sql'))
  const env = { GP_DATABASEURL: database.url, PATH: process.env['PATH'] ?? '' }
  return (...args) => runProcess(args, { directory, env })
}
