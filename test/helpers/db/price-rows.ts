import type { PriceRow } from '../../../src/core/consensus/price-rows.ts'
import type { PriceStatement } from '../../../src/protocol/statement.ts'
import { OBSERVED_AT, type TestSigner, alice, attest, bob, carol, statement } from '../protocol/statements.ts'

const QUORUM = [alice, bob, carol]

/** A row proposed by alice, with a quorum of real signatures; `overrides` change its statement. */
export function priceRow(overrides: Partial<PriceStatement> = {}, signers: readonly TestSigner[] = QUORUM): PriceRow {
  return { attestation: attest(statement(overrides), ...signers), lastSignedAtMs: OBSERVED_AT + 1_234 }
}
