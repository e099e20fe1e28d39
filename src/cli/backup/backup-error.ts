import { CodedError } from '../../lib/errors.ts'

export const USE_ANOTHER_BACKUP = 'use another copy or an earlier backup'

export type BackupErrorCode =
  /** The directory or the tar contains none of a node's files. */
  | 'not-a-node'
  /** The directory or the tar belongs to a local cluster, whose nodes share one database. */
  | 'cluster'
  /** The backup would be written to a terminal, to a device, after other output or into the data directory. */
  | 'bad-destination'
  /** The embedded Postgres is neither reachable nor cleanly stopped. */
  | 'postgres-unavailable'
  /** A part of the data directory can't be saved as it is. */
  | 'cannot-copy'
  /** The data directory already has a node's files. */
  | 'not-empty'
  /** The node or its Postgres is running, so its files can't be replaced. */
  | 'running'
  /** The backup doesn't have the part that is to be replaced. */
  | 'missing-part'
  /** The node lists the backup's key only as a former signer. */
  | 'retired-key'
  | 'not-a-tar'
  | 'cut-off'
  | 'corrupt'

/** Thrown if a backup can't be made or restored. */
export class BackupError extends CodedError<BackupErrorCode> {
  override readonly name = 'BackupError'
}
