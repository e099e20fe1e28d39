// The schema of `node.sqlite`. Every start creates whatever is missing, which writes nothing if the file is complete.

import type { Logger } from '../../lib/logger.ts'
import { NodeDiskError, type SqliteDatabase } from './sqlite.ts'

/**
 * A release refuses a file with a higher version, so raising this keeps operators from going back. A new table or index doesn't need
 * a new version, because earlier releases ignore it.
 */
export const CURRENT_SCHEMA_VERSION = 3

/** A node can't start without these. */
export const ESSENTIAL_SCHEMA = `
-- For each signer, the time from which its signing history is complete
CREATE TABLE IF NOT EXISTS memory (
  signer           TEXT PRIMARY KEY,
  complete_from_ms INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The signing history, with one statement per slot (network, pair, round and proposer)
CREATE TABLE IF NOT EXISTS signed (
  signer      TEXT    NOT NULL,
  network     TEXT    NOT NULL,
  pair        TEXT    NOT NULL,
  proposer    TEXT    NOT NULL,
  round       INTEGER NOT NULL,
  id          TEXT    NOT NULL,
  price       TEXT    NOT NULL,
  observed_at INTEGER NOT NULL,
  source      TEXT    NOT NULL,
  signatures  TEXT    NOT NULL,
  PRIMARY KEY (signer, network, pair, proposer, round)
) STRICT, WITHOUT ROWID;

-- Any peer can request a round's list, which would otherwise read the whole history.
CREATE INDEX IF NOT EXISTS signed_by_round ON signed (round);

-- The newest round that has been deleted from the signing history
CREATE TABLE IF NOT EXISTS low_water (
  signer   TEXT    NOT NULL,
  network  TEXT    NOT NULL,
  pair     TEXT    NOT NULL,
  proposer TEXT    NOT NULL,
  round    INTEGER NOT NULL,
  PRIMARY KEY (signer, network, pair, proposer)
) STRICT, WITHOUT ROWID;

-- The rounds in which a signer has promised to sign nothing more
CREATE TABLE IF NOT EXISTS closed_rounds (
  signer      TEXT    NOT NULL,
  network     TEXT    NOT NULL,
  first_round INTEGER NOT NULL,
  last_round  INTEGER NOT NULL,
  PRIMARY KEY (signer, network, last_round)
) STRICT, WITHOUT ROWID;

-- Rows that have a quorum but aren't in Postgres yet
CREATE TABLE IF NOT EXISTS outbox (
  id             TEXT PRIMARY KEY,
  network        TEXT    NOT NULL,
  pair           TEXT    NOT NULL,
  proposer       TEXT    NOT NULL,
  round          INTEGER NOT NULL,
  price          TEXT    NOT NULL,
  observed_at    INTEGER NOT NULL,
  source         TEXT    NOT NULL,
  signatures     TEXT    NOT NULL,
  last_signed_at INTEGER NOT NULL,
  parked         TEXT
) STRICT, WITHOUT ROWID;

-- Rows that are in Postgres, in case it loses them. They are looked up by time, through the primary key.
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
  PRIMARY KEY (observed_at, network, id)
) STRICT;

-- The addresses of known peers
CREATE TABLE IF NOT EXISTS peers (
  peer_id   TEXT PRIMARY KEY,
  addresses TEXT NOT NULL
) STRICT, WITHOUT ROWID;

-- Each signer's peer id
CREATE TABLE IF NOT EXISTS peer_claims (
  signer  TEXT PRIMARY KEY,
  peer_id TEXT    NOT NULL,
  sent_at INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

-- The quorums that the node has been configured with over time
CREATE TABLE IF NOT EXISTS quorums (
  network TEXT    NOT NULL,
  from_ms INTEGER NOT NULL,
  minimum INTEGER NOT NULL,
  PRIMARY KEY (network, from_ms)
) STRICT, WITHOUT ROWID;

-- The settings with which the node last ran in each network
CREATE TABLE IF NOT EXISTS settings (
  network     TEXT PRIMARY KEY,
  interval_ms INTEGER NOT NULL,
  signers     TEXT    NOT NULL
) STRICT, WITHOUT ROWID;

-- The file's inode, which reveals a copy
CREATE TABLE IF NOT EXISTS place (inode TEXT NOT NULL) STRICT;`

/** What a file of release 4.0 or earlier may be missing, so that a full disk must not block the start. */
const DEFERRABLE_SCHEMA = `
-- The record that a key has signed for each day
CREATE TABLE IF NOT EXISTS signed_days (
  signer   TEXT    NOT NULL,
  network  TEXT    NOT NULL,
  day      INTEGER NOT NULL,
  document TEXT    NOT NULL,
  PRIMARY KEY (signer, network, day)
) STRICT, WITHOUT ROWID;

-- The newest records that have enough signatures
CREATE TABLE IF NOT EXISTS complete_days (
  network  TEXT    NOT NULL,
  day      INTEGER NOT NULL,
  document TEXT    NOT NULL,
  PRIMARY KEY (network, day)
) STRICT, WITHOUT ROWID;

-- The latest value of each price that must move, and since when it has been the same
CREATE TABLE IF NOT EXISTS price_series (
  key      TEXT PRIMARY KEY,
  price    TEXT    NOT NULL,
  since_ms INTEGER NOT NULL,
  count    INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

CREATE INDEX IF NOT EXISTS outbox_by_time ON outbox (observed_at, id, parked);`

/** Adds the rest of the schema. If the disk has no room for it, this only warns, so the node can still write its rows to Postgres. */
export function completeSchema(database: SqliteDatabase, logger: Logger): void {
  try {
    database.exec(DEFERRABLE_SCHEMA)
  } catch (error) {
    // SQLite reports an exceeded quota as an I/O error.
    const mayBeOutOfSpace = error instanceof NodeDiskError && (error.code === 'full' || error.code === 'unusable')
    if (!mayBeOutOfSpace) throw error
    logger.warn(`cannot add a table or an index to node.sqlite until the next start: ${error.message}`)
  }
}
