import { getSecp256k1 } from '../../../../src/core/keys/load-secp256k1.ts'
import type { RawRow } from '../../../../src/db/write/raw-row.ts'
import { toHex } from '../../../../src/protocol/hex.ts'
import { ANY_SIGNER_RULES, type PriceRulesLookup } from '../../../../src/protocol/price-rules.ts'
import type { Attestation } from '../../../../src/protocol/statement.ts'
import { type RowProblemCode, findRowProblems } from '../../../../src/db/verify/validate-row.ts'
import { INTERVAL_MS, alice, attestBy, bob, carol, statement } from '../../protocol/statements.ts'

const { curve } = getSecp256k1()

/** Creates attestations with fast fake signatures. */
export const attestFast = attestBy(curve)

/** A row proposed by alice, with a quorum, as it is read from the table. */
export function rawRow(
  attestation: Attestation = attestFast(statement(), alice, bob, carol),
  changes: Partial<RawRow> = {},
): RawRow {
  const { id, statement: signedStatement, signatures } = attestation
  const [whole, fraction] = splitDecimal(signedStatement.price)
  const signData = Array.from(signatures, ([signer, signature]) => ({ signer, signature: toHex(signature) }))
  return {
    table: 'prices',
    place: '(0,1)',
    id,
    price: `${whole}.${fraction}`,
    firstSigner: signedStatement.proposer,
    signData: JSON.stringify(signData.toSorted((a, b) => (a.signer < b.signer ? -1 : 1))),
    network: signedStatement.network,
    pair: signedStatement.pair,
    round: `${signedStatement.round}`,
    source: signedStatement.source,
    observedMs: `${signedStatement.observedAt}`,
    signerCount: `${signatures.size}`,
    lastSignedMs: `${signedStatement.observedAt + 1_234}`,
    createdFinite: 'true',
    intervalMs: `${INTERVAL_MS}`,
    ...changes,
  }
}

/** Returns the distinct problem codes of a row. */
export function findProblemCodes(row: RawRow, expected: PriceRulesLookup = () => ANY_SIGNER_RULES): RowProblemCode[] {
  return [...new Set(findRowProblems(row, { curve, expected }).map(({ code }) => code))]
}

function splitDecimal(value: bigint): [string, string] {
  const digits = value.toString().padStart(19, '0')
  return [digits.slice(0, -18), digits.slice(-18)]
}
