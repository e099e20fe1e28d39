/**
 * The signed history of a small network, and what is true in it. It has a change of clocks, a day without a record, outages, and a
 * pair that is added during a day.
 */
import { DAY_MS, HOUR_MS } from '../../../src/lib/time.ts'
import type { StoredDay } from '../../../src/protocol/days/day-json.ts'
import { ANCESTOR_DELAY_DAYS, type DayNumber, type RoundContent } from '../../../src/protocol/days/day-record.ts'
import type { Attestation, Round } from '../../../src/protocol/statement.ts'
import { signDay } from '../../../test/helpers/protocol/signed-days.ts'
import { type TestSigner, attest, price, statement } from '../../../test/helpers/protocol/statements.ts'

export const FIRST_DAY = Date.UTC(2025, 9, 23) / DAY_MS
export const DAY_COUNT = 12
export const PAIRS = ['BTC-USD', 'ETH-USD'] as const

export interface HistorySettings {
  readonly network: string
  /** Three signers, each of whom proposes a price in every round. */
  readonly signers: readonly TestSigner[]
  readonly intervalMs: number
  /** The lowest price. Histories differ in it, so that a price identifies its history. */
  readonly basePrice: number
}

export interface HistoryRound extends RoundContent {
  readonly proposals: readonly Attestation[]
  /** Undefined during an outage. */
  readonly median: Attestation | undefined
}

export interface HistoryDay {
  readonly day: DayNumber
  readonly rounds: readonly HistoryRound[]
  /** The records in the `history` of this day's record. */
  readonly ancestors: readonly StoredDay[]
  /** Undefined for the first day. */
  readonly signed: StoredDay | undefined
}

export interface History {
  readonly network: string
  readonly days: readonly HistoryDay[]
}

export function hasPair(pair: string, timeMs: number): boolean {
  return pair === 'ETH-USD' || timeMs >= (FIRST_DAY + 2) * DAY_MS + 6 * HOUR_MS
}

function isOutage(pair: string, timeMs: number): boolean {
  const isDayWithoutPrice = pair === 'BTC-USD' && Math.floor(timeMs / DAY_MS) === FIRST_DAY + 5
  return isDayWithoutPrice || timeMs % (14 * HOUR_MS) === 0
}

export function createHistory(settings: HistorySettings): History {
  const { network, signers } = settings
  const days: HistoryDay[] = []
  for (let index = 0; index < DAY_COUNT; index++) {
    const day = (FIRST_DAY + index) as DayNumber
    const rounds = PAIRS.flatMap((pair) => createRounds(pair, day, settings))
    const records = days.flatMap(({ signed }) => signed ?? [])
    const ancestors = records.filter(({ record }) => record.day <= day - ANCESTOR_DELAY_DAYS)
    const signed = index === 0 ? undefined : signDay(day, rounds, { history: ancestors, signers, network })
    days.push({ day, rounds, ancestors, signed })
  }
  return { network, days }
}

function createRounds(pair: string, day: DayNumber, settings: HistorySettings): readonly HistoryRound[] {
  const { network, signers, intervalMs, basePrice } = settings
  const rounds: HistoryRound[] = []
  for (let startMs = day * DAY_MS; startMs < (day + 1) * DAY_MS; startMs += intervalMs) {
    if (!hasPair(pair, startMs)) continue

    const round = (startMs / intervalMs) as Round
    const lowestPrice = basePrice + (pair === 'BTC-USD' ? 50_000 : 0) + 10 * (round % 1_000)
    const proposers = isOutage(pair, startMs) ? [] : signers
    const proposals = proposers.map(({ address: proposer }, index) => {
      const fields = { network, pair, round, proposer, observedAt: startMs + 1_000 }
      return attest(statement({ ...fields, price: price(`${lowestPrice + index}`) }), ...signers)
    })
    rounds.push({ pair, round, ids: proposals.map(({ id }) => id), proposals, median: proposals[1] })
  }
  return rounds
}
