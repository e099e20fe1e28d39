import { existsSync, mkdirSync, renameSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { PendingRowStore } from '../../core/consensus/pending-rows.ts'
import type { SigningHistory } from '../../core/consensus/signer.ts'
import { MAX_CLOCK_SKEW_MS } from '../../core/consensus/timing.ts'
import type { DaySigningHistory } from '../../days/day-ledger.ts'
import type { SavedDays } from '../../days/durable-day-table.ts'
import type { Clock } from '../../lib/clock.ts'
import type { Components } from '../../lib/components.ts'
import type { SavedPeers } from '../../p2p/known-peers.ts'
import type { Address } from '../../protocol/address.ts'
import { createPendingRowStore, createSigningHistory } from './sqlite-attestations.ts'
import { QuorumHistoryStore } from './sqlite-quorums.ts'
import { createCompleteDayStore, createSignedDayStore } from './sqlite-signed-days.ts'
import {
  NodeDiskError,
  SqliteDatabase,
  createCorruptError,
  toNodeDiskError,
  createInUseError,
  lockFile,
} from './sqlite.ts'

const FILE = 'node.sqlite'

type DiskComponents = Pick<Components, 'clock' | 'logger'>

/**
 * A node's own disk: what it has signed, its rows and signed days of two weeks, which peers it knows, and what made a quorum.
 * One SQLite file in its data directory, in WAL mode with synchronous=FULL, so that what was written outlives a power cut;
 * locked, so that two processes cannot sign with one history. A file that is damaged, or of something else, is moved
 * aside with an error, and an empty one takes its place: a signer whose history is missing waits for a full round.
 */
export class NodeDisk {
  readonly file: string
  readonly #database: SqliteDatabase
  readonly #clock: Clock
  readonly pendingRows: PendingRowStore
  readonly peers: SavedPeers
  readonly quorums: QuorumHistoryStore

  /** @throws {NodeDiskError} */
  constructor(components: DiskComponents, { directory }: { readonly directory: string }) {
    this.#clock = components.clock
    this.file = join(directory, FILE)
    this.#database = openOrReplace(components, this.file)
    if (resetHistoryIfCopied(this.#database, this.file)) {
      components.logger.warn(
        `${this.file} was copied from elsewhere, where its key may have signed since: never start the node there again`,
      )
    }
    this.pendingRows = createPendingRowStore(this.#database)
    this.peers = createPeerStore(this.#database)
    this.quorums = new QuorumHistoryStore(this.#database)
  }

  /**
   * What a signer has signed; `isNew`: its key was made in this very start. Until something is recorded, each start begins a
   * history anew: between two starts, the key may have signed on another disk.
   */
  openSigningHistory(signer: Address, { isNew }: { readonly isNew: boolean }): SigningHistory {
    const completeFromMs = isNew ? 0 : Math.ceil(this.#clock.now().wallMs) + MAX_CLOCK_SKEW_MS
    const insert = `
      INSERT INTO memory (signer, complete_from_ms) VALUES (?, ?)
      ON CONFLICT (signer) DO UPDATE SET complete_from_ms = excluded.complete_from_ms
      WHERE complete_from_ms > 0
        AND NOT EXISTS (SELECT 1 FROM signed WHERE signed.signer = excluded.signer)
        AND NOT EXISTS (SELECT 1 FROM low_water WHERE low_water.signer = excluded.signer)`
    this.#database.write(insert, signer, completeFromMs)
    return createSigningHistory(this.#database, signer)
  }

  openCompleteDays(network: string): SavedDays {
    return createCompleteDayStore(this.#database, network)
  }

  openSignedDays(key: { readonly signer: Address; readonly network: string }): DaySigningHistory {
    return createSignedDayStore(this.#database, key)
  }

  /**
   * Writes what is there already: a few kilobytes go to the disk.
   *
   * @throws when the disk does not take them
   */
  checkWritable(): void {
    // SQLite does not leave this out though nothing changes.
    this.#database.exec(`PRAGMA user_version = ${SCHEMA_VERSIONS.length}`)
  }

  close(): void {
    if (this.#database.isOpen) this.#database.close()
  }
}

function createPeerStore(database: SqliteDatabase): SavedPeers {
  return {
    load: () =>
      database
        .all<{ peer_id: string; addresses: string }>('SELECT peer_id, addresses FROM peers')
        .map((row) => ({ peerId: row.peer_id, addresses: JSON.parse(row.addresses) as string[] })),
    save: ({ peerId, addresses }) =>
      database.write('REPLACE INTO peers (peer_id, addresses) VALUES (?, ?)', peerId, JSON.stringify(addresses)),
    delete: (peerId) => database.write('DELETE FROM peers WHERE peer_id = ?', peerId),
  }
}

/**
 * Two nodes with copies of one history would sign the same rounds. A copy has another inode, so its history begins anew.
 *
 * @returns whether it does
 */
function resetHistoryIfCopied(database: SqliteDatabase, file: string): boolean {
  const inode = String(statSync(file, { bigint: true }).ino)
  // Beside the versions of the schema, so that earlier programs can open the file.
  database.exec('CREATE TABLE IF NOT EXISTS place (inode TEXT NOT NULL) STRICT')
  const known = database.getValue('SELECT inode FROM place')
  if (known === inode) return false
  return database.transaction(() => {
    database.exec('DELETE FROM place')
    database.run('INSERT INTO place VALUES (?)', inode)
    if (known === undefined) return false
    // A key that has signed nothing can be made in one place and used in another.
    const signers = database.run('UPDATE memory SET complete_from_ms = 1 WHERE signer IN (SELECT signer FROM signed)')
    database.exec('DELETE FROM signed; DELETE FROM low_water')
    return signers > 0
  })
}

/** "GPnd" in SQLite's application_id field: tells our file from anybody else's. */
const APPLICATION_ID = 0x47506e64

/** What each version adds to the one before; the first stands on nothing. What was released is never changed. */
const SCHEMA_VERSIONS: readonly string[] = [
  `
  CREATE TABLE memory (
    signer           TEXT PRIMARY KEY,
    complete_from_ms INTEGER NOT NULL
  ) STRICT, WITHOUT ROWID;

  CREATE TABLE signed (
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

  CREATE TABLE low_water (
    signer   TEXT    NOT NULL,
    network  TEXT    NOT NULL,
    pair     TEXT    NOT NULL,
    proposer TEXT    NOT NULL,
    round    INTEGER NOT NULL,
    PRIMARY KEY (signer, network, pair, proposer)
  ) STRICT, WITHOUT ROWID;

  CREATE TABLE peers (
    peer_id   TEXT PRIMARY KEY,
    addresses TEXT NOT NULL
  ) STRICT, WITHOUT ROWID;
  `,
  `
  CREATE TABLE outbox (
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
  `,
  `
  CREATE TABLE quorums (
    network TEXT    NOT NULL,
    from_ms INTEGER NOT NULL,
    minimum INTEGER NOT NULL,
    PRIMARY KEY (network, from_ms)
  ) STRICT, WITHOUT ROWID;
  `,
]

/** Brings a database to the newest version, with all that it holds. @throws {NodeDiskError} and changes nothing then */
function prepareSchema(database: SqliteDatabase, file: string): void {
  const isEmpty = database.getValue('SELECT count(*) FROM sqlite_schema') === 0
  const version = isEmpty ? 0 : Number(database.getValue('PRAGMA user_version'))
  if (!isEmpty) {
    if (database.getValue('PRAGMA application_id') !== APPLICATION_ID) {
      throw new NodeDiskError('foreign', `${file} is a database of something else`)
    }
    if (database.getValue('PRAGMA quick_check(1)') !== 'ok') throw createCorruptError(file)
    if (version > SCHEMA_VERSIONS.length) {
      throw new NodeDiskError('newer', `${file} was written by a newer gossip-price: use that version or newer`)
    }
  }
  for (const step of SCHEMA_VERSIONS.slice(version)) database.exec(step)
  if (version < SCHEMA_VERSIONS.length) {
    database.exec(`PRAGMA application_id = ${APPLICATION_ID}; PRAGMA user_version = ${SCHEMA_VERSIONS.length};`)
  }
}

/** @throws {NodeDiskError} */
function open(file: string): SqliteDatabase {
  let database: SqliteDatabase | undefined
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
    // SQLite would silently remove such a journal: the database that it belongs to is gone.
    if (getFileSize(file) === 0 && getFileSize(`${file}-wal`) > 0) throw createCorruptError(file)
    database = new SqliteDatabase(file)
    database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA synchronous = FULL;')
    // The lock is deferred to the first transaction, so this takes it and tells at once who else holds it.
    database.exec('BEGIN EXCLUSIVE')
    prepareSchema(database, file)
    database.exec('COMMIT')
    // The journal mode stays in the file: only now is it known to be ours to change.
    database.exec('PRAGMA journal_mode = WAL')
    return database
  } catch (error) {
    if (database?.isOpen === true) database.close()
    throw toNodeDiskError(error, file)
  }
}

function getFileSize(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0
}

/** Opens the file, or a new one in its place when it cannot be used. @throws {NodeDiskError} */
function openOrReplace({ clock, logger }: DiskComponents, file: string): SqliteDatabase {
  try {
    return open(file)
  } catch (error) {
    if (!isReplaceable(error)) throw error
  }
  // Two that start at the same moment could each move aside what the other has just made.
  const release = lockFile(`${file}.lock`)
  if (release === undefined) throw createInUseError(file)
  try {
    return open(file)
  } catch (error) {
    if (!isReplaceable(error)) throw error
    const aside = moveAside(file, error.code === 'foreign' ? 'foreign' : 'damaged', clock.now().wallMs)
    logger.error(
      `${error.message}. It was moved to ${aside}, and the node goes on with a new one: its key waits for a full round before it signs, and rows that waited in the old one are lost here unless another node has them. Never put it, or an older copy, back`,
      { file: aside, error },
    )
    return open(file)
  } finally {
    release()
  }
}

function isReplaceable(error: unknown): error is NodeDiskError {
  return error instanceof NodeDiskError && (error.code === 'corrupt' || error.code === 'foreign')
}

/** What SQLite keeps beside a database. The database goes first: an older journal must never meet a newer one. */
const FILE_SUFFIXES = ['', '-wal', '-journal', '-shm']

/**
 * Renames a database to `file.reason-20250101T120000Z`, with all that SQLite keeps beside it. Nothing is overwritten.
 *
 * @returns the new name
 */
function moveAside(file: string, reason: string, wallMs: number): string {
  const time = new Date(wallMs).toISOString().replaceAll(/[-:]|\.\d+/g, '')
  const name = `${file}.${reason}-${time}`
  let free = name
  for (let copy = 2; FILE_SUFFIXES.some((part) => existsSync(`${free}${part}`)); copy++) free = `${name}-${copy}`
  for (const part of FILE_SUFFIXES) if (existsSync(`${file}${part}`)) renameSync(`${file}${part}`, `${free}${part}`)
  return free
}
