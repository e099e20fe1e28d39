import type { RoundRange } from '../core/consensus/price-rows.ts'
import type { Clock } from '../lib/clock.ts'
import {
  type DayNumber,
  type DayRecord,
  type RoundContent,
  type UnsignedDay,
  createUnsignedDay,
  getFirstRoundOfDay,
  computeRecordId,
} from '../protocol/days/day-record.ts'
import { computeFinalTimeMs } from '../protocol/finality.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import type { Round } from '../protocol/statement.ts'
import type { DayAgreement } from './day-agreement.ts'

/** So many days after its end, a day is signed without earlier records that too few signers have: operators can restore them. */
const UNCONFIRMED_DAYS = 3

export interface StatementTable {
  /** The undisputed statements of these rounds by pair, round and source, in order of price and id. */
  readStatementsBetween(from: Round, before: Round): Promise<readonly RoundStatements[]>
}

export interface RoundStatements extends RoundContent {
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
  unsignedDays: readonly DayNumber[] = []
  /** Whether an earlier record is missing, which these have to contain. */
  isHistoryMissing = false

  constructor(components: OpenDaysComponents, agreement: DayAgreement) {
    this.#components = components
    this.#agreement = agreement
  }

  /** When all rows of a day should be in the table, milliseconds since the Unix epoch. */
  getSettleTimeMs(day: number): number {
    const { constants } = this.#components
    const lastRound = (getFirstRoundOfDay(day + 1, constants) - 1) as Round
    return computeFinalTimeMs(lastRound, constants.intervalMs, constants.at(lastRound).quietPeriodMs)
  }

  /** When the next day settles of which there is no record yet. */
  getNextSettleTimeMs(today: DayNumber): number {
    const { wallMs } = this.#components.clock.now()
    const next = this.#agreement.getOpenDays(today).find((day) => this.getSettleTimeMs(day) > wallMs)
    return this.getSettleTimeMs(next ?? today)
  }

  async compute(days: readonly DayNumber[]): Promise<void> {
    const { clock, constants, table } = this.#components
    const { network } = constants
    const { wallMs } = clock.now()
    const computed: ComputedDay[] = []
    const unsigned: DayNumber[] = []
    this.isHistoryMissing = false
    for (const day of days.toSorted((a, b) => a - b)) {
      if (wallMs < this.getSettleTimeMs(day)) continue
      const { from, before } = getDayRounds(day, constants)
      // Rounds can be longer than days.
      if (from === before) continue
      const statements = await table.readStatementsBetween(from, before)
      // A network that did not exist yet.
      if (statements.length === 0 && this.#agreement.getCompleteDays().every((each) => each > day)) continue
      unsigned.push(day)
      const isLate = wallMs >= this.getSettleTimeMs(day + UNCONFIRMED_DAYS)
      const possible = [this.#agreement.getHistory(day), isLate ? this.#agreement.getConfirmedHistory(day) : undefined]
      const keyOf = (history: readonly DayRecord[]): string =>
        JSON.stringify([statements, history.map(computeRecordId)])
      const histories = new Map(possible.filter((each) => each !== undefined).map((each) => [keyOf(each), each]))
      // Without one of them, its signers would give up that day.
      if (histories.size === 0) this.isHistoryMissing = true
      for (const [key, history] of histories) {
        const known = this.days.find((each) => each.record.day === day && each.key === key)
        const rounds = known?.rounds ?? contentsOf(statements, day, constants)
        computed.push(known ?? { ...createUnsignedDay({ network, day }, rounds, history), rounds, key })
      }
    }
    this.days = computed
    this.unsignedDays = unsigned
  }
}

export function getDayRounds(day: DayNumber, constants: ConstantsByRound): RoundRange {
  return { from: getFirstRoundOfDay(day, constants), before: getFirstRoundOfDay(day + 1, constants) }
}

/** All rounds of a day for each pair that the network has in them, also those without a price. */
function contentsOf(
  statements: readonly RoundStatements[],
  day: DayNumber,
  constants: ConstantsByRound,
): readonly RoundContent[] {
  const { from, before } = getDayRounds(day, constants)
  const known = new Map(statements.map(({ pair, round, source, ids }) => [`${pair} ${round} ${source}`, ids]))
  return Array.from({ length: before - from }, (_, index) => (from + index) as Round).flatMap((round) => {
    const { pairs, source } = constants.at(round)
    return pairs.toSorted().map((pair) => ({ pair, round, ids: known.get(`${pair} ${round} ${source}`) ?? [] }))
  })
}
