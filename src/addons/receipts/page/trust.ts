/**
 * Decides whose signatures the check page accepts: those of the page's own network, or those of the signers that the user has
 * pasted. The signers that a file itself lists are never trusted.
 *
 * A network version is a signed list of a network's members and settings, and a fingerprint (`pin`) is the hash of one version.
 */

import { CodedError, InvalidDataError } from '../../../lib/errors.ts'
import { type Result, isErr } from '../../../lib/result.ts'
import type { VersionId } from '../../../protocol/members/network-version.ts'
import { buildPinnedChain } from '../../../protocol/members/pinned-chain.ts'
import type { VersionChain } from '../../../protocol/members/version-chain.ts'
import { DEFAULT_QUORUM, TRUST_ANYONE, type Trust, createTrust, trustVersions } from '../../../protocol/proofs/trust.ts'
import { verificationCurve } from '../../../protocol/recover-address.ts'
import { type SignerEntry, parseSignerEntries, parseSignerEntry } from '../../../protocol/signer-set.ts'
import type { CheckOptions } from '../check-file.ts'
import type { CheckPageNetwork } from '../check-page.ts'

export interface PageTrust {
  /**
   * Where the list of trusted signers comes from. With `none`, there is no list: the page can confirm that a file is unchanged,
   * but not that the right people signed it.
   */
  readonly source: 'page' | 'pasted' | 'none'
  readonly resolveTrust: CheckOptions['resolveTrust']
}

/** Whether a check failed because the file includes no network versions to compare with the pasted fingerprint. */
export function isMissingVersionsError(error: unknown): error is CodedError<'missing-versions'> {
  return error instanceof CodedError && error.code === 'missing-versions'
}

/** Trusts the network that the node embedded in the page, which is identified by a fingerprint or by a list of signers. */
export function createBuiltInTrust({ network, client: trustOptions, versions }: CheckPageNetwork): PageTrust {
  const { pin, signers = [], minimum = DEFAULT_QUORUM, intervalMs } = trustOptions ?? {}
  if (pin === undefined) {
    if (signers.length === 0) {
      return { source: 'none', resolveTrust: () => createTrust({ ...TRUST_ANYONE, network }) }
    }
    const trust = createTrust({ network, signers: parseSignerEntries(signers), minimumSigners: minimum, intervalMs })
    return { source: 'page', resolveTrust: () => trust }
  }

  return {
    source: 'page',
    resolveTrust(fileVersions) {
      // A saved copy of this page may be older than the file, so the file's versions are used too, unless they conflict with the page's.
      const chain = findChain([...versions, ...fileVersions], pin) ?? findChain(versions, pin)
      if (chain === undefined) throw new Error("the page doesn't include the versions of its network")
      return createTrust(trustVersions(chain))
    },
  }
}

const FINGERPRINT_PATTERN = /0x[0-9a-f]{64}(?![0-9a-z])/
/** Matches anything that is meant to be an address, including an optional range of rounds such as `@100-200`. */
const SIGNER_PATTERN = /0x[\w@-]*/g

/**
 * Parses the text that the user has pasted, which contains either a fingerprint or a list of addresses in any layout.
 *
 * @param minimumSigners - how many of the listed addresses must have signed
 */
export function parsePastedTrust(text: string, minimumSigners: number, page: CheckPageNetwork): Result<PageTrust> {
  const [fingerprint] = FINGERPRINT_PATTERN.exec(text.toLowerCase()) ?? []
  if (fingerprint !== undefined) {
    return { source: 'pasted', resolveTrust: (fileVersions) => trustFingerprint(fingerprint, fileVersions, page) }
  }

  const entries: SignerEntry[] = []
  for (const word of text.match(SIGNER_PATTERN) ?? []) {
    const entry = parseSignerEntry(word)
    if (isErr(entry)) return { error: `${word} should be a fingerprint or ${entry.error}.` }
    entries.push(entry)
  }
  if (entries.length === 0) return { error: 'Fingerprints and addresses start with 0x.' }
  if (!Number.isInteger(minimumSigners) || minimumSigners < 1) {
    return { error: 'The number of required signatures must be 1 or more.' }
  }

  const trust = createTrust({ signers: entries, minimumSigners })
  return { source: 'pasted', resolveTrust: () => trust }
}

function trustFingerprint(fingerprint: string, fileVersions: readonly unknown[], page: CheckPageNetwork): Trust {
  const chain = findChain([...page.versions, ...fileVersions], fingerprint) ?? findChain(page.versions, fingerprint)
  if (chain !== undefined) return createTrust(trustVersions(chain))

  if (fileVersions.length === 0) {
    throw new CodedError(
      'missing-versions',
      "it has no member list to compare with the fingerprint. Paste the signers' addresses instead",
    )
  }
  throw new InvalidDataError(
    "its network has a different fingerprint. Either the file is forged, or it is older than the network's last change",
  )
}

/** Finds the chain of signed network versions that contains the version with this fingerprint. */
function findChain(versions: readonly unknown[], fingerprint: string): VersionChain | undefined {
  const chain = buildPinnedChain(verificationCurve, versions, fingerprint as VersionId)
  return isErr(chain) ? undefined : chain
}
