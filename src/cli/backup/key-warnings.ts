// Finds out whether a backup has the key with which its node signs.

import { existsSync } from 'node:fs'
import type { NodeConnection } from '../../agreements/members/control-socket.ts'
import { readEnvironment } from '../../config/environment.ts'
import { ConfigError } from '../../config/problem.ts'
import type { Environment } from '../../config/variables.ts'
import { getKeyFiles } from '../../core/keys/key-files.ts'
import { isInsideDirectory } from '../../lib/files.ts'
import { toChecksumAddress } from '../../protocol/address.ts'
import { createCommandLogger } from '../runtime.ts'
import { findKeyAddress } from './backup-key.ts'
import { describeMissingKeyFiles } from './missing-parts.ts'

/** With one of these, the node doesn't use the key in its data directory, even if there is one. */
const KEY_VARIABLES = ['GP_PRIVATEKEY', 'GP_KEYFILE', 'GP_REMOTESIGNER'] as const

/**
 * @param nodeKey - what the running node has reported, because cron doesn't see its variables
 * @param options.quiet - omits the note about a key that is kept elsewhere on purpose
 */
export async function describeKeyProblems(
  dataDir: string,
  nodeKey: NodeConnection['key'] | undefined,
  { quiet = false },
): Promise<readonly string[]> {
  const { file } = getKeyFiles(dataDir)
  const missingFiles = describeMissingKeyFiles(dataDir)
  if (!existsSync(file)) {
    // A node may be stopped because it has lost its key.
    const isElsewhere = nodeKey === undefined ? findKeyVariable(tryReadEnvironment()) !== undefined : !nodeKey.isManaged
    return quiet && isElsewhere ? [] : missingFiles
  }
  if (nodeKey === undefined) return [...missingFiles, ...describeKeyVariable(dataDir, quiet)]

  if ((await findKeyAddress(dataDir, createCommandLogger())) === nodeKey.address) return missingFiles
  return [
    `the node signs as ${toChecksumAddress(nodeKey.address)}, but ${file} has another key or is damaged. If the node gets its ` +
      'key from a variable, back up that key yourself, and move this file away. Otherwise, keep your earlier backups',
  ]
}

/** Only its variables can show that a stopped node doesn't use the key in its data directory. */
function describeKeyVariable(dataDir: string, quiet: boolean): readonly string[] {
  const env = tryReadEnvironment()
  if (env === undefined) {
    return ['cannot use the .env in this directory. If it selects another key, that key is not included in the backup']
  }
  const variable = findKeyVariable(env)
  if (variable === undefined || quiet) return []
  if (variable === 'GP_KEYFILE' && isInsideDirectory(env[variable] ?? '', dataDir)) return []
  return [`the key in ${variable} is not included in the backup`]
}

function findKeyVariable(env: Environment | undefined): (typeof KEY_VARIABLES)[number] | undefined {
  return KEY_VARIABLES.find((name) => (env?.[name] ?? '') !== '')
}

/** A service's user can't read the operator's private .env, and that is no reason to go without a backup. */
function tryReadEnvironment(): Environment | undefined {
  try {
    return readEnvironment()
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    return undefined
  }
}
