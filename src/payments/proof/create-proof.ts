import type { PricesOfDay } from '../../client/client.d.ts'
import { memoize } from '../../lib/memoize.ts'
import { DAY_MS, listZoneOffsets } from '../../lib/time.ts'
import type { PriceDayProof, SignedRecord, TimestampProof } from '../../protocol/days/day-proof.ts'
import type { DayNumber, DayRecord } from '../../protocol/days/day-record.ts'
import { computeMerklePath } from '../../protocol/days/merkle-tree.ts'
import type { ListedDay } from '../../protocol/days/verify-day.ts'
import { toHex } from '../../protocol/hex.ts'
import type { MomentProof, MomentsProof, ProvenRounds } from '../../protocol/proofs/verify-moments.ts'
import { toTimestampsField } from '../../protocol/timestamps/day-timestamps.ts'
import { findDayOfRound } from '../valuation/day-prices.ts'
import type { ValuedPayment } from '../valuation/value-payments.ts'

/**
 * Proves prices in a file. It lacks moments that nothing proves yet.
 *
 * @param days - the days that contain the prices, in ascending order
 */
export function createPaymentsProof(
  moments: readonly Pick<ValuedPayment, 'rule' | 'price'>[],
  days: readonly PricesOfDay[],
  { pair, timeZone }: Pick<MomentsProof, 'pair' | 'timeZone'>,
): MomentsProof {
  const needed = new Set<number>()
  const proofs = moments.flatMap(({ rule, price: { rounds, verifiedPrice: single } }): MomentProof | readonly [] => {
    const numbers = Array.from({ length: rounds.last - rounds.first + 1 }, (_, index) => rounds.first + index)
    if (numbers.every((round) => findDayOfRound(days, round)?.proof !== undefined)) {
      for (const round of numbers) needed.add(round)
      return rule
    }
    if (single === undefined || single.signatures.length === 0) return []
    const { price, round, time, source, proposer, signatures } = single
    const members = { price, round, observedAt: time.getTime(), source, proposer, signatures }
    return { ...rule, signedPrice: members } as MomentProof
  })
  /** By their text, in the order of their places. */
  const signed = new Map<string, SignedRecord>()
  const stamps = new Map<DayNumber, TimestampProof>()
  const byDay = Map.groupBy(needed, (round) => findDayOfRound(days, round) as PricesOfDay)
  const proven = Array.from(byDay, ([{ proof = '', leaves = new Uint8Array() }, rounds]) => {
    const { signed: by, stamp, ...listed } = JSON.parse(proof) as ListedDay & Pick<PriceDayProof, 'signed' | 'stamp'>
    if (stamp !== undefined) stamps.set(listed.record.day, stamp)
    const record = stripNetwork(by.record)
    const key = JSON.stringify(record)
    if (!signed.has(key)) signed.set(key, { record, signatures: by.signatures })
    return proveRounds(listed, new Set(rounds), { leaves, signedBy: [...signed.keys()].indexOf(key) })
  })
  const priced = days.filter(({ prices }) => prices.length > 0)
  const network = priced[0]?.prices[0]?.network ?? ''
  const [starts, ends] = [priced.map(({ start }) => start.getTime()), priced.map(({ end }) => end.getTime())]
  const offsets = listZoneOffsets(timeZone, Math.min(...starts) - DAY_MS, Math.max(...ends) + DAY_MS)
  const records = [...signed.values()]
  return {
    network,
    pair,
    timeZone,
    offsets,
    signed: records,
    days: proven,
    moments: proofs,
    ...toTimestampsField(stamps),
  }
}

function proveRounds(
  { record, historyPath, pairPath, rounds: all, others = [] }: ListedDay,
  needed: ReadonlySet<number>,
  { leaves, signedBy }: { readonly leaves: Uint8Array; readonly signedBy: number },
): ProvenRounds {
  const proof = { record: stripNetwork(record), historyPath, signedBy }
  const known = new Set<number>(all.map(({ round }) => round))
  if (Array.from(needed).some((round) => !known.has(round))) {
    const pairs = others.map(({ pair, rounds }) => ({ pair, rounds: rounds.map(({ round, ids }) => ({ round, ids })) }))
    return { ...proof, rounds: all, others: pairs }
  }
  // The path of a round is as long as a round.
  if (2 * needed.size > all.length) return { ...proof, rounds: all, pairPath }
  const hashes = all.map((_, index) => leaves.subarray(32 * index, 32 * (index + 1)))
  // Paths have most of their hashes in common.
  const hexOf = memoize(toHex)
  const rounds = all.flatMap((listed, index) =>
    needed.has(listed.round)
      ? { ...listed, path: [...computeMerklePath(hashes, hashes[index] as Uint8Array).map(hexOf), ...pairPath] }
      : [],
  )
  return { ...proof, rounds }
}

/** A record without the name of its network, which the file has once. */
function stripNetwork({ day, prices, closes, history }: DayRecord): DayRecord {
  return { day, prices, closes, history } as DayRecord
}
