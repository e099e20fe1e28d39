import type { TestContext } from 'node:test'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import { DAY_MS } from '../../../src/lib/time.ts'
import type { StoredDay } from '../../../src/protocol/days/day-json.ts'
import type { DayNumber } from '../../../src/protocol/days/day-record.ts'
import { signDay } from '../protocol/signed-days.ts'
import { INTERVAL_MS, OBSERVED_AT, type TestSigner, alice, round } from '../protocol/statements.ts'
import { type TestDatabase, createTestDatabase } from './postgres.ts'
import { priceRow } from './price-rows.ts'
import { openPriceTable } from './price-tables.ts'

/** The first round of a day. */
export const FIRST_ROUND = OBSERVED_AT / INTERVAL_MS
const ROUNDS_PER_DAY = DAY_MS / INTERVAL_MS

/** A price of a round, counted from {@link FIRST_ROUND}. Its first signer has proposed it. */
export function rowAt(index: number, signers?: readonly TestSigner[], network = 'test-network'): PriceRow {
  const proposer = (signers?.[0] ?? alice).address
  return priceRow({ network, observedAt: OBSERVED_AT + index * INTERVAL_MS, proposer }, signers)
}

export const getId = ({ attestation }: PriceRow): string => attestation.id

export async function createDatabase(t: TestContext, rows: readonly PriceRow[]): Promise<TestDatabase> {
  const database = await createTestDatabase(t)
  await writeRows(database, rows)
  return database
}

export async function writeRows(database: TestDatabase, rows: readonly PriceRow[]): Promise<void> {
  for (const [network, ofNetwork] of Map.groupBy(rows, ({ attestation }) => attestation.statement.network)) {
    await openPriceTable(database, { network }).write(ofNetwork)
  }
}

/** Stores a record of the row's day that lists only this row. */
export async function saveDay(
  database: TestDatabase,
  row: PriceRow,
  signers?: readonly TestSigner[],
): Promise<StoredDay> {
  const { id, statement } = row.attestation
  const { network } = statement
  const day = Math.floor(statement.round / ROUNDS_PER_DAY) as DayNumber
  const signed = signDay(day, [{ pair: 'ETH-USD', round: statement.round, ids: [id] }], { signers, network })
  const rounds = { from: round(day * ROUNDS_PER_DAY), before: round((day + 1) * ROUNDS_PER_DAY) }
  await openPriceTable(database, { network }).days.saveDay(signed, rounds)
  return signed
}

export async function readIds(database: TestDatabase, table = 'undisputed_prices'): Promise<string[]> {
  return (await database.query<{ id: string }>(`SELECT id FROM ${table} ORDER BY round, id`)).map(({ id }) => id)
}
