import type { RoundRange } from '../core/consensus/price-rows.ts'
import type { Clock } from '../lib/clock.ts'
import {
  type DayNumber,
  type DayRecord,
  type RoundContent,
  type UnsignedDay,
  createDay,
  firstRoundOf,
  recordId,
} from '../protocol/days/day-record.ts'
import { computeFinalTimeMs } from '../protocol/finality.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import type { Round } from '../protocol/statement.ts'
import type { DayAgreement } from './day-agreement.ts'

/** So many days after its end, a day is signed without earlier records that too few signers have: operators can restore them. */
const UNCONFIRMED_DAYS = 3

export interface StatementTable {
  /** The undisputed statements of these rounds by pair, round and source, in order of price and id. */
  statementsBetween(from: Round, before: Round): Promise<readonly StatementsOfRound[]>
}

export interface StatementsOfRound extends RoundContent {
  readonly source: string
}

interface ComputedDay extends UnsignedDay {
  readonly rounds: readonly RoundContent[]
  /** What it was computed from: hashing takes longer than reading the table. */
  readonly key: string
}

interface OpenDaysComponents {
  readonly clock: Clock
  readonly table: StatementTable
  readonly constants: ConstantsByRound
}

/** Computes the records of days that may still get one from what the table has now. */
export class OpenDays {
  readonly #components: OpenDaysComponents
  readonly #agreement: DayAgreement
  /** In ascending order; those whose rows should all be written. */
  days: readonly ComputedDay[] = []
  /** All that have ended, and had prices or come after a signed day. */
  unsigned: readonly DayNumber[] = []
  /** Whether an earlier record is missing, which these have to contain. */
  lacksHistory = false

  constructor(components: OpenDaysComponents, agreement: DayAgreement) {
    this.#components = components
    this.#agreement = agreement
  }

  /** When all rows of a day should be in the table, milliseconds since the Unix epoch. */
  settledAt(day: number): number {
    const { constants } = this.#components
    const lastRound = (firstRoundOf(day + 1, constants) - 1) as Round
    return computeFinalTimeMs(lastRound, constants.intervalMs, constants.at(lastRound).quietPeriodMs)
  }

  /** When the next day settles of which there is no record yet. */
  nextSettledAt(today: DayNumber): number {
    const { wallMs } = this.#components.clock.now()
    const next = this.#agreement.openDays(today).find((day) => this.settledAt(day) > wallMs)
    return this.settledAt(next ?? today)
  }

  async compute(days: readonly DayNumber[]): Promise<void> {
    const { clock, constants, table } = this.#components
    const { network } = constants
    const { wallMs } = clock.now()
    const computed: ComputedDay[] = []
    const unsigned: DayNumber[] = []
    this.lacksHistory = false
    for (const day of days.toSorted((a, b) => a - b)) {
      if (wallMs < this.settledAt(day)) continue
      const { from, before } = roundsOf(day, constants)
      // Rounds can be longer than days.
      if (from === before) continue
      const statements = await table.statementsBetween(from, before)
      // A network that did not exist yet.
      if (statements.length === 0 && this.#agreement.days().every((each) => each > day)) continue
      unsigned.push(day)
      const isLate = wallMs >= this.settledAt(day + UNCONFIRMED_DAYS)
      const possible = [this.#agreement.recordsBefore(day), isLate ? this.#agreement.confirmedBefore(day) : undefined]
      const keyOf = (history: readonly DayRecord[]): string => JSON.stringify([statements, history.map(recordId)])
      const histories = new Map(possible.filter((each) => each !== undefined).map((each) => [keyOf(each), each]))
      // Without one of them, its signers would give up that day.
      if (histories.size === 0) this.lacksHistory = true
      for (const [key, history] of histories) {
        const known = this.days.find((each) => each.record.day === day && each.key === key)
        const rounds = known?.rounds ?? contentsOf(statements, day, constants)
        computed.push(known ?? { ...createDay({ network, day }, rounds, history), rounds, key })
      }
    }
    this.days = computed
    this.unsigned = unsigned
  }
}

export function roundsOf(day: DayNumber, constants: ConstantsByRound): RoundRange {
  return { from: firstRoundOf(day, constants), before: firstRoundOf(day + 1, constants) }
}

/** All rounds of a day for each pair that the network has in them, also those without a price. */
function contentsOf(
  statements: readonly StatementsOfRound[],
  day: DayNumber,
  constants: ConstantsByRound,
): readonly RoundContent[] {
  const { from, before } = roundsOf(day, constants)
  const known = new Map(statements.map(({ pair, round, source, ids }) => [`${pair} ${round} ${source}`, ids]))
  return Array.from({ length: before - from }, (_, index) => (from + index) as Round).flatMap((round) => {
    const { pairs, source } = constants.at(round)
    return pairs.toSorted().map((pair) => ({ pair, round, ids: known.get(`${pair} ${round} ${source}`) ?? [] }))
  })
}
