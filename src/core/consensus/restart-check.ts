// Keeps a signer that has just restarted from adding a price to a round that other nodes may already treat as final.
//
// Once a round has a price, signers refuse proposals that are much newer than the others (see `isLate`). Nodes rely on
// that to make the round final early. But a restart erases the proposals that the signer has seen, so it can no longer
// tell that a proposal is late. It only remembers what it has signed, so this check compares with that instead.

import type { Address } from '../../protocol/address.ts'
import type { Attestation, PriceStatement } from '../../protocol/statement.ts'
import { MAX_CO_SIGN_AGE_MS } from './timing.ts'

/**
 * Returns a function that tells whether a statement must be refused: it is more than `MAX_CO_SIGN_AGE_MS` newer than
 * a statement of the same round that this key co-signed before the restart.
 *
 * @param signedBeforeStartup - what this key had signed in the open rounds when the process started
 */
export function createRestartCheck(
  signedBeforeStartup: readonly Attestation[],
  localSigner: Address,
): (statement: PriceStatement) => boolean {
  const coSigned = signedBeforeStartup
    .map(({ statement }) => statement)
    .filter(({ proposer }) => proposer !== localSigner)
  return ({ round, observedAt }) =>
    coSigned.some((earlier) => earlier.round === round && observedAt > earlier.observedAt + MAX_CO_SIGN_AGE_MS)
}
