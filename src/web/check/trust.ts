/** Whose signatures the check page accepts: those of its own network, or those that the reader has pasted. Never a file's. */
import type { CheckPageNetwork } from '../../api/pages/check-page.ts'
import { InvalidDataError } from '../../lib/errors.ts'
import { isErr } from '../../lib/result.ts'
import type { VersionId } from '../../protocol/members/network-version.ts'
import { buildPinnedChain } from '../../protocol/members/pinned-chain.ts'
import { type SignedVersion, type VersionChain, createRulesByRound } from '../../protocol/members/version-chain.ts'
import type { PriceRules } from '../../protocol/price-rules.ts'
import { recoverAddress } from '../../protocol/recover-address.ts'
import { type SignerEntry, createSignerSet, parseSignerEntry } from '../../protocol/signer-set.ts'
import type { CheckOptions, Trust } from '../../receipts/check-file.ts'

export interface PageTrust {
  /** `nobody` means that any signature is accepted, so no file can be called genuine. */
  readonly source: 'page' | 'pasted' | 'nobody'
  readonly resolveTrust: CheckOptions['resolveTrust']
}

/** A file doesn't include the network versions that lead to the pasted fingerprint. */
export class MissingVersionsError extends Error {
  override readonly name = 'MissingVersionsError'
}

export function createBuiltInTrust({ network, client, versions }: CheckPageNetwork): PageTrust {
  if (client === null) return { source: 'nobody', resolveTrust: () => trustSigners({}, network) }
  const { pin, signers = [], minimum = 1, intervalMs } = client
  if (pin === undefined) {
    const entries = signers.map(parseSignerEntry).filter((entry): entry is SignerEntry => !('expected' in entry))
    const trust = trustSigners({ signers: createSignerSet(entries), minimumSigners: minimum, intervalMs }, network)
    return { source: entries.length === 0 ? 'nobody' : 'page', resolveTrust: () => trust }
  }
  return {
    source: 'page',
    resolveTrust(fileVersions) {
      // Newer versions in a file keep an old page usable. If they contradict the page's versions, they are left out.
      const chain = findChain([...versions, ...fileVersions], pin) ?? findChain(versions, pin)
      if (chain === undefined) throw new Error("the page doesn't include the versions of its network")
      return trustChain(chain)
    },
  }
}

/**
 * Parses a fingerprint, or a list of addresses in any layout.
 *
 * @param minimumSigners - how many signers of a list must have signed
 */
export function parsePastedTrust(
  text: string,
  minimumSigners: number,
  page: CheckPageNetwork,
): PageTrust | { readonly error: string } {
  const [fingerprint] = /0x[0-9a-f]{64}(?![0-9a-z])/.exec(text.toLowerCase()) ?? []
  if (fingerprint !== undefined) {
    return { source: 'pasted', resolveTrust: (fileVersions) => trustFingerprint(fingerprint, fileVersions, page) }
  }
  const entries: SignerEntry[] = []
  for (const word of text.match(/0x[\w@-]*/g) ?? []) {
    const entry = parseSignerEntry(word)
    if ('expected' in entry) return { error: `${word} should be a fingerprint or ${entry.expected}.` }
    entries.push(entry)
  }
  if (entries.length === 0) return { error: 'Fingerprints and addresses start with 0x.' }
  if (!Number.isInteger(minimumSigners) || minimumSigners < 1) {
    return { error: 'The number of required signatures must be 1 or more.' }
  }
  const trust = trustSigners({ signers: createSignerSet(entries), minimumSigners }, undefined)
  return { source: 'pasted', resolveTrust: () => trust }
}

function trustFingerprint(fingerprint: string, fileVersions: readonly unknown[], page: CheckPageNetwork): Trust {
  const chain = findChain([...page.versions, ...fileVersions], fingerprint) ?? findChain(page.versions, fingerprint)
  if (chain !== undefined) return trustChain(chain)
  if (fileVersions.length === 0) {
    throw new MissingVersionsError(
      "it has no member list to compare with the fingerprint. Paste the signers' addresses instead",
    )
  }
  throw new InvalidDataError(
    "its network has a different fingerprint. Either the file is forged, or it is older than the network's last change",
  )
}

function findChain(versions: readonly unknown[], fingerprint: string): VersionChain | undefined {
  const chain = buildPinnedChain({ recover: recoverAddress }, versions, fingerprint as VersionId)
  return isErr(chain) ? undefined : chain
}

function trustChain(versions: VersionChain): Trust {
  const { network } = (versions[0] as SignedVersion).version
  const getRules = createRulesByRound(versions)
  return { network, versions, getRules: (price) => (price.network === network ? getRules(price.round) : undefined) }
}

/** @param network - undefined accepts any network */
function trustSigners(rules: PriceRules, network: string | undefined): Trust {
  return { network, getRules: (price) => (network === undefined || price.network === network ? rules : undefined) }
}
