/** Creates honest JSON proofs of every kind from a history. Between them, they use each way of linking a price to a record. */
import { createPriceProof } from '../../../src/addons/receipts/create-price-proof.ts'
import { DAY_MS, HOUR_MS, formatLocalDay, listZoneOffsets } from '../../../src/lib/time.ts'
import type { ListedDayProof, SignedRecord } from '../../../src/protocol/days/day-proof.ts'
import { ANCESTOR_DELAY_DAYS, computeRecordsPath, computeRoundPath } from '../../../src/protocol/days/day-record.ts'
import type { ListedRound } from '../../../src/protocol/days/verify-day.ts'
import { type Hex, toHex } from '../../../src/protocol/hex.ts'
import type { CloseProof, ClosesProof } from '../../../src/protocol/proofs/verify-daily-closes.ts'
import type { MomentProof, MomentsProof, ProvenRounds } from '../../../src/protocol/proofs/verify-moments.ts'
import { type Attestation, listSignatures } from '../../../src/protocol/statement.ts'
import { toPriceTypedData } from '../../../src/protocol/typed-data.ts'
import { toPriceFields } from '../../../test/helpers/addons/receipts/price-files.ts'
import { computePairPath } from '../../../test/helpers/protocol/pair-path.ts'
import { DAY_COUNT, FIRST_DAY, type History, type HistoryDay, type HistoryRound, PAIRS, hasPair } from './history.ts'

const TIME_ZONES = ['UTC', 'Asia/Tokyo', 'Europe/Berlin']
/** The days on which the second pair is added, on which Berlin changes its clocks, and the day after. */
const PAYMENT_DAYS = [2, 3, 4]
const DAYS_WITH_CLOSES = 7

/** Collects the signed records of one proof. */
class RecordList {
  readonly signed: SignedRecord[] = []
  readonly #newestDay: HistoryDay | undefined

  constructor({ days }: History) {
    this.#newestDay = days.at(-1)
  }

  /** Proves a day's record by the newest record if that includes it, and otherwise by its own signatures. */
  prove({ signed: stored }: HistoryDay): ListedDayProof {
    const ancestorIds = this.#newestDay?.ancestors.map(({ id }) => id) ?? []
    const isAncestor = stored !== undefined && ancestorIds.includes(stored.id)
    const proving = isAncestor ? this.#newestDay?.signed : stored
    if (stored === undefined || proving === undefined) throw new Error('the day has no record')

    let signedBy = this.signed.findIndex(({ record }) => record === proving.record)
    if (signedBy === -1) {
      signedBy = this.signed.length
      this.signed.push({ record: proving.record, signatures: listSignatures(proving.signatures) })
    }
    const historyPath = isAncestor ? computeRecordsPath(ancestorIds, stored.id).map(toHex) : []
    return { record: stored.record, historyPath, signedBy }
  }
}

export function createGenuineProofs(history: History): readonly object[] {
  const proofs: object[] = history.days.slice(2, 6).map((day, index) => provePrice(history, day, index))
  for (const pair of PAIRS) {
    proofs.push(proveCloses(history, pair))
    for (const timeZone of TIME_ZONES) {
      for (const dayIndex of PAYMENT_DAYS) proofs.push(provePayments(history, { pair, timeZone, dayIndex }))
    }
  }
  // This drops the fields that are undefined.
  return proofs.map((proof) => JSON.parse(JSON.stringify(proof)))
}

function provePrice(history: History, day: HistoryDay, proposalIndex: number): object {
  const round = day.rounds.find(({ median }) => median !== undefined) as HistoryRound
  const records = new RecordList(history)
  const { record, historyPath } = records.prove(day)
  const signed = records.signed[0] as SignedRecord
  const proposal = round.proposals[proposalIndex % round.proposals.length] as Attestation
  return createPriceProof(proposal, 'prices', {
    record,
    historyPath,
    signed,
    ids: round.ids,
    path: getPath(day, round),
  })
}

function proveCloses(history: History, pair: string): ClosesProof {
  const records = new RecordList(history)
  const days = history.days.slice(0, DAYS_WITH_CLOSES).map((day, index): CloseProof => {
    const close = findClose(day, pair)
    const entry = { day: day.day, close: close === undefined ? null : toPriceFields(close) }
    if (day.signed === undefined) {
      const laterDays = history.days.slice(index + ANCESTOR_DELAY_DAYS - 1, index + ANCESTOR_DELAY_DAYS + 1)
      const unsigned = laterDays.map((laterDay) => records.prove(laterDay))
      return { day: entry.day, close: entry.close, unsigned, signatures: close && listSignatures(close.signatures) }
    }
    const others = close === undefined ? listCloses(day) : undefined
    return { day: entry.day, close: entry.close, proof: records.prove(day), others }
  })
  return { network: history.network, pair, signed: records.signed, days }
}

function listCloses(day: HistoryDay): CloseProof['others'] {
  const closes = PAIRS.flatMap((pair) => findClose(day, pair) ?? [])
  return closes.map((close) => Object.assign({ pair: close.statement.pair }, toPriceFields(close)))
}

interface PaymentsOptions {
  readonly pair: string
  readonly timeZone: string
  readonly dayIndex: number
}

function provePayments(history: History, { pair, timeZone, dayIndex }: PaymentsOptions): MomentsProof {
  const records = new RecordList(history)
  const days = history.days.slice(dayIndex - 1, dayIndex + 1).map((day) => proveRounds(day, pair, records))

  const midnightMs = (FIRST_DAY + dayIndex) * DAY_MS
  const day = formatLocalDay(midnightMs, 'UTC')
  const recent = findClose(history.days.at(-1) as HistoryDay, pair) as Attestation
  const signedPrice = { ...toPriceFields(recent), signatures: listSignatures(recent.signatures) }
  const time: MomentProof =
    timeZone === 'UTC' ? { at: recent.statement.observedAt, signedPrice } : { at: midnightMs + 13 * HOUR_MS }
  return {
    network: history.network,
    pair,
    timeZone,
    offsets: listZoneOffsets(timeZone, FIRST_DAY * DAY_MS, (FIRST_DAY + DAY_COUNT) * DAY_MS),
    signed: records.signed,
    days,
    moments: [{ day, rule: 'close' }, { day, rule: 'mean' }, time],
  }
}

function proveRounds(day: HistoryDay, pair: string, records: RecordList): ProvenRounds {
  const dayProof = records.prove(day)
  const rounds = listRounds(day, pair)
  if (!hasPair(pair, day.day * DAY_MS)) {
    const others = PAIRS.filter((other) => other !== pair).map((other) => ({
      pair: other,
      rounds: listRounds(day, other).map(({ round, ids }) => ({ round, ids })),
    }))
    return { ...dayProof, rounds: rounds.map(toListedRound), others }
  }
  if (day.day % 2 === 0) {
    return { ...dayProof, rounds: rounds.map(toListedRound), pairPath: computePairPath(day.rounds, pair).map(toHex) }
  }
  return {
    ...dayProof,
    rounds: rounds.map((round) => Object.assign(toListedRound(round), { path: getPath(day, round) })),
  }
}

function toListedRound({ round, ids, median }: HistoryRound): ListedRound {
  return { round, ids, price: median === undefined ? null : toPriceTypedData(median.statement).message }
}

function listRounds({ rounds }: HistoryDay, pair: string): readonly HistoryRound[] {
  return rounds.filter((round) => round.pair === pair)
}

function findClose(day: HistoryDay, pair: string): Attestation | undefined {
  return listRounds(day, pair).findLast(({ median }) => median !== undefined)?.median
}

function getPath(day: HistoryDay, round: HistoryRound): readonly Hex[] {
  const roundPath = computeRoundPath(listRounds(day, round.pair), round)
  return [...roundPath, ...computePairPath(day.rounds, round.pair)].map(toHex)
}
