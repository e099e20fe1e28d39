import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { DAY_MS } from '../../../src/lib/time.ts'
import { formatDayName } from '../../../src/protocol/days/day-files.ts'
import { type DayNumber, type SignedDay, getFirstRoundOfDay } from '../../../src/protocol/days/day-record.ts'
import type { Price } from '../../../src/protocol/price.ts'
import { type Round, listSignatures } from '../../../src/protocol/statement.ts'
import { createTestDatabase } from '../db/postgres.ts'
import { priceRow } from '../db/price-rows.ts'
import { openPriceReader, openPriceTable } from '../db/price-tables.ts'
import { runCli } from '../cli/run-cli.ts'
import { signDay } from './signed-days.ts'
import { INTERVAL_MS, type TestSigner, alice, bob, carol, price } from './statements.ts'
import { temporaryDirectory } from '../temporary-directory.ts'
import { startApi } from '../api/test-api.ts'
import { type TimeStampAuthority, createAuthority } from './timestamp-authority.ts'

export const SETTINGS = { network: 'test-network', intervalMs: INTERVAL_MS }
export const COUNT = 14
/** The authority has the clock of this machine, so the days end yesterday. */
export const FIRST = Math.floor(Date.now() / DAY_MS) - COUNT
export const SIGNERS = ['--signers', [alice, bob, carol].map(({ address }) => address).join()]
export const getDayName = (index: number): string => formatDayName((FIRST + index) as DayNumber, SETTINGS.network)

interface PastOptions {
  /** The days whose record is stamped. @default the last eight */
  readonly stamped?: readonly number[]
  /** The last price of the days with these numbers is 2000. */
  readonly changed?: readonly number[]
  /** Whose signatures are stamped. @default all */
  readonly stampedSigners?: readonly TestSigner[]
}

/** A database with a price in the last round of each day, a node that serves it, and a directory for commands. */
export async function startPast(t: TestContext, authority: TimeStampAuthority, options: PastOptions = {}) {
  const { stamped = [6, 7, 8, 9, 10, 11, 12, 13], changed = [], stampedSigners } = options
  const database = await createTestDatabase(t)
  const table = openPriceTable(database)
  const days: SignedDay[] = []
  const ids: string[] = []
  for (let index = 0; index < COUNT; index++) {
    const day = (FIRST + index) as DayNumber
    const [from, before] = [getFirstRoundOfDay(day, SETTINGS), getFirstRoundOfDay(day + 1, SETTINGS)]
    const value: Price = price(changed.includes(index) ? '2000' : '3059.5')
    const row = priceRow({ observedAt: (before - 1) * INTERVAL_MS, price: value })
    await table.write([row])
    const rounds = Array.from({ length: before - from }, (_, offset) => {
      const round = (from + offset) as Round
      return { pair: 'ETH-USD', round, ids: round === before - 1 ? [row.attestation.id] : [] }
    })
    const history = days.slice(0, Math.max(0, index - 7))
    const signed = signDay(day, rounds, { history })
    await table.days.saveDay(signed, { from, before })
    days.push(signed)
    ids.push(row.attestation.id)
    if (!stamped.includes(index)) continue
    const { record, signatures } = signDay(day, rounds, { history, signers: stampedSigners })
    const stamp = authority.stampText(JSON.stringify({ record, signatures: listSignatures(signatures) }))
    await table.timestamps.saveTimestamp({ ...stamp, day, timeMs: Date.now() })
  }
  const api = await startApi(t, { components: { prices: openPriceReader(database) } })
  api.node.days = days
  const cwd = await temporaryDirectory(t)
  const run = (...args: string[]) => runCli(args, { directory: cwd, env: { GP_DATABASEURL: database.url } })
  const verify = (...args: string[]) => run('verify', ...args, ...SIGNERS, '--stamp-roots', authority.rootFile)
  /** @returns the path of the proof of a day's price */
  const prove = async (index: number): Promise<string> => {
    const path = join(cwd, `${index}.json`)
    await writeFile(path, (await run('prove', ids[index] ?? '')).stdout)
    return path
  }
  const publish = () => run('publish', 'archive', '--url', api.server.url, ...SIGNERS)
  return { database, table, api, days, ids, cwd, archive: join(cwd, 'archive'), run, verify, prove, publish }
}

export const createTestAuthority = (t: TestContext) => createAuthority(t, { curve: 'P-256' })
export const parseJsonLines = (text: string) =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
export const EXISTED = /existed on \d{4}-\d\d-\d\d \d\d:\d\d UTC, according to a timestamp from Local Trust GmbH/
