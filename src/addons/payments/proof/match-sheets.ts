import type { PriceList } from '../../../protocol/proofs/price-list.ts'
import { SpreadsheetError } from '../files/grid.ts'
import type { NamedBytes } from '../files/open-spreadsheet.ts'
import { type SheetComparison, compareSheets } from './compare-sheets.ts'

export interface MatchedSheets {
  /** The comparison of each proof with all of its sheets. Proofs without a sheet are left out. */
  readonly comparisons: ReadonlyMap<PriceList, SheetComparison>
  /** The sheets that belong to none of the proofs. */
  readonly unmatched: readonly NamedBytes[]
}

/**
 * Given several output sheets and proofs from `gossip-price value`, works out which belong together, and compares them. Each row
 * of such a sheet has a proof code, which identifies its proof, so the names of the files don't matter.
 */
export async function matchSheets(sheets: readonly NamedBytes[], proofs: readonly PriceList[]): Promise<MatchedSheets> {
  const comparisons = new Map<PriceList, SheetComparison>()
  const unmatched = new Set(sheets)
  for (const proof of proofs) {
    const matches = new Map<NamedBytes, SheetComparison>()
    for (const sheet of sheets) {
      const comparison = await compareIfRelated(sheet, proof)
      if (comparison === undefined) continue
      matches.set(sheet, comparison)
      unmatched.delete(sheet)
    }

    const [firstComparison] = matches.values()
    if (firstComparison === undefined) continue
    // A proof can cover several sheets. They are compared together, because a row is only missing if none of them contains it.
    comparisons.set(proof, matches.size === 1 ? firstComparison : await compareSheets([...matches.keys()], proof))
  }
  return { comparisons, unmatched: [...unmatched] }
}

/** Returns undefined if the sheet doesn't belong to the proof. */
async function compareIfRelated(sheet: NamedBytes, proof: PriceList): Promise<SheetComparison | undefined> {
  try {
    const comparison = await compareSheets([sheet], proof)
    return comparison.rows.length === 0 ? undefined : comparison
  } catch (error) {
    // The file is not a sheet, or the proof is too old to be bound to one. The caller reports the file as unmatched.
    if (error instanceof SpreadsheetError) return undefined
    throw error
  }
}
