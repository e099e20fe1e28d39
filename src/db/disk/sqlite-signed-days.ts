import type { DaySigningHistory } from '../../days/day-ledger.ts'
import type { SavedDays } from '../../days/durable-day-table.ts'
import type { Address } from '../../protocol/address.ts'
import type { DayNumber, UnsignedDay } from '../../protocol/days/day-record.ts'
import type { SqliteDatabase } from './sqlite.ts'

/** Created without a new schema version, so that release 0.2 can still open the file. */
const CREATE = `
CREATE TABLE IF NOT EXISTS signed_days (
  signer   TEXT    NOT NULL,
  network  TEXT    NOT NULL,
  day      INTEGER NOT NULL,
  document TEXT    NOT NULL,
  PRIMARY KEY (signer, network, day)
) STRICT, WITHOUT ROWID`

/** Which record of each day a key has signed. */
export function createSignedDayStore(
  database: SqliteDatabase,
  { signer, network }: { readonly signer: Address; readonly network: string },
): DaySigningHistory {
  database.exec(CREATE)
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

/** Created without a new schema version, so that release 0.3 can still open the file. */
const CREATE_COMPLETE = `
CREATE TABLE IF NOT EXISTS complete_days (
  network  TEXT    NOT NULL,
  day      INTEGER NOT NULL,
  document TEXT    NOT NULL,
  PRIMARY KEY (network, day)
) STRICT, WITHOUT ROWID`

/** The newest ones: with 16 signers and three pairs, each has a megabyte. */
const MAX_COMPLETE_DAYS = 14

/** The newest complete records of a network, in case that the database loses them. */
export function createCompleteDayStore(database: SqliteDatabase, network: string): SavedDays {
  database.exec(CREATE_COMPLETE)
  return {
    load() {
      const select = 'SELECT document FROM complete_days WHERE network = ? ORDER BY day'
      return database.all<{ document: string }>(select, network).map(({ document }) => document)
    },
    find(day) {
      const document = database.getValue(
        'SELECT document FROM complete_days WHERE network = ? AND day = ?',
        network,
        day,
      )
      return typeof document === 'string' ? (JSON.parse(document) as Readonly<Record<string, unknown>>) : undefined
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
