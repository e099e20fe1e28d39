import { existsSync } from 'node:fs'
import { lstat } from 'node:fs/promises'
import { ConfigError } from '../config/problem.ts'
import { getNetworkFilePath } from '../config/config.ts'
import { readTextFile, writeFileAtomically } from '../lib/files.ts'
import type { Logger } from '../lib/logger.ts'
import { type SavedNetwork, forgetInvitation } from '../members/saved-network.ts'
import { toChecksumAddress } from '../protocol/address.ts'
import { type TrustRoot, validateChain } from '../protocol/members/version-chain.ts'

/** A member of the keystore in a data directory. Other programs ignore it, as they do the `x-ethers` of ethers. */
const MEMBER = 'x-gossip-price'

type Keystore = Readonly<Record<string, unknown>> & { readonly [MEMBER]?: KeyNetwork }

/** The network that a key belongs to. */
interface KeyNetwork {
  readonly network: string
  /** What tells it from others of its name; undefined in older keystores, and where variables describe the network. */
  readonly root?: Exclude<TrustRoot, { readonly kind: 'configured' }> | undefined
}

/** A key that was restored without the rest of its directory must not sign for another network. @throws {ConfigError} */
export function requireNoNetwork(keystore: string): void {
  const known = readKeyNetwork(keystore)
  if (known === undefined) return
  const expected = `an invitation to ${known.network}: the key in ${keystore} belongs to that network, which is described in network.json, and that file is missing. First stop every other node that has this key. Then run gossip-price network invite on the node of another member, and gossip-price join INVITATION here`
  throw new ConfigError([{ variable: 'GP_JOIN', expected }])
}

/** A restored key must not found a second network of the same name. @throws {ConfigError} */
export function requireNewNetwork(keystore: string, network: string, dataDir: string): void {
  const known = readKeyNetwork(keystore)
  if (known?.network !== network || existsSync(getNetworkFilePath(dataDir))) return
  throw createOtherNetworkError(keystore, known, dataDir)
}

/**
 * What a key signs in one network is valid in another one of the same name, too.
 *
 * @throws {ConfigError} and forgets the invitation that led to the other network
 */
export async function requireSameNetwork(keystore: string, network: SavedNetwork, dataDir: string): Promise<void> {
  const known = readKeyNetwork(keystore)
  if (known?.network !== network.network || known.root === undefined) return
  const { root, chain } = network
  const isOther =
    chain.length > 0
      ? validateChain(chain, known.root) !== undefined
      : root.kind === 'founder' && known.root.kind === 'founder' && root.founder !== known.root.founder
  if (!isOther) return
  await forgetInvitation(dataDir)
  throw createOtherNetworkError(keystore, known, dataDir)
}

/** With the key, so that its backup says where it belongs. */
export async function saveNetworkInKeystore(
  logger: Logger,
  keystore: string,
  { network, root }: SavedNetwork,
): Promise<void> {
  try {
    const before = readKeyNetwork(keystore)
    const isSame = before?.network === network
    if (isSame && (before.root !== undefined || root.kind === 'configured')) return
    const changed: Keystore = { ...read(keystore), [MEMBER]: { network, ...(root.kind !== 'configured' && { root }) } }
    // A link leads to a file that somebody else manages.
    if (!(await lstat(keystore)).isSymbolicLink()) {
      await writeFileAtomically(keystore, `${JSON.stringify(changed)}\n`, { mode: 0o600 })
    }
    const advice = `the key in ${keystore} belongs to the network ${network} now, which the file says: renew its backup`
    if (isSame || before === undefined) logger.info(advice)
    else logger.warn(`${advice}. Before, it belonged to ${before.network}`)
  } catch (error) {
    logger.warn(`cannot write the name of the network into ${keystore}: write it down with the backup`, { error })
  }
}

function createOtherNetworkError(keystore: string, { network, root }: KeyNetwork, dataDir: string): ConfigError {
  const which =
    root === undefined
      ? network
      : `${network} ${root.kind === 'founder' ? `that ${toChecksumAddress(root.founder)} founded` : `with the version ${root.id}`}`
  const expected = `another directory, where the node gets a new key: that in ${keystore} belongs to the network ${which}. To return to that one, run gossip-price network invite on the node of another of its members, and gossip-price join INVITATION here`
  return new ConfigError([{ variable: 'GP_DATADIR', value: dataDir, expected }])
}

/** The network that a key belongs to, which its backup tells, too. @returns undefined when that is not known */
function readKeyNetwork(keystoreFile: string): KeyNetwork | undefined {
  const known = read(keystoreFile)[MEMBER]
  return typeof known?.network === 'string' ? known : undefined
}

function read(keystoreFile: string): Keystore {
  return JSON.parse(readTextFile(keystoreFile))
}
