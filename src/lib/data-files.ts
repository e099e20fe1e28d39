// The files of a data directory, and what `backup` and `restore` do with each. All other code takes their names from here.
// A file that isn't listed counts as the operator's: it is saved, and only replaced if the backup has it.

import { join } from 'node:path'

export interface DataFile {
  /** The name of a file or a folder directly in the data directory. */
  readonly name: string
  /**
   * - `saved`: a backup includes it.
   * - `left-out`: it is neither saved nor restored.
   * - `never-restored`: the same, and also for any name that starts with this one, in any folder.
   */
  readonly backup: 'saved' | 'left-out' | 'never-restored'
  /**
   * Which `restore --replace` moves it away, even if the backup has no replacement.
   *
   * - `key`, `database`: that part, and `all`.
   * - `state`: only `all`. Use this for anything that describes the node's past.
   * - `none`: it stays, unless `all` finds a replacement in the backup.
   */
  readonly part: 'key' | 'database' | 'state' | 'none'
  /** Whether it shows that a node has used the directory. A new volume or home directory isn't empty either. */
  readonly marksNode: boolean
  /**
   * Whether `restore --replace` warns if the backup has no replacement. Without such a file, the node could not open its
   * key, or would start with a new key, an empty database or its former settings.
   */
  readonly isEssential: boolean
}

/** For a file that describes a running process, or is created again at startup. */
const TEMPORARY = { backup: 'left-out', part: 'none', marksNode: false, isEssential: false } as const
/** For a file that is worth keeping, and does no harm beside a restored node. */
const INDEPENDENT = { backup: 'saved', part: 'none', marksNode: false, isEssential: false } as const
/** An old copy of the signing history is missing what the node has signed since then, so the node could sign twice. */
const SIGNING_HISTORY = { backup: 'never-restored', part: 'state', isEssential: false } as const

export const DATA_FILES = {
  signingKey: { name: 'signing-key.json', backup: 'saved', part: 'key', marksNode: true, isEssential: true },
  keyPassword: { name: 'signing-key.password', backup: 'saved', part: 'key', marksNode: true, isEssential: true },
  peerKey: { name: 'peer-key', backup: 'saved', part: 'state', marksNode: true, isEssential: false },
  network: { name: 'network.json', backup: 'saved', part: 'state', marksNode: true, isEssential: true },
  sqlite: { name: 'node.sqlite', ...SIGNING_HISTORY, marksNode: true },
  sqliteLog: { name: 'node.sqlite-wal', ...SIGNING_HISTORY, marksNode: true },
  sqliteIndex: { name: 'node.sqlite-shm', ...SIGNING_HISTORY, marksNode: false },
  externalDatabase: { name: 'external-database', backup: 'saved', part: 'state', marksNode: false, isEssential: false },
  storedDays: { name: 'stored-days', backup: 'saved', part: 'state', marksNode: false, isEssential: false },
  pastVariables: { name: 'past-variables', backup: 'saved', part: 'state', marksNode: false, isEssential: false },
  postgres: { name: 'postgres', backup: 'saved', part: 'database', marksNode: true, isEssential: true },

  signers: { name: 'signers.txt', ...INDEPENDENT },
  evidence: { name: 'evidence', ...INDEPENDENT },

  nodeLock: { name: 'node.lock', ...TEMPORARY },
  nodeLockJournal: { name: 'node.lock-journal', ...TEMPORARY },
  sqliteLock: { name: 'node.sqlite.lock', ...TEMPORARY },
  controlSocket: { name: 'control.sock', ...TEMPORARY },
  databaseUrl: { name: 'connection.json', ...TEMPORARY },
  httpUrl: { name: 'http.json', ...TEMPORARY },
  /** Where `restore` unpacks a backup. */
  restoreDraft: { name: '.restoring', ...TEMPORARY },

  // Only a cluster has these. Both commands refuse a directory that has its lock.
  clusterLock: { name: 'cluster.lock', ...INDEPENDENT },
  clusterLog: { name: 'cluster.log', ...INDEPENDENT },
} as const satisfies Record<string, DataFile>

/** The entries of the folder `postgres`, which `restore --replace` always moves as a whole. */
export const POSTGRES_FILES = {
  data: { name: 'data', backup: 'saved' },
  password: { name: 'password', backup: 'saved' },
  rows: { name: 'rows', backup: 'saved' },
  log: { name: 'postgres.log', backup: 'left-out' },
  lease: { name: 'users.pipe', backup: 'left-out' },
  lock: { name: 'start.lock', backup: 'left-out' },
  lockJournal: { name: 'start.lock-journal', backup: 'left-out' },
  programs: { name: 'programs', backup: 'left-out' },
} as const satisfies Record<string, { readonly name: string; readonly backup: 'saved' | 'left-out' }>

/** `restore --replace` and the manual move old keys and databases into folders with this prefix. Backups leave them out. */
export const REPLACED_FOLDER_PREFIX = 'replaced-'

export type DataFileId = keyof typeof DATA_FILES

export function getDataPath(dataDir: string, file: DataFileId): string {
  return join(dataDir, DATA_FILES[file].name)
}
