import { SimulatedDatabase } from '../../simulation/database/database.ts'
import type { PriceRow, PriceTable } from '../../src/core/consensus/price-rows.ts'
import { describePriceHistory } from '../helpers/db/price-history-contract.ts'

const WRITER = 0

describePriceHistory('of a simulated database', async () => {
  const database = new SimulatedDatabase(() => undefined)
  return { table: createTable(database), history: database.history }
})

/** Writes rows as a node would, but without latency or failures. */
function createTable(database: SimulatedDatabase): Pick<PriceTable, 'write'> {
  return {
    async write(rows: readonly PriceRow[]) {
      const written = new Set(database.insert(rows, WRITER))
      const holders = database.findSlotHolders(rows)
      const isLoser = ({ attestation: { id } }: PriceRow): boolean => holders.get(id) !== id
      database.insertEquivocations(rows.filter(isLoser), WRITER)
      return new Map(
        rows.map((row) => {
          const { id } = row.attestation
          return [id, { kind: isLoser(row) ? 'slot-taken' : written.has(id) ? 'written' : 'present' }]
        }),
      )
    },
  }
}
