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
import { type Hex, toHex } from '../../protocol/hex.ts'
import { computeMerklePath } from '../../protocol/days/merkle-tree.ts'
import { type Attestation, listSignatures } from '../../protocol/statement.ts'

/** A record that proves itself, and those in its history. */
export interface ProvingDay {
  readonly id: DayRecordId
  readonly signed: SignedRecord
  readonly history: readonly DayRecordId[]
}

/** @param history - the ids of the records in its history, in any order */
export function createProvingDay({ id, record, signatures }: SignedDay, history: readonly DayRecordId[]): ProvingDay {
  return { id, signed: { record, signatures: listSignatures(signatures) }, history }
}

/** @throws when `by` is neither the record of the day nor contains it */
export function proveDay(record: DayRecord, by: ProvingDay): DayProof {
  const id = computeRecordId(record)
  if (id === by.id) return { record, historyPath: [], signed: by.signed }
  if (computeRecordsRoot(by.history) !== by.signed.record.history) {
    throw new Error('a record of its history is missing or was replaced')
  }
  if (!by.history.includes(id)) throw new Error(`it does not contain that of ${formatDay(record.day, record.network)}`)
  return { record, historyPath: computeRecordsPath(by.history, id).map(toHex), signed: by.signed }
}

/** The rounds of a pair in a day, with what proves them. */
export interface ProvenRounds {
  readonly rounds: readonly RoundContent[]
  /** The hashes that lead from the root over them to the `prices` of the record. */
  readonly pairPath: readonly Hex[]
  readonly day: DayProof
}

/**
 * @param roots - of all pairs in the day
 * @throws when that of these rounds is not among them
 */
export function proveRounds(
  rounds: readonly RoundContent[],
  roots: readonly Uint8Array[],
  day: DayProof,
): ProvenRounds {
  return { rounds, pairPath: computeMerklePath(roots, computePairRoot(rounds)).map(toHex), day }
}

/** What the record of its day says of a price; undefined if it does not contain the price. */
export function provePrice(
  { id, statement }: Pick<Attestation, 'id' | 'statement'>,
  { rounds, pairPath, day }: ProvenRounds,
): PriceDayProof | undefined {
  const round = rounds.find((each) => each.pair === statement.pair && each.round === statement.round)
  if (round?.ids.includes(id) !== true) return undefined
  return { ids: round.ids, path: [...computeRoundPath(rounds, round).map(toHex), ...pairPath], ...day }
}
