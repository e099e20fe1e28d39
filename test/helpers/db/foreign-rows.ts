import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import type { Attestation } from '../../../src/protocol/statement.ts'
import { digest, price, testSigner } from '../protocol/statements.ts'
import { priceRow } from './price-rows.ts'

export const stranger = testSigner(99)

/** What a colleague's test node writes in the round of a genuine row. */
export function createUnlistedRow({ statement }: Attestation): PriceRow {
  return priceRow({ ...statement, proposer: stranger.address, price: price('1') }, [stranger])
}

/** Another price in the slot of a genuine row, with that row's signatures. */
export function createForgedRow({ statement, signatures }: Attestation): PriceRow {
  const forged = { ...statement, price: price('2') }
  return { attestation: { id: digest(forged), statement: forged, signatures }, lastSignedAtMs: statement.observedAt }
}
