import { type RoundRange, TableUnavailableError } from '../core/consensus/price-rows.ts'
import type { Components } from '../lib/components.ts'
import type { JsonObject } from '../lib/json.ts'
import { type StoredDay, parseStoredDay, toStoredDayJson } from '../protocol/days/day-json.ts'
import type { DayNumber } from '../protocol/days/day-record.ts'
import type { ConstantsByRound } from '../protocol/network.ts'
import type { Secp256k1 } from '../protocol/signature.ts'
import type { DayTable } from './day-ledger.ts'
import { getDayRounds } from './open-days.ts'

/** The newest complete records, on the disk of the node. */
export interface SavedDays {
  /** As JSON texts. */
  load(): readonly string[]
  find(day: DayNumber): JsonObject | undefined
  save(day: DayNumber, json: JsonObject): void
}

interface DurableDayTableComponents extends Pick<Components, 'logger'> {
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
export function createDurableDayTable({
  curve,
  table,
  disk,
  countMissing,
  constants,
  logger,
}: DurableDayTableComponents): DayTable {
  function read(text: string): StoredDay | undefined {
    try {
      return parseStoredDay(curve, JSON.parse(text) as JsonObject, constants.network)
    } catch (error) {
      logger.warn('a signed day in node.sqlite is damaged: only peers have it if the database loses it', { error })
      return undefined
    }
  }

  return {
    /** Writes the records again that the table has lost, and returns all. */
    async readSignedDays() {
      for (const text of disk.load()) {
        const day = read(text)
        if (day !== undefined) await table.saveDay(day, getDayRounds(day.record.day, constants))
      }
      return table.readSignedDays()
    },

    /** Peers get the newest ones also while the database is away. */
    readStoredDays: (days) =>
      table.readStoredDays(days).catch((error: unknown) => {
        const saved = days.flatMap<JsonObject>((day) => disk.find(day) ?? [])
        if (saved.length < days.length) throw error
        return saved
      }),

    async saveDay(day, rounds) {
      await table.saveDay(day, rounds)
      disk.save(day.record.day, toStoredDayJson(day))
    },

    async readStatementsBetween(from, before) {
      const missing = await countMissing({ from, before })
      if (missing === 0) return table.readStatementsBetween(from, before)
      throw new TableUnavailableError('other', `The database lacks ${missing} signed prices, which are being written.`)
    },
  }
}
