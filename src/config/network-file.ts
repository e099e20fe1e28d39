import { join } from 'node:path'

/** Returns the path of the file in which a node saves the network that it has joined or created. */
export function getNetworkFilePath(dataDir: string): string {
  return join(dataDir, 'network.json')
}
