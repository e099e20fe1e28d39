import type { RoundRange } from '../../core/consensus/price-rows.ts'
import { isInvalidData } from '../../lib/errors.ts'
import { isErr } from '../../lib/result.ts'
import type { Address } from '../../protocol/address.ts'
import { type Curve, recoverSigner } from '../../protocol/signature.ts'
import type { Round } from '../../protocol/statement.ts'
import { computeStatementId } from '../../protocol/typed-data.ts'
import type { PostgresPriceTable } from '../write/price-table.ts'
import type { RawRow } from '../write/raw-row.ts'
import { rowToAttestation } from './validate-row.ts'

interface SearchComponents {
  readonly curve: Curve
  readonly table: PostgresPriceTable
}

/** Each query covers at most this many rounds, so that a search through years never holds up a write for long. */
const ROUNDS_PER_QUERY = 1_000

/**
 * Whether a key has signed any stored price of some rounds. Rows that merely list the key don't count.
 *
 * @throws if the database is unavailable
 */
export async function hasSignedPrice(
  { curve, table }: SearchComponents,
  signer: Address,
  rounds: RoundRange,
): Promise<boolean> {
  let lastRound = await table.findLastRound(rounds.before)
  while (lastRound !== undefined && lastRound >= rounds.from) {
    const from = Math.max(rounds.from, lastRound + 1 - ROUNDS_PER_QUERY) as Round
    const round = await table.findLastRoundListing(signer, { from, before: (lastRound + 1) as Round })
    if (round !== undefined) {
      const rows = await table.readRawRows({ from: round, before: (round + 1) as Round }, [])
      if (rows.some((row) => isSignedBy(curve, row, signer))) return true
    }
    lastRound = await table.findLastRound(round ?? from)
  }
  return false
}

function isSignedBy(curve: Curve, row: RawRow, signer: Address): boolean {
  try {
    const { statement, signatures } = rowToAttestation(row)
    const signature = signatures.get(signer)
    if (signature === undefined) return false
    const recovered = recoverSigner(curve, { id: computeStatementId(statement), signature })
    return !isErr(recovered) && recovered.signer === signer
  } catch (error) {
    // The audit reports malformed rows.
    if (isInvalidData(error)) return false
    throw error
  }
}
