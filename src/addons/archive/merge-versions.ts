/** Combines the network versions of a source with those of the archive, so that `publish` never loses any. */
import { isInvalidData } from '../../lib/errors.ts'
import { VERSIONS_PATH } from '../../protocol/days/day-files.ts'
import {
  type SignedVersion,
  type VersionChain,
  selectPreferredChain,
  validateChain,
} from '../../protocol/members/version-chain.ts'
import { toSignedVersionJson } from '../../protocol/members/version-json.ts'
import type { ArchiveDirectory } from './archive-directory.ts'
import { type VerifiedVersions, parseVersions } from './archive-versions.ts'

/**
 * Returns the versions that the archive should store. Nothing proves that a source's list is complete, and the archive's users need
 * every version, with its signatures, to get from their fingerprint to the current signers.
 *
 * @param source - undefined if the source has no such file
 * @param verify - verifies a file of versions against the trusted signers
 * @throws {Error} with a message for the user if the two lists can't be combined
 */
export async function mergeVersions(
  archive: ArchiveDirectory,
  source: VerifiedVersions | undefined,
  verify: (text: string) => VerifiedVersions,
): Promise<VerifiedVersions | undefined> {
  const localText = (await archive.read(VERSIONS_PATH))?.toString() ?? '[]'
  // If the archive's file is corrupt, nothing is lost by replacing it.
  const localChain = ignoreInvalidData(() => parseVersions(localText)) ?? []
  if (localChain.length === 0) return source

  const path = archive.resolvePath(VERSIONS_PATH)
  const preferredChain = selectPreferredChain(source?.chain ?? [], localChain)
  if (preferredChain === undefined) {
    const isLocalConfirmed = ignoreInvalidData(() => verify(localText))?.isConfirmed === true
    if (source?.isConfirmed === true && !isLocalConfirmed) return source
    const advice = source?.isConfirmed === true ? 'try another node' : 'use --pin, or try another node'
    throw new Error(`the node's member list doesn't continue the one in ${path}: ${advice}`)
  }

  const merge = (chain: VersionChain): VerifiedVersions | undefined => {
    const mergedChain = chain.map((signed) => addMemberSignatures(signed, localChain))
    assertApprovedChanges(mergedChain, localChain, path)
    return ignoreInvalidData(() => verify(JSON.stringify(mergedChain.map(toSignedVersionJson))))
  }
  let merged = merge(preferredChain)
  // If the last change was signed twice, the user's fingerprint may select the version that is not preferred.
  if (source?.isConfirmed === true && source.chain.length === localChain.length) merged ??= merge(source.chain)
  if (merged !== undefined) return merged
  throw new Error(
    `the node's member list is older than the one in ${path}, which your signers don't confirm: try another node, and check ` +
      '--signers or --pin. If that file is wrong, move it away',
  )
}

/**
 * With `--signers`, only the signatures of the newest version are verified. But the archive's users need those of every version that
 * follows their fingerprint.
 */
function assertApprovedChanges(chain: VersionChain, localChain: VersionChain, path: string): void {
  const lastKnown = chain.findLast(({ id }, index) => localChain[index]?.id === id)
  if (lastKnown === undefined || lastKnown === chain.at(-1)) return

  const invalid = validateChain(chain, { kind: 'version', id: lastKnown.id })
  if (invalid === undefined) return
  throw new Error(`the node's member list doesn't continue the one in ${path} (${invalid.error}): try another node`)
}

function addMemberSignatures(signed: SignedVersion, localChain: VersionChain): SignedVersion {
  const localSignatures = localChain.find(({ id }) => id === signed.id)?.signatures ?? []
  // A version also lists the former members, who may have signed it.
  const members = new Set(signed.version.members.map(({ signer }) => signer))
  const memberSignatures = [...localSignatures].filter(([signer]) => members.has(signer))
  return { ...signed, signatures: new Map([...memberSignatures, ...signed.signatures]) }
}

function ignoreInvalidData<Value>(compute: () => Value): Value | undefined {
  try {
    return compute()
  } catch (error) {
    if (isInvalidData(error)) return undefined
    throw error
  }
}
