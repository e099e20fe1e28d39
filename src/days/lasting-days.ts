import { type RoundRange, TableUnavailableError } from '../core/consensus/price-rows.ts'
import type { Components } from '../lib/components.ts'
import type { Json } from '../lib/json.ts'
import { type StoredDay, readStoredDay, storedDayJson } from '../protocol/days/day-json.ts'
import type { DayNumber } from '../protocol/days/day-record.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import type { DayTable } from './day-ledger.ts'
import { roundsOf } from './open-days.ts'

/** The newest complete records, on the disk of the node. */
export interface SavedDays {
  /** As JSON texts. */
  load(): readonly string[]
  find(day: DayNumber): Json | undefined
  save(day: DayNumber, json: Json): void
}

interface LastingDaysComponents extends Pick<Components, 'logger'> {
  readonly curve: Secp256k1
  readonly table: DayTable
  readonly disk: SavedDays
  /** Asks the table, and writes what it has lost. @returns how many statements with a quorum it lacks */
  readonly countMissing: (rounds: RoundRange) => Promise<number>
  readonly constants: ConstantsByRound
}

/**
 * The table of signed days, for a database that can lose what it has confirmed. Records are also on the disk of the node,
 * and written again; and no record is computed from rounds that lack statements.
 */
export function createLastingDays({
  curve,
  table,
  disk,
  countMissing,
  constants,
  logger,
}: LastingDaysComponents): DayTable {
  function read(text: string): StoredDay | undefined {
    try {
      return readStoredDay(curve, JSON.parse(text) as Json, constants.network)
    } catch (error) {
      logger.warn('a signed day in node.sqlite is damaged: only peers have it if the database loses it', { error })
      return undefined
    }
  }

  return {
    /** Writes the records again that the table has lost, and returns all. */
    async signedDays() {
      for (const text of disk.load()) {
        const day = read(text)
        if (day !== undefined) await table.saveDay(day, roundsOf(day.record.day, constants))
      }
      return table.signedDays()
    },

    /** Peers get the newest ones also while the database is away. */
    storedDays: (days) =>
      table.storedDays(days).catch((error: unknown) => {
        const saved = days.flatMap<Json>((day) => disk.find(day) ?? [])
        if (saved.length < days.length) throw error
        return saved
      }),

    async saveDay(day, rounds) {
      await table.saveDay(day, rounds)
      disk.save(day.record.day, storedDayJson(day))
    },

    async statementsBetween(from, before) {
      const missing = await countMissing({ from, before })
      if (missing === 0) return table.statementsBetween(from, before)
      throw new TableUnavailableError('other', `The database lacks ${missing} signed prices, which are being written.`)
    },
  }
}
