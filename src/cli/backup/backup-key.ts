// Compares the key in a backup with what the node that it is about to replace knows today.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { readNetwork } from '../../agreements/members/saved-network.ts'
import { getNetworkFilePath } from '../../config/network-file.ts'
import { getKeyFiles, readKeyFiles } from '../../core/keys/key-files.ts'
import { parseKeystoreAddress } from '../../core/keys/keystore.ts'
import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import { isBug } from '../../lib/errors.ts'
import { readTextFile } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { readSignerList } from '../../node/settings/signer-list.ts'
import { type Address, toChecksumAddress } from '../../protocol/address.ts'
import { BackupError } from './backup-error.ts'
import type { RestoreTarget } from './restore-draft.ts'

/** What a file says about a key. `unknown` means that the file is unreadable, at least in part. */
type KeyStatus = 'retired' | 'not-retired' | 'unknown'

/** Warns if the backup is another node's, or is older than the node's key. A lost key is no reason for a warning. */
export async function compareKeys({ dataDir, logger, warn }: RestoreTarget, draft: string): Promise<void> {
  const backupKey = await findKeyAddress(draft, logger)
  const nodeKey = await findKeyAddress(dataDir, logger)
  if (backupKey === undefined || nodeKey === undefined || backupKey === nodeKey) return
  warn(
    `the backup's key ${toChecksumAddress(backupKey)} differs from the key ${toChecksumAddress(nodeKey)} that was in ` +
      `${dataDir}. Unless this node has had both keys, the backup is another node's: check that before you start it`,
  )
}

/** @throws {BackupError} if the node lists the backup's key only as a former signer */
export async function requireKeyNotRetired({ dataDir, logger, warn }: RestoreTarget, draft: string): Promise<void> {
  if (!existsSync(getKeyFiles(draft).file)) return
  const address = await findKeyAddress(draft, logger)
  if (address === undefined) {
    warn("cannot read the backup's key to check whether it has been retired: check it with gossip-price keys show")
    return
  }

  const key = `the backup's key ${toChecksumAddress(address)}`
  const signersFile = join(dataDir, 'signers.txt')
  const statuses = new Map([
    [signersFile, findStatusInList(signersFile, address)],
    [getNetworkFilePath(dataDir), await findStatusInNetwork(dataDir, address)],
  ])
  for (const [file, status] of statuses) {
    if (status === 'unknown') {
      warn(`cannot read ${file} to check whether ${key} has been retired: if it has, don't start the node with it`)
    }
    if (status !== 'retired') continue
    throw new BackupError(
      'retired-key',
      `${file} lists ${key} only as a former signer, and that key may have leaked: use --replace database instead. ` +
        'If the current key is lost, create a new one: see "Replace a lost key" in docs/signing-keys.md',
    )
  }
}

/** Returns undefined if the key is missing or unreadable. */
async function findKeyAddress(directory: string, logger: Logger): Promise<Address | undefined> {
  const files = getKeyFiles(directory)
  try {
    // The stated address needs no password, and a node refuses a keystore in which it is wrong.
    return parseKeystoreAddress(readTextFile(files.file)) ?? (await readKeyFiles(files, logger))?.address
  } catch (error) {
    if (isBug(error)) throw error
    return undefined
  }
}

function findStatusInList(file: string, address: Address): KeyStatus {
  if (!existsSync(file)) return 'not-retired'
  try {
    let hasInvalidEntry = false
    const entries = readSignerList(file, () => (hasInvalidEntry = true)).map(({ entry }) => entry)
    const terms = entries.filter((entry) => entry.address === address)
    if (terms.length > 0 && terms.every(({ toRound }) => toRound !== undefined)) return 'retired'
    return hasInvalidEntry || entries.length === 0 ? 'unknown' : 'not-retired'
  } catch (error) {
    if (isBug(error)) throw error
    return 'unknown'
  }
}

async function findStatusInNetwork(dataDir: string, address: Address): Promise<KeyStatus> {
  try {
    const network = await readNetwork(getSecp256k1().curve, dataDir)
    if (network === undefined) return 'not-retired'
    const { root, chain } = network
    const configured = root.kind === 'configured' ? [root.version] : []
    const versions = [...configured, ...chain.map(({ version }) => version)]
    const wasMember = versions.some(({ members }) => members.some(({ signer }) => signer === address))
    // A `toRound` of 0 means that the membership has not ended.
    const isMember = versions.at(-1)?.members.some(({ signer, toRound }) => signer === address && toRound === 0)
    return wasMember && isMember !== true ? 'retired' : 'not-retired'
  } catch {
    // Nothing has checked the unsigned fields of a damaged file, so even a TypeError only means that it is unreadable.
    return 'unknown'
  }
}
