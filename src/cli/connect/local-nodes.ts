/** Finds the nodes that run on this machine, so that commands work without `--url` or `--database`. */

import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { type NodeConnection, createControlClient } from '../../agreements/members/control-socket.ts'
import { connectionFile } from '../../db/connection/connection-file.ts'
import { DATA_FILES } from '../../lib/data-files.ts'
import { getErrorCode } from '../../lib/errors.ts'
import { UrlFile } from '../../lib/url-file.ts'
import { DEFAULT_CLUSTER_DIR } from '../cluster/cluster-plan.ts'
import type { DataDirFlags } from '../options/flags.ts'
import { parseNodeUrl } from '../options/parsers.ts'
import { readVariables } from '../runtime.ts'

/** A running node writes the URL of its HTTP API to this file in its data directory. */
export const httpAddressFile = new UrlFile(DATA_FILES.httpUrl.name, parseNodeUrl)

/** A running node. Its `databaseUrl` is undefined until the node has started its embedded Postgres. */
export interface LocalNode extends NodeConnection {
  readonly directory: string
}

interface RunningNodes {
  readonly nodes: readonly LocalNode[]
  /** Set if the current user is not allowed to open the control socket of some node. */
  readonly permissionError: Error | undefined
}

/** Returns the directories to search for nodes: `--data-dir` if it is set, or else GP_DATADIR and the default cluster directory. */
export function getSearchDirectories({ dataDir }: DataDirFlags): readonly string[] {
  if (dataDir !== undefined) return [dataDir]
  return [readVariables('dataDir').dataDir, DEFAULT_CLUSTER_DIR]
}

/** Returns the HTTP URLs that nodes have saved in `directories` or their direct subdirectories, newest first. */
export async function findHttpAddresses(directories: readonly string[]): Promise<readonly string[]> {
  const files = await httpAddressFile.find(await includeSubdirectories(directories))
  return [...new Set(files.map(({ url }) => url))]
}

/** Finds the running nodes whose data directory is one of `directories` or a direct subdirectory. */
export async function findRunningNodes(directories: readonly string[]): Promise<RunningNodes> {
  let permissionError: Error | undefined

  async function findNodeIn(directory: string): Promise<LocalNode | undefined> {
    try {
      return await queryLocalNode(directory)
    } catch (error) {
      // Only permission errors are worth reporting. Any other error means that no node is running there.
      if (isPermissionError(error)) permissionError ??= error
      return undefined
    }
  }

  const candidates = await includeSubdirectories(directories)
  const results = await Promise.all(candidates.map(findNodeIn))
  return { nodes: results.filter((node) => node !== undefined), permissionError }
}

/**
 * Returns the data directory for a read-only command. If the default directory doesn't exist, this falls back to the directory
 * of a running node in the local cluster.
 */
export async function findDataDirectory({ dataDir }: DataDirFlags): Promise<string> {
  if (dataDir !== undefined) return dataDir

  const configured = readVariables('dataDir').dataDir
  if (existsSync(configured)) return configured

  const { nodes } = await findRunningNodes([DEFAULT_CLUSTER_DIR])
  return nodes[0]?.directory ?? configured
}

async function queryLocalNode(directory: string): Promise<LocalNode> {
  const connection = await createControlClient(directory).connection()
  return { ...connection, directory, databaseUrl: connection.databaseUrl ?? (await findSavedDatabaseUrl(directory)) }
}

async function findSavedDatabaseUrl(directory: string): Promise<string | undefined> {
  const [connection] = await connectionFile.find([directory])
  return connection?.url
}

function isPermissionError(error: unknown): error is Error {
  return error instanceof Error && ['EACCES', 'EPERM'].includes(getErrorCode(error.cause))
}

/** Returns the directories and their direct entries, because a cluster keeps the data of each node in a subdirectory. */
async function includeSubdirectories(directories: readonly string[]): Promise<readonly string[]> {
  const listings = directories.map(async (directory) => {
    const names = await readdir(directory).catch(() => [])
    return names.map((name) => join(directory, name))
  })
  return [...directories, ...(await Promise.all(listings)).flat()]
}
