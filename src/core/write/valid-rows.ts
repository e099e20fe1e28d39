import type { Logger } from '../../lib/logger.ts'
import { isErr } from '../../lib/result.ts'
import type { PriceRulesLookup } from '../../protocol/price-rules.ts'
import { validateRow } from '../../protocol/row-validity.ts'
import type { StatementId } from '../../protocol/statement.ts'
import type { PriceRow, ReadablePriceTable, WriteResult } from '../consensus/price-rows.ts'

export const LATE_CHANGE_MESSAGE =
  'this node has learned late of a change of the network, and writes a waiting row only if it is valid under the new settings'

interface ValidRowComponents {
  readonly logger: Logger
  readonly rowRules: PriceRulesLookup
}

/**
 * Wraps a table, and judges each row again just before it is written. The row was valid when this node accepted it, but the node may
 * have learned of a change of the network since. An invalid row is skipped, and a valid one loses the signatures that no longer count.
 */
export function skipInvalidRows(
  { logger, rowRules }: ValidRowComponents,
  table: ReadablePriceTable,
): ReadablePriceTable {
  function judge(row: PriceRow): PriceRow | undefined {
    if (row.isInSignedDay === true) return row
    const attestation = validateRow(row.attestation, rowRules, { wasAccepted: true })
    return isErr(attestation) ? undefined : { ...row, attestation }
  }

  async function write(rows: readonly PriceRow[]): Promise<ReadonlyMap<StatementId, WriteResult>> {
    const validRows: PriceRow[] = []
    const skipped = new Map<StatementId, WriteResult>()
    for (const row of rows) {
      const judged = judge(row)
      if (judged === undefined) skipped.set(row.attestation.id, { kind: 'invalid' })
      else validRows.push(judged)
    }
    if (skipped.size === 0) return table.write(validRows)

    logger.warn(LATE_CHANGE_MESSAGE, { rows: skipped.size })
    return validRows.length === 0 ? skipped : new Map([...skipped, ...(await table.write(validRows))])
  }

  return {
    write,
    readContents: (rounds) => table.readContents(rounds),
    readUndisputedPrices: (rounds) => table.readUndisputedPrices(rounds),
    findLastFinalRound: () => table.findLastFinalRound(),
    watch: (onLost) => table.watch?.(onLost),
  }
}
