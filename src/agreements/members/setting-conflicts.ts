// In a statically configured network, an approval doesn't identify the variables that it builds on. Nodes with different
// variables therefore count each other's approvals, but refuse each other's versions, and pause once they have signed one.

import { formatList, shortenId } from '../../lib/text.ts'
import type { Address } from '../../protocol/address.ts'
import { getVersionSettings, normalizeSettings } from '../../protocol/members/network-version.ts'
import { type NetworkSettings, describeSettingDifferences, toStatusSettings } from '../../protocol/network.ts'
import type { NodeStatus } from '../../protocol/status.ts'
import type { NextVersion } from './next-version.ts'

export const SETTING_CONFLICT_ADVICE = 'follow "If the variables differ" in docs/change-the-network.md'

/** The latest status of each other signer that is online. */
export type SignerStatuses = ReadonlyMap<Address, SignerStatus>

type SignerStatus = Pick<NodeStatus, 'agent' | 'constants'>

/**
 * Prepares a status for {@link describeSettingConflict}, which compares it with a version. A status has the hash of GP_SIGNERS
 * as it was typed, such as `ADDRESS@0-1000`, and a version spells that as `ADDRESS@-1000`.
 *
 * @param configured - this node's variables. A hash can't be respelled, so only the spelling in these is recognized
 */
export function normalizeStatus({ agent, constants }: SignerStatus, configured: NetworkSettings): SignerStatus {
  if (constants.signersHash !== toStatusSettings(configured).signersHash) return { agent, constants }
  const { signersHash } = toStatusSettings(normalizeSettings(configured))
  return { agent, constants: { ...constants, signersHash } }
}

/**
 * Describes the signers whose variables differ in a way that can pause nodes during a change, or returns undefined if
 * there are none. A dishonest signer can report any settings, so this must only ever lead to a warning.
 */
export function describeSettingConflict(next: NextVersion, statuses: SignerStatuses): string | undefined {
  if (next.configuration === undefined) return undefined
  const local = toStatusSettings(getVersionSettings(next.configuration))
  // A change replaces these settings, and they have no effect on which signatures it needs.
  const { pairs, source, quietPeriodMs, maxDeviation } = local

  const signersByDifference = Map.groupBy(next.electors, (signer) => {
    const remote = statuses.get(signer)?.constants ?? local
    return describeSettingDifferences(local, { ...remote, pairs, source, quietPeriodMs, maxDeviation }).join('; ')
  })
  signersByDifference.delete('')
  if (signersByDifference.size === 0) return undefined

  const groups = Array.from(signersByDifference, ([difference, signers]) => {
    return `${formatList(signers.map((signer) => shortenId(signer)))} (${difference})`
  })
  return `this node's variables differ from the values reported by ${groups.join(', and by ')}`
}
