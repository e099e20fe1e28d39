import { ROW_RETENTION_MS, type PendingRowStore } from '../../core/consensus/pending-rows.ts'
import type { PriceRow } from '../../core/consensus/price-rows.ts'
import type { SigningHistory } from '../../core/consensus/signer.ts'
import type { Attestation, PriceStatement, Round, StatementId } from '../../protocol/statement.ts'
import type { Address } from '../../protocol/address.ts'
import { type Hex, fromHex, toHex } from '../../protocol/hex.ts'
import type { Price } from '../../protocol/price.ts'
import type { SqliteDatabase } from './sqlite.ts'

const COLUMNS = 'network, pair, proposer, round, id, price, observed_at, source, signatures'

/** An attestation in the tables `signed`, `outbox` and `written`. */
interface AttestationRecord extends Omit<PriceStatement, 'price' | 'observedAt'> {
  readonly id: StatementId
  readonly price: string
  readonly observed_at: number
  readonly signatures: string
}

/** The values of {@link COLUMNS}, in their order. */
function toColumnValues({ id, statement, signatures }: Attestation): (string | number)[] {
  const { network, pair, proposer, round, price, observedAt, source } = statement
  const text = JSON.stringify(Array.from(signatures, ([signer, signature]) => [signer, toHex(signature)]))
  return [network, pair, proposer, round, id, price.toString(), observedAt, source, text]
}

function toAttestation(record: AttestationRecord): Attestation {
  const { id, network, pair, round, observed_at: observedAt, source, proposer } = record
  const signatures = JSON.parse(record.signatures) as [Address, Hex][]
  return {
    id,
    statement: { network, pair, price: BigInt(record.price) as Price, round, observedAt, source, proposer },
    signatures: new Map(signatures.map(([signer, signature]) => [signer, fromHex(signature)])),
  }
}

/** Rows already written to Postgres. Created without a new schema version, so release 0.3 can still open the file. */
const CREATE_WRITTEN = `
CREATE TABLE IF NOT EXISTS written (
  network        TEXT    NOT NULL,
  pair           TEXT    NOT NULL,
  proposer       TEXT    NOT NULL,
  round          INTEGER NOT NULL,
  id             TEXT    NOT NULL,
  price          TEXT    NOT NULL,
  observed_at    INTEGER NOT NULL,
  source         TEXT    NOT NULL,
  signatures     TEXT    NOT NULL,
  last_signed_at INTEGER NOT NULL,
  -- An index has all that is needed to compare ids.
  PRIMARY KEY (observed_at, network, id)
) STRICT`

const INSERT_WAITING = `
INSERT INTO outbox (${COLUMNS}, last_signed_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
ON CONFLICT (id) DO UPDATE SET signatures = excluded.signatures, last_signed_at = excluded.last_signed_at`
const INSERT_WRITTEN = `
INSERT INTO written (${COLUMNS}, last_signed_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING`
const DELETE_WRITTEN = `
DELETE FROM written WHERE (observed_at, network, id) = (SELECT observed_at, network, id FROM outbox WHERE id = ?)`
const DELETE_OLDEST = 'DELETE FROM written WHERE observed_at < (SELECT min(observed_at) FROM written) + ?'
const SIZE = `
SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size`

/**
 * Releases up to 0.5 also parked rows that a user's trigger or constraint had rejected. Only their reasons end with the
 * SQLSTATE, so those rows are tried again. If one really is invalid, it is parked again with a reason in today's format.
 */
const IS_WAITING = `(parked IS NULL OR parked GLOB '* (SQLSTATE 2[23]???)')`

/** Beyond this size of the file, the oldest rows are deleted earlier, bytes. */
const MAX_FILE_BYTES = 1_000_000_000
const DELETED_AT_ONCE_MS = 3_600_000

/** The rows of a node, in its SQLite file. */
export function createPendingRowStore(database: SqliteDatabase): PendingRowStore {
  database.exec(CREATE_WRITTEN)
  return {
    /** A row that cannot be read is parked: it must not keep the node from starting. */
    loadWaiting() {
      const rows: PriceRow[] = []
      const park = new Map<StatementId, string>()
      const select = `SELECT * FROM outbox WHERE ${IS_WAITING} ORDER BY observed_at, id`
      for (const record of database.all<RowRecord>(select)) {
        try {
          rows.push(toPriceRow(record))
        } catch (error) {
          park.set(record.id, `it cannot be read: ${String(error)}`)
        }
      }
      if (park.size > 0) this.write({ keep: [], release: [], park })
      return rows
    },

    findLost({ network, fromMs, untilMs }, present, limit) {
      const selectIds = `
      SELECT observed_at, id FROM written WHERE observed_at >= ? AND observed_at < ? AND network = ? ORDER BY observed_at, id`
      const select = 'SELECT * FROM written WHERE observed_at = ? AND network = ? AND id = ?'
      return database
        .all<{ observed_at: number; id: StatementId }>(selectIds, fromMs, untilMs, network)
        .filter(({ id }) => !present.has(id))
        .slice(0, limit)
        .flatMap((each) => {
          try {
            return database.all<RowRecord>(select, each.observed_at, network, each.id).map(toPriceRow)
          } catch {
            // It is damaged. Other nodes have it, too.
            return []
          }
        })
    },

    countParked: () => Number(database.getValue(`SELECT count(*) FROM outbox WHERE NOT ${IS_WAITING}`)),

    write({ keep, release, park }) {
      database.transaction(() => {
        for (const { attestation, lastSignedAtMs } of keep) {
          database.run(INSERT_WAITING, ...toColumnValues(attestation), Math.floor(lastSignedAtMs))
        }
        for (const { attestation, lastSignedAtMs } of release) {
          database.run(INSERT_WRITTEN, ...toColumnValues(attestation), Math.floor(lastSignedAtMs))
          database.run('DELETE FROM outbox WHERE id = ?', attestation.id)
        }
        for (const [id, reason] of park) {
          database.run('UPDATE outbox SET parked = ? WHERE id = ?', reason, id)
          database.run(DELETE_WRITTEN, id)
        }
        database.run(
          'DELETE FROM written WHERE observed_at < (SELECT max(observed_at) FROM written) - ?',
          ROW_RETENTION_MS,
        )
        if (Number(database.getValue(SIZE)) >= MAX_FILE_BYTES) database.run(DELETE_OLDEST, DELETED_AT_ONCE_MS)
      })
    },
  }
}

interface RowRecord extends AttestationRecord {
  readonly last_signed_at: number
}

function toPriceRow(record: RowRecord): PriceRow {
  return { attestation: toAttestation(record), lastSignedAtMs: record.last_signed_at }
}

/** What one signer has signed, in the SQLite file of its node. @param signer - one that the table `memory` has */
export function createSigningHistory(database: SqliteDatabase, signer: Address): SigningHistory {
  return {
    completeFromMs: database.getValue('SELECT complete_from_ms FROM memory WHERE signer = ?', signer) as number,

    findSignedInSlot({ network, pair, proposer, round }) {
      const select =
        'SELECT id FROM signed WHERE signer = ? AND network = ? AND pair = ? AND proposer = ? AND round = ?'
      return database.getValue(select, signer, network, pair, proposer, round) as StatementId | undefined
    },

    getLowWaterMark({ network, pair, proposer }) {
      const select = 'SELECT round FROM low_water WHERE signer = ? AND network = ? AND pair = ? AND proposer = ?'
      return (database.getValue(select, signer, network, pair, proposer) ?? -1) as Round
    },

    record(attestations) {
      const insert = `
      INSERT INTO signed (signer, ${COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
      ON CONFLICT DO UPDATE SET signatures = excluded.signatures WHERE signed.id = excluded.id`
      database.transaction(() => {
        for (const attestation of attestations) {
          const changes = database.run(insert, signer, ...toColumnValues(attestation))
          if (changes === 0) throw new Error(`another statement of the slot of ${attestation.id} is signed already`)
        }
      })
    },

    loadSince(network, round) {
      const select = 'SELECT * FROM signed WHERE signer = ? AND network = ? AND round >= ?'
      return database.all<AttestationRecord>(select, signer, network, round).map(toAttestation)
    },

    forgetBefore(network, round) {
      const raiseMarks = `
      INSERT INTO low_water (signer, network, pair, proposer, round)
      SELECT signer, network, pair, proposer, max(round) FROM signed WHERE signer = ? AND network = ? AND round < ?
      GROUP BY signer, network, pair, proposer
      ON CONFLICT DO UPDATE SET round = max(low_water.round, excluded.round)`
      database.transaction(() => {
        database.run(raiseMarks, signer, network, round)
        database.run('DELETE FROM signed WHERE signer = ? AND network = ? AND round < ?', signer, network, round)
      })
    },
  }
}
