import type { DaySigningHistory } from '../../agreements/days/day-agreement-driver.ts'
import type { SavedDays } from '../../agreements/days/durable-day-table.ts'
import type { Address } from '../../protocol/address.ts'
import type { DayNumber, UnsignedDay } from '../../protocol/days/day-record.ts'
import type { SqliteDatabase } from './sqlite.ts'

// After each day, the signers sign a record that contains a hash of all of that day's prices. This file stores those records locally.

/** This table is created without a new schema version, so that release 0.2 can still open the file. */
const CREATE_SIGNED_DAYS = `
CREATE TABLE IF NOT EXISTS signed_days (
  signer   TEXT    NOT NULL,
  network  TEXT    NOT NULL,
  day      INTEGER NOT NULL,
  document TEXT    NOT NULL,
  PRIMARY KEY (signer, network, day)
) STRICT, WITHOUT ROWID`

/** Stores which record a key has signed for each day, so that it never signs a different one for the same day. */
export function createDaySigningHistory(
  database: SqliteDatabase,
  { signer, network }: { readonly signer: Address; readonly network: string },
): DaySigningHistory {
  database.exec(CREATE_SIGNED_DAYS)
  return {
    load() {
      const select = 'SELECT day, document FROM signed_days WHERE signer = ? AND network = ?'
      const rows = database.all<{ day: DayNumber; document: string }>(select, signer, network)
      return new Map(rows.map(({ day, document }) => [day, JSON.parse(document) as UnsignedDay]))
    },
    save({ id, record, historyDays }) {
      const insert = 'INSERT INTO signed_days (signer, network, day, document) VALUES (?, ?, ?, ?)'
      database.write(insert, signer, network, record.day, JSON.stringify({ id, record, historyDays }))
    },
  }
}

/** This table is created without a new schema version, so that release 0.3 can still open the file. */
const CREATE_COMPLETE_DAYS = `
CREATE TABLE IF NOT EXISTS complete_days (
  network  TEXT    NOT NULL,
  day      INTEGER NOT NULL,
  document TEXT    NOT NULL,
  PRIMARY KEY (network, day)
) STRICT, WITHOUT ROWID`

/** How many of the newest days are kept. With 16 signers and three pairs, each day needs about a megabyte. */
const MAX_COMPLETE_DAYS = 14

/** Keeps a copy of a network's newest complete days (records with enough signatures), in case Postgres loses them. */
export function createDayBackup(database: SqliteDatabase, network: string): SavedDays {
  database.exec(CREATE_COMPLETE_DAYS)
  return {
    load() {
      const select = 'SELECT document FROM complete_days WHERE network = ? ORDER BY day'
      return database.all<{ document: string }>(select, network).map(({ document }) => document)
    },
    find(day) {
      const select = 'SELECT document FROM complete_days WHERE network = ? AND day = ?'
      const document = database.getValue(select, network, day)
      if (typeof document !== 'string') return undefined
      return JSON.parse(document) as Readonly<Record<string, unknown>>
    },
    save(day, json) {
      const insert = 'REPLACE INTO complete_days (network, day, document) VALUES (?, ?, ?)'
      const deleteOld = `
        DELETE FROM complete_days
        WHERE network = ? AND day <= (SELECT max(day) FROM complete_days WHERE network = ?) - ?`
      database.transaction(() => {
        database.run(insert, network, day, JSON.stringify(json))
        database.run(deleteOld, network, network, MAX_COMPLETE_DAYS)
      })
    },
  }
}
