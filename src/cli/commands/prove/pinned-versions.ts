import { loadSecp256k1 } from '../../../keys/native-secp256k1.ts'
import { InvalidDataError } from '../../../lib/errors.ts'
import { isErr } from '../../../lib/result.ts'
import { tryParseJson } from '../../../lib/text.ts'
import type { VersionId } from '../../../protocol/members/network-version.ts'
import { type ChainError, buildPinnedChain } from '../../../protocol/members/pinned-chain.ts'
import type { SignedVersion } from '../../../protocol/members/version-chain.ts'
import type { TrustSettings } from '../../../verify/trust-settings.ts'
import { queryDatabase, withRowReader } from '../../connect/database.ts'
import { CommandError } from '../../errors.ts'
import type { DatabaseFlags } from '../../options/flags.ts'
import { findNode } from '../../connect/node-api.ts'
import { withDefaultThreshold } from '../../options/trust-flags.ts'

interface PinFlags extends DatabaseFlags {
  /** The name that the network must have. */
  readonly network?: string
  /** Of the node that has the versions. @default the database has them */
  readonly url?: string
}

/**
 * The versions of a network that follow from a pinned one.
 *
 * @throws {CommandError} when the pinned version is not found, or is of another network, or later ones contradict each other
 */
export async function readPinnedVersions(pin: VersionId, flags: PinFlags): Promise<TrustSettings> {
  const { url, network } = flags
  const items =
    url === undefined
      ? await queryDatabase(flags, (database) => withRowReader(database, (reader) => reader.readVersions(pin)))
      : await (await findNode({ url })).get<unknown>('/v1/network/versions')
  const found = trustOf(items, pin, network)
  if (!isErr(found)) return found
  const place = url ?? 'the database'
  if (found.rivals !== undefined) throw new CommandError(`in ${place}, ${found.error}`)
  const advice = url === undefined ? ', or name a node that has them with --url' : ''
  throw new CommandError(`the versions in ${place} do not lead to ${pin}: ${found.error}. Check the hash${advice}`)
}

/**
 * What a reader trusts by the versions that follow from a pinned one.
 *
 * @param json - a list of signed versions: nothing of it is trusted
 * @throws {CommandError} when they are not of the network that was named
 */
function trustOf(json: unknown, pin: VersionId, network: string | undefined): TrustSettings | ChainError {
  const versions = buildPinnedChain(loadSecp256k1().curve, Array.isArray(json) ? json : [], pin)
  if (isErr(versions)) return versions
  const { network: own, interval: intervalMs } = (versions[0] as SignedVersion).version
  if (network === undefined || network === own) return { network: own, intervalMs, versions }
  throw new CommandError(`${pin} is a fingerprint of the network ${own}, not of ${network}: correct --network or --pin`)
}

/**
 * The same for files, most of which have the versions of their network: they need a node or database only if they do not.
 *
 * @returns what takes the versions that a file has, and throws an {@link InvalidDataError} when the file is of another network
 */
export function createPinResolver(
  pin: VersionId,
  flags: PinFlags,
): (items: readonly unknown[]) => Promise<TrustSettings> {
  const isNamed = [flags.url, flags.database, flags.dataDir].some((flag) => flag !== undefined)
  let elsewhere: Promise<TrustSettings> | undefined
  return async (items) => {
    const found = isNamed ? undefined : trustOf(items, pin, flags.network)
    if (found !== undefined && !isErr(found)) return found
    elsewhere ??= readPinnedVersions(pin, flags)
    return elsewhere.catch((error: unknown) => {
      if (isNamed || items.length === 0) throw error
      throw new InvalidDataError(
        'its network has another fingerprint. If a member has told you yours, the file is false, or older than the last change of the network: ask for a new one, or name a node of the network with --url',
      )
    })
  }
}

/**
 * Whose signatures count in an archive.
 *
 * @param versions - its file with the versions of the network
 * @throws {CommandError} when nobody is trusted
 * @throws {InvalidDataError} when the versions do not lead to the pinned one
 */
export function resolveArchiveTrust(
  versions: string | undefined,
  trusted: TrustSettings,
  pin?: VersionId,
): TrustSettings {
  if (pin === undefined) {
    if (trusted.signers !== undefined) return withDefaultThreshold(trusted)
    throw new CommandError(
      'name who signs the prices with --signers, as in GP_SIGNERS, or the fingerprint of the network with --pin',
    )
  }
  const found = trustOf(tryParseJson(versions ?? ''), pin, trusted.network)
  if (isErr(found)) throw new InvalidDataError(`they do not lead to ${pin}: ${found.error}`)
  return found
}
