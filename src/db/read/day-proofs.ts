import { InvalidDataError } from '../../lib/errors.ts'
import type { DayProof, PriceDayProof, SignedRecord } from '../../protocol/days/day-proof.ts'
import {
  type DayRecord,
  type DayRecordId,
  type RoundContent,
  type SignedDay,
  formatDay,
  computeRecordsPath,
  computeRecordsRoot,
  computePairRoot,
  computeRecordId,
  computeRoundPath,
} from '../../protocol/days/day-record.ts'
import { computeMerklePath } from '../../protocol/days/merkle-tree.ts'
import { type Hex, toHex } from '../../protocol/hex.ts'
import { type Attestation, listSignatures } from '../../protocol/statement.ts'

// After each day, the signers sign a record with a Merkle root of that day's prices. This file builds the Merkle proofs that lead from a
// price to its pair, from the pair to its day's record, and from that record to a set of signatures.

/**
 * A signed day whose signatures serve as the proof for one or more days. The signatures prove this day's own record. That record also
 * contains a Merkle root of earlier records (its ancestors), so the same signatures prove those earlier days too.
 */
export interface ProvingDay {
  readonly id: DayRecordId
  readonly signed: SignedRecord
  /** The ids of its ancestors, in any order. */
  readonly ancestorIds: readonly DayRecordId[]
}

export function createProvingDay(
  { id, record, signatures }: SignedDay,
  ancestorIds: readonly DayRecordId[],
): ProvingDay {
  return { id, signed: { record, signatures: listSignatures(signatures) }, ancestorIds }
}

/**
 * Builds the proof that links a day's record to the signatures of `provingDay`.
 *
 * @throws {InvalidDataError} unless the record belongs to `provingDay` itself or is one of its ancestors
 */
export function proveDay(record: DayRecord, provingDay: ProvingDay): DayProof {
  const { signed, ancestorIds } = provingDay
  const id = computeRecordId(record)
  if (id === provingDay.id) return { record, historyPath: [], signed }

  if (computeRecordsRoot(ancestorIds) !== signed.record.history) {
    throw new InvalidDataError('a record in its history is missing or was replaced')
  }
  if (!ancestorIds.includes(id)) {
    throw new InvalidDataError(`its history does not include the record for ${formatDay(record.day, record.network)}`)
  }
  return { record, historyPath: computeRecordsPath(ancestorIds, id).map(toHex), signed }
}

/** All rounds of one pair in a day, with the proof that they were signed. */
export interface ProvenRounds {
  readonly rounds: readonly RoundContent[]
  /** The Merkle path from the root of these rounds to the `prices` hash in the day's record. */
  readonly pairPath: readonly Hex[]
  /** The proof that the day's record was signed. */
  readonly day: DayProof
}

/**
 * Extends the proof of a day to the rounds of one pair.
 *
 * @param pairRoots - the Merkle roots of all pairs in that day
 * @throws if the root of `rounds` is not among them
 */
export function proveRounds(
  rounds: readonly RoundContent[],
  pairRoots: readonly Uint8Array[],
  day: DayProof,
): ProvenRounds {
  const pairPath = computeMerklePath(pairRoots, computePairRoot(rounds))
  return { rounds, pairPath: pairPath.map(toHex), day }
}

/** Extends the proof of a pair's rounds to a single price. Returns undefined if the signed day doesn't include that price. */
export function provePrice(
  { id, statement }: Pick<Attestation, 'id' | 'statement'>,
  { rounds, pairPath, day }: ProvenRounds,
): PriceDayProof | undefined {
  const content = rounds.find(({ pair, round }) => pair === statement.pair && round === statement.round)
  if (content === undefined || !content.ids.includes(id)) return undefined
  const roundPath = computeRoundPath(rounds, content).map(toHex)
  return { ids: content.ids, path: [...roundPath, ...pairPath], ...day }
}
