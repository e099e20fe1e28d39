// Recognizes the data directory of a single node, and refuses any other.

import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { DATA_FILES, getDataPath } from '../../lib/data-files.ts'
import { BackupError } from './backup-error.ts'

/** The subdirectories of a cluster's nodes. A single node's default directory, `node`, can be right next to them. */
const CLUSTER_NODE_NAME = /^(?:node\d+|bootstrap)$/

/** Lists the entries of a directory which show that a node has used it. */
export function findNodeFiles(directory: string): readonly string[] {
  const names = Object.values(DATA_FILES)
    .filter(({ marksNode }) => marksNode)
    .map(({ name }) => name)
  return names.filter((name) => existsSync(join(directory, name)))
}

/** Whether the node has used the database in GP_DATABASEURL. */
export function usesExternalDatabase(dataDir: string): boolean {
  return existsSync(getDataPath(dataDir, 'externalDatabase'))
}

/** Whether `gossip-price cluster` has used this directory. */
export function isClusterDirectory(directory: string): boolean {
  return existsSync(getDataPath(directory, 'clusterLock'))
}

/** Whether this is the directory of a cluster, or of one of its nodes. */
function belongsToCluster(dataDir: string): boolean {
  const isClusterNode = CLUSTER_NODE_NAME.test(basename(dataDir)) && isClusterDirectory(dirname(dataDir))
  return isClusterNode || isClusterDirectory(dataDir)
}

/**
 * @param lastAdvice - ends the error about a directory that has no node's files
 * @throws {BackupError} unless this is the data directory of one node
 */
export function requireNodeDirectory(
  dataDir: string,
  lastAdvice = 'For a cluster, see docs/database-backups.md',
): void {
  if (belongsToCluster(dataDir)) {
    const advice = 'see "Dump the database" and "Restore a dump" in docs/database-backups.md'
    throw new BackupError('cluster', `${dataDir} belongs to a cluster, whose nodes share a database: ${advice}`)
  }
  if (findNodeFiles(dataDir).length > 0) return
  throw new BackupError(
    'not-a-node',
    `found none of a node's files in ${dataDir}: specify its data directory with --data-dir, and run this command as ` +
      `the node's user. ${lastAdvice}`,
  )
}
