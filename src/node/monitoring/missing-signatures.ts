// Decides when a missing signature says something about its signer. Often it doesn't: a dishonest proposer chooses who sees its
// statement and when, and can make one that honest signers have to refuse.

import { countToleratedFaults } from '../../core/consensus/honest-range.ts'
import type { StatementSnapshot } from '../../core/consensus/statement-state.ts'
import type { Address } from '../../protocol/address.ts'
import type { SettingsByRound } from '../../protocol/network.ts'
import { matchesCurrentSettings } from '../../protocol/row-validity.ts'
import { isEdgeRefusal } from './refusal-descriptions.ts'

export interface Viewpoint {
  readonly settings: SettingsByRound
  /** This node's signer. */
  readonly localSigner: Address
}

/**
 * Whether every signer was sent the statement early enough to respond. An honest signer sends each statement that it signs to
 * all others, so that is certain if one has signed it before the end of its round. Responses are accepted for another round.
 */
export function wasSentToAllSigners(
  { statement, signatures, signedAtMs }: StatementSnapshot,
  { settings, localSigner }: Viewpoint,
): boolean {
  const roundEndMs = (statement.round + 1) * settings.intervalMs
  // Signatures that were restored from disk have no time, and count as early.
  const earlySigners = [...signatures.keys()].filter((signer) => (signedAtMs.get(signer) ?? 0) < roundEndMs)
  // The proposer's signature alone proves nothing, even in a network that tolerates no dishonest signer.
  const maxDishonest = Math.max(1, countToleratedFaults(settings.at(statement.round), statement.round))
  return earlySigners.includes(localSigner) || earlySigners.length > maxDishonest
}

/** Whether at least one statement for the same pair and round has reached a quorum. */
export function hasRoundPrice({ quorumSigners }: StatementSnapshot): boolean {
  return quorumSigners.size > 0
}

/** Returns the signers that should have signed a statement that was committed or has expired, but didn't. */
export function findSignersAtFault(snapshot: StatementSnapshot, viewpoint: Viewpoint): readonly Address[] {
  const { statement, phase, signatures, refusals, quorumSigners } = snapshot
  const { settings } = viewpoint
  if (!wasSentToAllSigners(snapshot, viewpoint) || !matchesCurrentSettings(statement, settings)) return []

  const missing = settings.signers.getSignersAt(statement.round).filter((signer) => !signatures.has(signer))
  if (phase === 'expired') return hasRoundPrice(snapshot) ? [] : missing

  return missing.filter((signer) => {
    // A signer that has signed another price of the round is working, so the cause lies with this proposal.
    if (quorumSigners.has(signer)) return false
    // It is correct to refuse a price at the edge of the round's proposals. Such a price can still reach a quorum through
    // signers that have seen other proposals (see honest-range.ts).
    const refusal = refusals.get(signer)?.refusal
    return refusal === undefined || !isEdgeRefusal(refusal, statement, settings)
  })
}
