// Compares the key in a backup with what the node that it is about to replace knows today.

import { existsSync } from 'node:fs'
import { readNetwork } from '../../agreements/members/saved-network.ts'
import { getNetworkFilePath } from '../../config/network-file.ts'
import { ConfigError } from '../../config/problem.ts'
import { getKeyFiles, readKeyFiles } from '../../core/keys/key-files.ts'
import { parseKeystoreAddress } from '../../core/keys/keystore.ts'
import { getSecp256k1 } from '../../core/keys/load-secp256k1.ts'
import { getDataPath } from '../../lib/data-files.ts'
import { isBug } from '../../lib/errors.ts'
import { readTextFile } from '../../lib/files.ts'
import type { Logger } from '../../lib/logger.ts'
import { DAY_MS } from '../../lib/time.ts'
import { readSignerList } from '../../node/settings/signer-list.ts'
import { type Address, toChecksumAddress } from '../../protocol/address.ts'
import { getRoundAt } from '../../protocol/statement.ts'
import { readVariables } from '../runtime.ts'
import { BackupError } from './backup-error.ts'
import type { RestoreTarget } from './restore-draft.ts'

/**
 * What a file says about a key. `leaving` means that its last round is still ahead, and `unknown` that the file is
 * unreadable, at least in part.
 */
type KeyStatus = 'retired' | 'leaving' | 'not-retired' | 'unknown'

/** A last round that seems to be further ahead is probably a past one, of rounds that are shorter than we assume. */
const MAX_PLANNED_DEPARTURE_MS = 30 * DAY_MS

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

/**
 * @param options.replacesList - whether signers.txt and network.json are restored too. The backup's may give the key no last round
 * @throws {BackupError} if the node lists the backup's key only as a former signer
 */
export async function requireKeyNotRetired(
  { dataDir, logger, warn }: RestoreTarget,
  draft: string,
  { replacesList }: { readonly replacesList: boolean },
): Promise<void> {
  if (!existsSync(getKeyFiles(draft).file)) return
  const address = await findKeyAddress(draft, logger)
  if (address === undefined) {
    warn("cannot read the backup's key to check whether it has been retired: check it with gossip-price keys show")
    return
  }

  const key = `the backup's key ${toChecksumAddress(address)}`
  const signersFile = getDataPath(dataDir, 'signers')
  const statuses = new Map([
    [signersFile, findStatusInList(signersFile, address)],
    [getNetworkFilePath(dataDir), await findStatusInNetwork(dataDir, address)],
  ])
  for (const [file, status] of statuses) {
    if (status === 'unknown') {
      warn(`cannot read ${file} to check whether ${key} has been retired: if it has, don't start the node with it`)
    }
    if (status === 'retired') {
      throw new BackupError(
        'retired-key',
        `${file} lists ${key} only as a former signer, and that key may have leaked: use --replace database instead. ` +
          'If the current key is lost, create a new one: see "Replace a lost key" in docs/signing-keys.md',
      )
    }
    if (status !== 'leaving') continue

    // A node that already has the key's successor must not go back, because a leak may be the reason for the change.
    const mayHaveSuccessor =
      existsSync(getKeyFiles(dataDir).file) && (await findKeyAddress(dataDir, logger)) !== address
    if (mayHaveSuccessor || replacesList) {
      throw new BackupError(
        'retired-key',
        `${file} lists a last round for ${key}, and restoring it could undo that change: use --replace database instead. ` +
          'If the node still needs that key and it has not leaked, move signing-key.json away, and also use --replace key',
      )
    }
    warn(
      `${file} lists a last round for ${key}, so it will stop signing: if it has leaked, don't start the node with it`,
    )
  }
}

/** Returns undefined if the key is missing or unreadable. */
export async function findKeyAddress(directory: string, logger: Logger): Promise<Address | undefined> {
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
    if (terms.length > 0 && terms.every(({ toRound }) => toRound !== undefined)) {
      const lastRound = Math.max(...terms.map(({ toRound = 0 }) => toRound))
      return isPlannedDeparture(lastRound) ? 'leaving' : 'retired'
    }
    return hasInvalidEntry || entries.length === 0 ? 'unknown' : 'not-retired'
  } catch (error) {
    if (isBug(error)) throw error
    return 'unknown'
  }
}

/** A list doesn't state its round length, and this command may not see the node's variables. */
function isPlannedDeparture(lastRound: number): boolean {
  try {
    const remainingMs = lastRound * readVariables('intervalMs').intervalMs - Date.now()
    return remainingMs > 0 && remainingMs < MAX_PLANNED_DEPARTURE_MS
  } catch (error) {
    if (error instanceof ConfigError) return false
    throw error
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
    const newest = versions.at(-1)
    if (newest === undefined || !wasMember) return 'not-retired'

    const lastRounds = newest.members.filter(({ signer }) => signer === address).map(({ toRound }) => toRound)
    // A `toRound` of 0 means that the membership has not ended.
    if (lastRounds.some((round) => round === 0)) return 'not-retired'
    return lastRounds.some((round) => round > getRoundAt(Date.now(), newest.interval)) ? 'leaving' : 'retired'
  } catch {
    // Nothing has checked the unsigned fields of a damaged file, so even a TypeError only means that it is unreadable.
    return 'unknown'
  }
}
