/**
 * Keeps the signatures in a node's chain of versions complete.
 *
 * A node that joins with an invitation trusts the pinned version and its ancestors because of their hashes. It still needs their
 * signatures: receipts contain them, and so do its responses to clients and nodes that start from an older version.
 */
import { memoize } from '../../lib/memoize.ts'
import type { Err } from '../../lib/result.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import {
  type TrustRoot,
  type VersionChain,
  getElectors,
  validateSignedVersion,
} from '../../protocol/members/version-chain.ts'

/**
 * Checks that enough members have signed each version of a chain.
 *
 * @param known - versions to skip, because this node already has them
 */
export function validateSignatures(chain: VersionChain, known: VersionChain = []): Err | undefined {
  for (const [index, signed] of chain.entries()) {
    if (signed.id === known[index]?.id) continue
    const invalid = validateSignedVersion(signed, chain[index - 1]?.version)
    if (invalid !== undefined) return { error: `version ${signed.version.number}: ${invalid.error}` }
  }
  return undefined
}

/** Adds the signatures that `other` has for the same versions. Returns `chain` itself if none of them is new. */
export function mergeSignatures(chain: VersionChain, other: VersionChain): VersionChain {
  const merged = chain.map((signed, index) => {
    const copy = other[index]
    if (copy?.id !== signed.id) return signed
    const signatures = new Map([...copy.signatures, ...signed.signatures])
    return signatures.size > signed.signatures.size ? { ...signed, signatures } : signed
  })
  return merged.every((signed, index) => signed === chain[index]) ? chain : merged
}

/**
 * Returns the id that a node reports as its newest version, to which peers respond with all later versions. If the node may be
 * missing signatures of a version, it reports that version's parent, or null for the first version.
 *
 * Releases up to 1.0 saved the pinned version and its ancestors with any number of signatures.
 */
export function getVersionToReport(chain: VersionChain, root: TrustRoot): VersionId | null {
  const index = root.kind === 'version' ? findIncompleteVersion(chain) : -1
  const completeVersions = index < 0 ? chain : chain.slice(0, index)
  return completeVersions.at(-1)?.id ?? null
}

/**
 * Returns the index of the first version for which peers may have signatures that somebody needs, or -1. Every message needs the
 * result, and computing it hashes every version.
 */
const findIncompleteVersion = memoize((chain: VersionChain): number => {
  return chain.findIndex((signed, index) => {
    const parent = chain[index - 1]
    if (parent !== undefined) return validateSignedVersion(signed, parent.version) !== undefined
    // A first version doesn't show how many signatures it needs. In a newly created network, all members must sign it.
    const isSignedByAll = getElectors(signed.version).every((member) => signed.signatures.has(member))
    return !isSignedByAll || validateSignedVersion(signed, undefined) !== undefined
  })
})
