// A record is *lost* if the hash in a later record proves that it exists, but this node is missing its signatures. Its
// signers then sign it again, without a vote.

import type { Address } from '../../protocol/address.ts'
import type { DayNumber, UnsignedDay } from '../../protocol/days/day-record.ts'
import type { CandidatePool } from './candidate-pool.ts'
import type { KnownRecords } from './known-records.ts'

/** Nodes handle at most this many lost records at a time, because every message carries the signatures of all of them. */
export const MAX_LOST_DAYS = 32

/** Returns the days whose lost records are being recovered, newest first. */
export function getLostDays(knownRecords: KnownRecords): readonly DayNumber[] {
  const days = knownRecords.getAncestorDaysWithoutSignatures()
  return days.toSorted((a, b) => b - a).slice(0, MAX_LOST_DAYS)
}

/** The local key signs a lost record again only if it originally signed exactly the ancestor for that day. */
export function findRecordToSignAgain(
  knownRecords: KnownRecords,
  candidates: CandidatePool,
  localSigner: Address,
): UnsignedDay | undefined {
  for (const day of getLostDays(knownRecords)) {
    const signed = knownRecords.getLocallySigned(day)
    if (signed === undefined || knownRecords.getDecidedId(day) !== signed.id) continue
    const hasSignedAgain = candidates.find(day, signed.id)?.signatures.has(localSigner)
    if (hasSignedAgain) continue
    // Without the ancestors, the signature would be dropped, and this record would come up again forever.
    if (knownRecords.resolveAncestors(signed) !== undefined) return signed
  }
  return undefined
}
