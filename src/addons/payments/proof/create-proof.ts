import type { PricesOfDay } from '../../../client/client.d.ts'
import { signaturesForProof } from '../../../client/index.ts'
import { getOrInsert, memoize } from '../../../lib/memoize.ts'
import { DAY_MS, listZoneOffsets } from '../../../lib/time.ts'
import type { PriceDayProof, SignedRecord, TimestampProof } from '../../../protocol/days/day-proof.ts'
import type { DayNumber, DayRecord } from '../../../protocol/days/day-record.ts'
import { computeMerklePath } from '../../../protocol/days/merkle-tree.ts'
import type { ListedDay } from '../../../protocol/days/verify-day.ts'
import { toHex } from '../../../protocol/hex.ts'
import type { MomentProof, MomentsProof, ProvenRounds } from '../../../protocol/proofs/verify-moments.ts'
import { toTimestampsField } from '../../../protocol/timestamps/day-timestamps.ts'
import { findDayOfRound } from '../valuation/day-prices.ts'
import type { ValuedPayment } from '../valuation/valued-payment.ts'

const HASH_BYTES = 32

/** The JSON in which the client returns the proof of one day. */
type DayProofJson = ListedDay & Pick<PriceDayProof, 'signed' | 'stamp'>

/**
 * Creates the proof of the prices that were used for some payments. It contains no amounts.
 *
 * After each day, the network signs a record of that day's prices. A price from such a day is proven with the record, which also
 * shows that no other price applies. For a more recent price, the proof only includes the price's signatures. A price with neither
 * a record nor signatures, such as the mean of a day that is not signed yet, is left out.
 *
 * @param days - the days that contain the prices, in ascending order
 */
export function createPaymentsProof(
  payments: readonly Pick<ValuedPayment, 'priceRequest' | 'price'>[],
  days: readonly PricesOfDay[],
  { pair, timeZone }: Pick<MomentsProof, 'pair' | 'timeZone'>,
): MomentsProof {
  const neededRounds = new Set<number>()
  const moments: MomentProof[] = []
  for (const { priceRequest, price } of payments) {
    const { first, last } = price.rounds
    const rounds = Array.from({ length: last - first + 1 }, (_, index) => first + index)
    const areDaysSigned = rounds.every((round) => findDayOfRound(days, round)?.proof !== undefined)
    if (areDaysSigned) {
      for (const round of rounds) neededRounds.add(round)
      moments.push(priceRequest)
    } else if (price.verifiedPrice !== undefined && price.verifiedPrice.signatures.length > 0) {
      const { price: decimal, round, time, source, proposer } = price.verifiedPrice
      const signatures = signaturesForProof(price.verifiedPrice)
      const signedPrice = { price: decimal, round, observedAt: time.getTime(), source, proposer, signatures }
      moments.push({ ...priceRequest, signedPrice } as MomentProof)
    }
  }
  const { signedRecords, provenDays, timestamps } = proveDays(neededRounds, days)

  // The proof includes the time zone's offsets, so that it stays valid if the zone's rules change.
  const daysWithPrices = days.filter(({ prices }) => prices.length > 0)
  const startMs = Math.min(...daysWithPrices.map(({ start }) => start.getTime()))
  const endMs = Math.max(...daysWithPrices.map(({ end }) => end.getTime()))
  return {
    network: daysWithPrices[0]?.prices[0]?.network ?? '',
    pair,
    timeZone,
    offsets: listZoneOffsets(timeZone, startMs - DAY_MS, endMs + DAY_MS),
    signed: signedRecords,
    days: provenDays,
    moments,
    ...toTimestampsField(timestamps),
  }
}

/** Links each round to a signed day record. One such record covers many earlier days, so each record is included only once. */
function proveDays(
  neededRounds: ReadonlySet<number>,
  days: readonly PricesOfDay[],
): {
  readonly signedRecords: readonly SignedRecord[]
  readonly provenDays: readonly ProvenRounds[]
  readonly timestamps: ReadonlyMap<DayNumber, TimestampProof>
} {
  const signedRecords: SignedRecord[] = []
  const indexesByRecordJson = new Map<string, number>()
  const provenDays: ProvenRounds[] = []
  const timestamps = new Map<DayNumber, TimestampProof>()

  const roundsByDay = Map.groupBy(neededRounds, (round) => findDayOfRound(days, round) as PricesOfDay)
  for (const [{ proof = '', leaves = new Uint8Array() }, rounds] of roundsByDay) {
    const { signed, stamp: timestamp, ...day } = JSON.parse(proof) as DayProofJson
    if (timestamp !== undefined) timestamps.set(day.record.day, timestamp)

    const record = stripNetwork(signed.record)
    const addRecord = (): number => signedRecords.push({ record, signatures: signed.signatures }) - 1
    const signedBy = getOrInsert(indexesByRecordJson, JSON.stringify(record), addRecord)
    provenDays.push(proveRounds(day, new Set(rounds), { leaves, signedBy }))
  }
  return { signedRecords, provenDays, timestamps }
}

/**
 * Links some rounds of a day to that day's record, in whichever form is smallest.
 *
 * `leaves` contains the Merkle leaves of all of the pair's rounds, and `signedBy` is the index of the signed record in the proof.
 */
function proveRounds(
  { record, historyPath, pairPath, rounds: allRounds, others: otherPairs = [] }: ListedDay,
  neededRounds: ReadonlySet<number>,
  { leaves, signedBy }: { readonly leaves: Uint8Array; readonly signedBy: number },
): ProvenRounds {
  const common = { record: stripNetwork(record), historyPath, signedBy }

  // If the network only signed the pair for part of the day, a needed round may be missing from the record. Proving that
  // requires all of the day's rounds, including those of the other pairs.
  const listedRounds = new Set<number>(allRounds.map(({ round }) => round))
  const needsUnlistedRound = Array.from(neededRounds).some((round) => !listedRounds.has(round))
  if (needsUnlistedRound) {
    const others = otherPairs.map(({ pair, rounds }) => ({
      pair,
      rounds: rounds.map(({ round, ids }) => ({ round, ids })),
    }))
    return { ...common, rounds: allRounds, others }
  }

  // A round's Merkle path is about as large as the round itself, so beyond half of the rounds it is cheaper to include them all.
  if (neededRounds.size > allRounds.length / 2) return { ...common, rounds: allRounds, pairPath }

  const leafHashes = allRounds.map((_, index) => leaves.subarray(HASH_BYTES * index, HASH_BYTES * (index + 1)))
  // The Merkle paths share most of their hashes, so each hash is converted to hexadecimal only once.
  const toCachedHex = memoize(toHex)
  const rounds: ProvenRounds['rounds'][number][] = []
  for (const [index, listed] of allRounds.entries()) {
    if (!neededRounds.has(listed.round)) continue
    const pathToPair = computeMerklePath(leafHashes, leafHashes[index] as Uint8Array).map(toCachedHex)
    rounds.push({ ...listed, path: [...pathToPair, ...pairPath] })
  }
  return { ...common, rounds }
}

/** Removes the network's name from a record, because the proof states it only once. */
function stripNetwork({ day, prices, closes, history }: DayRecord): DayRecord {
  return { day, prices, closes, history } as DayRecord
}
