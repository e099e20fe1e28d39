import { formatUtcTime } from '../../../lib/text.ts'
import type { Address } from '../../../protocol/address.ts'
import type { SettingsByRound } from '../../../protocol/network.ts'
import type { Round } from '../../../protocol/statement.ts'

interface LocalSigner {
  readonly address: Address
  /** Whether the node's signing history shows that the key has signed prices in this network. */
  readonly hasSigned: boolean
}

const ADVICE =
  'If that is intended, stop this node, and keep its GP_DATADIR, which may contain its prices. Otherwise, check ' +
  'that all nodes have the same list of signers'

/**
 * Explains that this node's key is no longer a signer. Returns undefined for a current or future signer, and for an observer that
 * was never a signer.
 */
export function describeRemoval(
  { signers, intervalMs }: Pick<SettingsByRound, 'signers' | 'intervalMs'>,
  { address, hasSigned }: LocalSigner,
  round: Round,
): string | undefined {
  if (signers.open) return undefined

  const entries = signers.entries.filter((entry) => entry.address === address)
  if (entries.length === 0) {
    if (!hasSigned) return undefined
    return `this node used to sign prices, but its address ${address} is missing from the signers (GP_SIGNERS), so its signatures do not count. ${ADVICE}`
  }

  const lastRound = Math.max(...entries.map(({ toRound = Infinity }) => toRound))
  if (round <= lastRound) return undefined
  const removedAt = formatUtcTime((lastRound + 1) * intervalMs)
  return `this node was removed from the signers at ${removedAt}, after round ${lastRound}, so its signatures do not count. ${ADVICE}`
}
