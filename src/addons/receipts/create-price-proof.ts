import type { PriceDayProof } from '../../protocol/days/day-proof.ts'
import { formatPrice } from '../../protocol/price.ts'
import { type Attestation, listSignatures } from '../../protocol/statement.ts'
import { toPriceTypedData } from '../../protocol/typed-data.ts'

/**
 * Creates the JSON proof that `gossip-price prove` prints. Anyone can verify it with an Ethereum library: the EIP-712 digest of
 * `typedData` is `id`, and each signature over that digest recovers to its signer. The fields before `typedData` repeat its content
 * in a readable form.
 *
 * @param table - the database table that the price is stored in
 * @param signedDay - if the price's day is signed, the proof that the day's record contains the price
 */
export function createPriceProof(
  attestation: Attestation,
  table: 'prices' | 'equivocations',
  signedDay?: PriceDayProof,
) {
  const { id, statement, signatures } = attestation
  return {
    kind: 'price-proof',
    version: 1,
    id,
    table,
    network: statement.network,
    pair: statement.pair,
    price: formatPrice(statement.price),
    observedTime: new Date(statement.observedAt).toISOString(),
    typedData: toPriceTypedData(statement),
    signatures: listSignatures(signatures),
    signedDay,
  }
}
