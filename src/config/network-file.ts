import { getDataPath } from '../lib/data-files.ts'

/** Returns the path of the file in which a node saves the network that it has joined or created. */
export function getNetworkFilePath(dataDir: string): string {
  return getDataPath(dataDir, 'network')
}
