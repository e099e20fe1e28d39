import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { connectionFile } from '../../db/connection/connection-file.ts'
import { getErrorCode } from '../../lib/errors.ts'
import { UrlFile } from '../../lib/url-file.ts'
import { type NodeConnection, createControlClient } from '../../members/control-socket.ts'
import { DEFAULT_CLUSTER_DIR } from '../../cluster/cluster-plan.ts'
import { type DataDirFlags, parseNodeUrl } from '../options/flags.ts'
import { readSettings } from '../runtime.ts'

/** Names the HTTP API of a running node. */
export const httpAddressFile = new UrlFile('http.json', parseNodeUrl)

/** Where commands look for nodes: in `--data-dir`, else in the data directories of a single node and of a cluster. */
export function getSearchDirectories({ dataDir }: DataDirFlags): readonly string[] {
  return dataDir === undefined ? [readSettings('dataDir').dataDir, DEFAULT_CLUSTER_DIR] : [dataDir]
}

/** HTTP addresses of nodes with data in `directories` or directly below them, the newest first. */
export async function findHttpAddresses(directories: readonly string[]): Promise<readonly string[]> {
  const found = await httpAddressFile.find(await withSubdirectories(directories))
  return [...new Set(found.map(({ url }) => url))]
}

/** A running node. Its `databaseUrl` is undefined until the node has started its embedded Postgres. */
export interface LocalNode extends NodeConnection {
  readonly directory: string
}

interface RunningNodes {
  readonly nodes: readonly LocalNode[]
  /** Why one does not answer this user. */
  readonly permissionError: Error | undefined
}

/** The nodes that run on data in `directories` or directly below them. */
export async function findRunningNodes(directories: readonly string[]): Promise<RunningNodes> {
  let denied: Error | undefined
  const answers = (await withSubdirectories(directories)).map(async (directory) => {
    try {
      const { network, isOpen = false, databaseUrl } = await createControlClient(directory).connection()
      return {
        directory,
        network,
        isOpen,
        databaseUrl: databaseUrl ?? (await connectionFile.find([directory]))[0]?.url,
      }
    } catch (error) {
      if (/^(?:EACCES|EPERM)$/.test(getErrorCode((error as Error).cause))) denied ??= error as Error
      return []
    }
  })
  return { nodes: (await Promise.all(answers)).flat(), permissionError: denied }
}

/** The data directory for commands that only read: the configured one, or if there is none, that of a node of the cluster. */
export async function findDataDirectory({ dataDir }: DataDirFlags): Promise<string> {
  const own = dataDir ?? readSettings('dataDir').dataDir
  if (dataDir !== undefined || existsSync(own)) return own
  return (await findRunningNodes([DEFAULT_CLUSTER_DIR])).nodes[0]?.directory ?? own
}

async function withSubdirectories(directories: readonly string[]): Promise<readonly string[]> {
  const below = directories.map(async (directory) => {
    const names = await readdir(directory).catch(() => [])
    return names.map((name) => join(directory, name))
  })
  return [...directories, ...(await Promise.all(below)).flat()]
}
