// A node records in its keystore which network the key belongs to. If the key is later restored from a backup without the rest
// of the data directory, these checks keep it from signing for the wrong network.

import { existsSync } from 'node:fs'
import { lstat } from 'node:fs/promises'
import * as v from 'valibot'
import { type SavedNetwork, forgetInvitation, isStaticallyConfigured } from '../../agreements/members/saved-network.ts'
import { getNetworkFilePath } from '../../config/network-file.ts'
import { ConfigError } from '../../config/problem.ts'
import { readTextFile, writeFileAtomically } from '../../lib/files.ts'
import type { JsonObject } from '../../lib/json.ts'
import type { Logger } from '../../lib/logger.ts'
import { toChecksumAddress } from '../../protocol/address.ts'
import { type TrustRoot, validateChain } from '../../protocol/members/version-chain.ts'

/** Our field in the keystore. Other programs ignore it, just as they ignore the `x-ethers` field that ethers adds. */
const NETWORK_FIELD = 'x-gossip-price'

type SignedTrustRoot = Exclude<TrustRoot, { readonly kind: 'configured' }>

/** The network that a key belongs to. */
const KeyNetworkSchema = v.object({
  network: v.string(),
  // The trust root is the network's founder or one of its versions, and distinguishes networks with the same name. It is missing
  // in older keystores and in statically configured networks. Any value is accepted, because a malformed root must not make the
  // key look as if it belonged to no network.
  root: v.optional(v.custom<SignedTrustRoot>(() => true)),
})

type KeyNetwork = v.InferOutput<typeof KeyNetworkSchema>

/**
 * Call this before signing in an open network.
 *
 * @throws {ConfigError} if the key belongs to any network
 */
export function requireNoNetwork(keystore: string): void {
  const recorded = readKeyNetwork(keystore)
  if (recorded === undefined) return

  const expected =
    `an invitation to ${recorded.network}: the key in ${keystore} belongs to that network, but its network.json is missing. ` +
    'First stop every other node that has this key. ' +
    "Then run gossip-price network invite on another member's node, and gossip-price join INVITATION here"
  throw new ConfigError([{ variable: 'GP_JOIN', expected }])
}

/**
 * Call this before creating a network.
 *
 * @throws {ConfigError} if the key was restored without its network, and would create a second network with the same name
 */
export function requireNewNetwork(keystore: string, network: string, dataDir: string): void {
  const recorded = readKeyNetwork(keystore)
  if (recorded?.network !== network || existsSync(getNetworkFilePath(dataDir))) return
  throw createOtherNetworkError(keystore, recorded, dataDir)
}

/**
 * Call this before saving a network. A signature covers only the network's name, so whatever the key signed in one network
 * would also be valid in another with the same name.
 *
 * @throws {ConfigError} if the key belongs to a different network with this name. The saved invitation is deleted first
 */
export async function requireSameNetwork(keystore: string, network: SavedNetwork, dataDir: string): Promise<void> {
  const recorded = readKeyNetwork(keystore)
  if (recorded?.network !== network.network || recorded.root === undefined) return
  if (!isDifferentNetwork(network, recorded.root)) return

  await forgetInvitation(dataDir)
  throw createOtherNetworkError(keystore, recorded, dataDir)
}

function isDifferentNetwork({ root, chain }: SavedNetwork, recordedRoot: SignedTrustRoot): boolean {
  if (chain.length > 0) return validateChain(chain, recordedRoot) !== undefined
  // Until there is a signed version, only the founders can be compared.
  return root.kind === 'founder' && recordedRoot.kind === 'founder' && root.founder !== recordedRoot.founder
}

/** Records the network in the keystore, so that a backup of the key includes it. A failure is logged and not thrown. */
export async function saveNetworkInKeystore(logger: Logger, keystore: string, saved: SavedNetwork): Promise<void> {
  const { network, root } = saved
  try {
    const previous = readKeyNetwork(keystore)
    if (previous === undefined && hasOnlyListened(saved)) return

    const hasSameName = previous?.network === network
    const isUpToDate = hasSameName && (previous.root !== undefined || root.kind === 'configured')
    if (isUpToDate) return

    const keyNetwork: KeyNetwork = root.kind === 'configured' ? { network } : { network, root }
    const updated = { ...readKeystore(keystore), [NETWORK_FIELD]: keyNetwork }
    // A symbolic link points to a file that someone else manages, so leave it alone.
    const stats = await lstat(keystore)
    if (!stats.isSymbolicLink()) await writeFileAtomically(keystore, `${JSON.stringify(updated)}\n`, { mode: 0o600 })

    const message = `the key in ${keystore} now belongs to the network ${network}, and the file records this: update its backup`
    if (hasSameName || previous === undefined) logger.info(message)
    else logger.warn(`${message}. It previously belonged to ${previous.network}`)
  } catch (error) {
    logger.warn(`failed to record the network's name in ${keystore}: write it down and keep it with the backup`, {
      error,
    })
  }
}

/** A statically configured node also saves its network when another signer approves a change. That must not bind its key. */
function hasOnlyListened(saved: SavedNetwork): boolean {
  const { change, approval } = saved.decisions
  return isStaticallyConfigured(saved) && change === undefined && approval === undefined
}

function createOtherNetworkError(keystore: string, recorded: KeyNetwork, dataDir: string): ConfigError {
  const expected =
    `a different directory, in which the node will create a new key: the key in ${keystore} belongs to the network ${describeKeyNetwork(recorded)}. ` +
    "To return to that network, run gossip-price network invite on another member's node, and gossip-price join INVITATION here"
  return new ConfigError([{ variable: 'GP_DATADIR', value: dataDir, expected }])
}

function describeKeyNetwork({ network, root }: KeyNetwork): string {
  if (root === undefined) return network
  if (root.kind === 'founder') return `${network} that ${toChecksumAddress(root.founder)} created`
  return `${network} with the version ${root.id}`
}

function readKeyNetwork(keystore: string): KeyNetwork | undefined {
  const recorded = readKeystore(keystore)[NETWORK_FIELD]
  return v.is(KeyNetworkSchema, recorded) ? recorded : undefined
}

function readKeystore(file: string): JsonObject {
  return JSON.parse(readTextFile(file))
}
