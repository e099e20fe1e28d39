// Restores network.json from a backup. The versions in the database are not enough, because they may not descend from
// today's list of signers.

import { copyFile, readdir } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { getNetworkFilePath } from '../../config/network-file.ts'
import type { Secp256k1 } from '../../protocol/signature.ts'
import { type LocalDecisions, NO_DECISIONS, withoutApprovals } from './local-decisions.ts'
import { type SavedNetwork, isStaticallyConfigured, readNetwork, writeNetwork } from './saved-network.ts'

/**
 * Restores the network.json of each stopped node in a Compose cluster, unless the node still has one.
 *
 * @param backupDirectory - contains a folder for each signer, with the same name as that signer's data directory
 * @throws {ConfigError} if a file is corrupt. All files of the backup are checked before any is restored.
 */
export async function restoreNetworks(
  curve: Secp256k1,
  backupDirectory: string,
  dataDirs: readonly string[],
): Promise<void> {
  const backups = new Map<string, SavedNetwork>()
  for (const name of await readdir(backupDirectory)) {
    const saved = await readNetwork(curve, join(backupDirectory, name))
    if (saved !== undefined) backups.set(name, saved)
  }
  const [newest] = [...backups.values()].toSorted((a, b) => b.chain.length - a.chain.length)
  if (newest === undefined) return

  // A node without a file in the backup, such as the bootstrap node, must not take over another node's decisions.
  const versionsOnly = mapDecisions({ ...newest, name: '' }, () => NO_DECISIONS)
  for (const dataDir of dataDirs) {
    const backup = backups.get(basename(dataDir))
    const restored = backup === undefined ? versionsOnly : withdrawApprovals(backup)

    const surviving = await readNetwork(curve, dataDir)
    if (surviving !== undefined) {
      if (!isMissingAllVersions(surviving, restored)) continue
      const file = getNetworkFilePath(dataDir)
      await copyFile(file, `${file}.replaced`)
    }
    await writeNetwork(dataDir, restored)
  }
}

/** The operator may have withdrawn an approval since the backup. What the node has promised or signed still binds it. */
export function withdrawApprovals(backup: SavedNetwork): SavedNetwork {
  return mapDecisions(backup, withoutApprovals)
}

/** A surviving file is newer than the backup, except if the node has fallen back to its variables since then. */
function isMissingAllVersions(surviving: SavedNetwork, backup: SavedNetwork): boolean {
  return surviving.network === backup.network && isStaticallyConfigured(surviving) && backup.chain.length > 0
}

function mapDecisions(saved: SavedNetwork, transform: (decisions: LocalDecisions) => LocalDecisions): SavedNetwork {
  const inactive = (saved.inactive ?? []).map((other) => mapDecisions(other, transform))
  return { ...saved, decisions: transform(saved.decisions), inactive }
}
