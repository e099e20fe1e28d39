import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import type { TestDatabase } from '../db/postgres.ts'
import { priceRow } from '../db/price-rows.ts'
import { openPriceTable } from '../db/price-tables.ts'
import { OBSERVED_AT, alice, bob, carol } from '../protocol/statements.ts'

/** Rows of 60 hours, one per hour. */
export const HISTORY = Array.from({ length: 60 }, (_, index) =>
  priceRow({ observedAt: OBSERVED_AT + (index + 1) * 3_600_000 }),
)
export const SIGNERS = [alice, bob, carol].map(({ address }) => address)

export async function write(database: TestDatabase, rows: readonly PriceRow[]): Promise<void> {
  await openPriceTable(database).write(rows)
}
