import type { Address } from '../../protocol/address.ts'
import type { Attestation, PriceStatement } from '../../protocol/statement.ts'
import { MAX_CO_SIGN_AGE_MS } from './timing.ts'

/**
 * A restarted signer has forgotten the proposals that it didn't sign, and may have missed a quorum, so `isLate` can't be relied on. But
 * if it had co-signed in a round, other nodes may since have made that round final, trusting that it refuses later timestamps.
 *
 * @param signedBeforeStartup - what this key had signed in the open rounds when the process started
 * @returns a function that checks whether a statement must be refused for that reason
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
