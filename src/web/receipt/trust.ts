import type { VersionId } from '../../protocol/members/network-version.ts'
import { pinnedChain } from '../../protocol/members/pinned-chain.ts'
import { rulesByRound } from '../../protocol/members/version-chain.ts'
import type { ReaderRules } from '../../protocol/proofs/verify-price.ts'
import { recoverAddress } from '../../protocol/recover-address.ts'
import { type SignerEntry, createSignerSet, parseSigner } from '../../protocol/signer-set.ts'
import type { Verdict } from './receipt-verdict.ts'

/** Whom the reader trusts. */
export interface ReaderTrust {
  /** Whose signatures count in a round, and how many it takes. */
  readonly rulesAt: ReaderRules
  /** Whether the reader has not named anybody yet: then all signatures count. */
  readonly isOpen: boolean
  /** Of whom the trusted signers are: they are called "your signers", or "the network's signers". */
  readonly whose: string
  /** What a trusted signer is. */
  readonly listed: string
  /** Why what the reader has typed names nobody. */
  readonly mistake?: Verdict
}

/** Before the reader has named anybody. */
const NOBODY: ReaderTrust = { rulesAt: () => ({}), isOpen: true, whose: '', listed: '' }

/** The network of a file, and its signed versions, which are not trusted before the reader has their fingerprint. */
interface FileNetwork {
  readonly network: string
  readonly versions: readonly unknown[]
}

/**
 * Reads whom a reader trusts: the fingerprint of the network, or a list of signers in any form.
 *
 * @param minimumSigners - how many of a list must sign
 */
export function readTrust(text: string, minimumSigners: number, file: FileNetwork): ReaderTrust {
  const [fingerprint] = /0x[0-9a-f]{64}(?![0-9a-z])/.exec(text.toLowerCase()) ?? []
  if (fingerprint !== undefined) return trustedVersions(fingerprint as VersionId, file)
  const entries: SignerEntry[] = []
  for (const word of text.match(/0x[\w@-]*/g) ?? []) {
    const entry = parseSigner(word)
    if ('expected' in entry) {
      const title = 'There is a mistake in your list'
      return { ...NOBODY, mistake: { state: 'open', title, text: `${word} should be ${entry.expected}.` } }
    }
    entries.push(entry)
  }
  if (entries.length === 0) return NOBODY
  const signers = createSignerSet(entries)
  return { rulesAt: () => ({ signers, minimumSigners }), isOpen: false, whose: 'your', listed: 'on your list' }
}

function trustedVersions(fingerprint: VersionId, { network, versions }: FileNetwork): ReaderTrust {
  const chain = pinnedChain({ recover: recoverAddress }, versions, fingerprint)
  if ('fault' in chain || chain[0]?.version.network !== network) {
    const text = `If a member of ${network} has told you this fingerprint, the file is false, or older than the last change of the network: ask for a new one.`
    return { ...NOBODY, mistake: { state: 'bad', title: '✕ The network of this file has another fingerprint', text } }
  }
  return { rulesAt: rulesByRound(chain), isOpen: false, whose: "the network's", listed: 'member' }
}
