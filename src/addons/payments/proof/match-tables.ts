import type { PriceList } from '../../../protocol/proofs/price-list.ts'
import { type ComparedTables, compareTables } from './compare-tables.ts'
import type { NamedBytes } from '../files/table-file.ts'
import { TableError } from '../files/table.ts'

export interface MatchedTables {
  /** The comparison of each proof with all of its tables. Proofs without a table are left out. */
  readonly comparisons: ReadonlyMap<PriceList, ComparedTables>
  /** The tables that belong to none of the proofs. */
  readonly unmatched: readonly NamedBytes[]
}

/**
 * Given several output tables and proofs from `gossip-price value`, works out which belong together, and compares them. Each row
 * of such a table has a proof code, which identifies its proof, so the names of the files don't matter.
 */
export async function matchTables(tables: readonly NamedBytes[], proofs: readonly PriceList[]): Promise<MatchedTables> {
  const comparisons = new Map<PriceList, ComparedTables>()
  const unmatched = new Set(tables)
  for (const proof of proofs) {
    const matches = new Map<NamedBytes, ComparedTables>()
    for (const table of tables) {
      const comparison = await compareIfRelated(table, proof)
      if (comparison === undefined) continue
      matches.set(table, comparison)
      unmatched.delete(table)
    }

    const [firstComparison] = matches.values()
    if (firstComparison === undefined) continue
    // A proof can cover several tables. They are compared together, because a row is only missing if none of them contains it.
    comparisons.set(proof, matches.size === 1 ? firstComparison : await compareTables([...matches.keys()], proof))
  }
  return { comparisons, unmatched: [...unmatched] }
}

/** Returns undefined if the table doesn't belong to the proof. */
async function compareIfRelated(table: NamedBytes, proof: PriceList): Promise<ComparedTables | undefined> {
  try {
    const comparison = await compareTables([table], proof)
    return comparison.rows.length === 0 ? undefined : comparison
  } catch (error) {
    // The file is not a table, or the proof is too old to be bound to one. The caller reports the file as unmatched.
    if (error instanceof TableError) return undefined
    throw error
  }
}
