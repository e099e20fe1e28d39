import { loadSecp256k1 } from '../keys/native-secp256k1.ts'
import { InvalidDataError } from '../lib/errors.ts'
import { isErr } from '../lib/result.ts'
import { tryParseJson } from '../lib/text.ts'
import { type VersionChain, validateChain, getElectors } from '../protocol/members/version-chain.ts'
import { parseVersionChain, toSignedVersionJson } from '../protocol/members/version-json.ts'
import type { TrustSettings } from './trust-settings.ts'

export interface VerifiedVersions {
  /** Empty for a statically configured network. */
  readonly chain: VersionChain
  /** The file, regenerated from the verified data. */
  readonly text: string
  /**
   * False if the newest version lists the reader's signers as members, but too few of them have signed it. That is normal when
   * members were replaced, because a change is signed by the members before it. But anybody could make such a list, so nothing
   * may rely on it.
   */
  readonly isConfirmed: boolean
}

/** @throws {InvalidDataError} if the file is malformed */
export function parseVersions(text: string): VersionChain {
  const json = tryParseJson(text)
  if (json === undefined) throw new InvalidDataError('it is not valid JSON')
  const chain = parseVersionChain(loadSecp256k1().curve, json)
  if (isErr(chain)) throw new InvalidDataError(chain.error)
  return chain
}

/**
 * Verifies an archive's file of network versions.
 *
 * @throws {InvalidDataError} if it is corrupt, or belongs to another network than the one that the reader trusts
 */
export function verifyVersions(text: string, trusted: TrustSettings): VerifiedVersions {
  const chain = parseVersions(text)
  const confirmed = { chain, text: JSON.stringify(chain.map(toSignedVersionJson)), isConfirmed: true }
  const [first] = chain
  const newest = chain.at(-1)
  if (first === undefined || newest === undefined) return confirmed

  const brokenLink = validateChain(chain, { kind: 'version', id: newest.id })?.error
  if (brokenLink !== undefined) throw new InvalidDataError(brokenLink)
  const { versions, network, signers = [], minimumSigners = 1 } = trusted
  if (versions !== undefined) {
    if (versions.at(-1)?.id !== newest.id) throw new InvalidDataError('they do not follow from the pinned version')
    return confirmed
  }
  if (network !== undefined && newest.version.network !== network) {
    throw new InvalidDataError(`they belong to the network ${newest.version.network}`)
  }

  const trustedSigners = new Set(signers.map(({ address }) => address))
  const trustedSignatures = [...newest.signatures.keys()].filter((signer) => trustedSigners.has(signer))
  if (trusted.signers === undefined || trustedSignatures.length >= minimumSigners) return confirmed

  const trustedMembers = getElectors(newest.version).filter((member) => trustedSigners.has(member))
  if (chain.length === 1 || trustedMembers.length < minimumSigners) {
    throw new InvalidDataError(`${trustedSignatures.length} of your signers have signed the newest version`)
  }
  const unapprovedChange = validateChain(chain, { kind: 'version', id: first.id })?.error
  if (unapprovedChange !== undefined) throw new InvalidDataError(unapprovedChange)
  return { ...confirmed, isConfirmed: false }
}
