import { readFileSync } from 'node:fs'
import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import type { UtcDayHash, HistoryLeaf, HistoryRange } from '../../../src/protocol/history.ts'
import { priceRow } from '../db/price-rows.ts'
import { testSigner } from './statements.ts'

interface HistoryVectors {
  readonly leaves: readonly (HistoryLeaf & { readonly observedAt: number })[]
  readonly ranges: readonly {
    readonly what: string
    readonly range: HistoryRange
    readonly days: readonly UtcDayHash[]
    readonly root: string
  }[]
}

export const historyVectors = JSON.parse(
  readFileSync(new URL('../../vectors/history.json', import.meta.url), 'utf8'),
) as HistoryVectors

/**
 * Creates rows with the ids from the vectors, which are not digests of statements. Disputed rows share a slot, and
 * every other row has its own.
 */
export function createVectorRows(): readonly PriceRow[] {
  return historyVectors.leaves.map(({ id, observedAt, disputed }, index) => {
    const proposer = testSigner(disputed ? 1 : index + 2)
    const { attestation, lastSignedAtMs } = priceRow({ observedAt, proposer: proposer.address }, [proposer])
    const { statement, signatures } = attestation
    return { attestation: { id, statement, signatures }, lastSignedAtMs }
  })
}
